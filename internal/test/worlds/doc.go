// Package worlds runs the cluster of internal/test/world while its machines fail. It has tests only.
//
// Package sim repeats every step of a seed, and therefore simulates links, outboxes and stores. This
// package runs the servers that bfsd ships. Two of three gateways are mounted by NFS 4.2
// (mount4_test.go, session_test.go), the others by NFS 3. Some users share a few files
// (registers_test.go), and one lists, copies and removes aged files and takes snapshots
// (clerk_test.go). One gives up on its calls, and tries again (quitter_test.go).
//
// A seed draws the export policy (exports_test.go): only the root; only /home, with the users' files
// in it or further down; or three nested exports.
//
// The shared files change too often for a cache. So an editor makes rare changes to others
// (editor_test.go, edits_test.go): contents, modes, names, hard links, exports and restores. Readers
// at all gateways ask what each change concerns, before, during and after it (reader_test.go). Some
// worlds have a third gateway, or a directory that is too large to be learned at once.
//
// A world with a user's settings first works without faults, and checks the service: a bystander's
// write is prompt, no view ends, and a replica receives a body about once. Until the faults begin, the
// primary has neither the only slow disk nor a very narrow link.
//
// Then harm_test.go draws what goes wrong: replicas are killed or lose their power; disks stall, fail
// once, are full or away; lines are cut or slow; clocks are off. At most f replicas suffer at a time,
// except when the power fails everywhere. In a quarter of the worlds the replicas change meanwhile.
// A mount by NFS 4.2 also loses its connection or its gateway, often with the reply to a change. A
// gateway may hear no replica for a while. In two worlds of five, one replica recalls no object.
// Little happens between two faults, so they follow each other closely, and users call most when one
// begins or ends. Each run checks that
//   - the history of the shared files is linearizable, including a last look at each, so no
//     acknowledged write is lost;
//   - the readers' answers are linearizable (model_test.go), and over many worlds the caches give a
//     share of each kind, also about hard links, missing names and the roots of exports;
//   - a change that is sent again gets its first reply;
//   - no abandoned change undoes a later, confirmed one;
//   - every listing, copy and snapshot has what it should;
//   - around a change of replicas, each catches up within a bound, although a slow one may stay behind
//     for as long as the users go on;
//   - after the last fault, all calls end and all replicas reach the same state, each within a bound;
//   - no replica has to repair its state, because none computes a wrong one;
//   - no replica takes its store for damaged, because no fault damages one;
//   - every goroutine ends, within a bound, too.
//
// A third of the worlds live at a limit, beside snapshots: the size, the number of files, or the quota
// of a user, an export or a directory (limit_test.go). They have the same faults, and other users
// (team_test.go). These write files front to back with many calls in flight, and save them in place
// (writer_test.go, writeback_test.go). A Go program appends with deadlines (appender_test.go). Each
// run checks that
//   - a failed job leaves a prefix of what it wrote, and can go on from there when there is space;
//   - a job fails only at the limit, and with that limit's error;
//   - what a truncation frees can be written again;
//   - no abandoned append changes what was confirmed later.
//
// Worlds of both kinds have a database (pages_test.go): a large file whose pages all gateways read and
// keep, while two writers change scattered ones with many WRITEs in flight. Each page's history must be
// linearizable, and no write that a limit has refused may show.
//
// In half of the worlds of both kinds, a further host uploads files, with many WRITEs of mixed sizes in
// flight on a narrow uplink (uploader_test.go). It loses its power at random moments, with a gateway of
// its own or in front of a shared one (uphost_test.go), and resumes from the file's size. Readers on the
// other hosts follow the file as it grows. All that anybody sees must be a prefix of what was written.
//
// Every tenth world is a rush instead: nothing fails, and many programs call at once (rush_test.go).
//
// In further worlds the gateways' own machines lock files, and kill their gateways while these grant
// locks from memory (locker_test.go). No two hold conflicting locks, and no free range is refused.
//
// Other tests check how well links are used: a replica fetches a state over a slow line
// (slowlink_test.go), and gateways write and read much (links_test.go), also in order
// (ordercost_test.go).
//
// go test runs one fixed seed, and make check 30. make test-long runs 100 from a seed that it draws,
// so each run meets other worlds.
//
// A seed repeats the machines, the cluster's size and settings, the faults and the users' choices. It
// does not repeat the order in which the Go runtime runs goroutines that are ready at the same moment,
// nor keys, nonces and the random parts of delays. So a failure may need several runs of its seed,
// and in several processes, because each ages its file system once. GOMAXPROCS=1 makes runs more alike.
//
//	BFSD_SIZE=1000 go test ./internal/test/worlds -run 'TestWorlds$' -timeout 2h     a thousand
//	BFSD_SEED=17 go test ./internal/test/worlds -run 'TestWorlds$' -v -world.trace   one, with its events
//
// Start reading at live in world_test.go.
package worlds
