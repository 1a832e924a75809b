// Package member keeps the cluster's clients and their keys, the replicas' votes, and the size of
// the file system. It verifies operators' signatures for all tables.
//
// It owns the keys of layout.RoomTag, SettingsTag and MemberTag. It knows no files, and no
// cryptography: a Judge has that.
//
// Start reading at table.go, then settings.go.
//
// The state contains the clients, their rights and the size of the file system (settings.go), so
// executing the log again gives the same results whatever cluster.toml says then. Operators change
// them by signed commands. Each replica also votes for its own file through its internal client;
// when a quorum votes alike, the state takes over what changed compared with the last file taken
// over. Edited files thus take effect everywhere at once, and no file undoes an operator's command.
// From fsop.LevelSignedMembers on, a cluster with an operator takes no member from a file, except
// the heir of a rescue (rescue.go).
//
// The file system is full before the replicas' disks are (room.go, internal/server). Equal disks
// fill together, and with full disks no operation can be ordered, not even a removal. So each
// replica estimates how many bytes of files its disk has space for, and votes for that limit; the
// state ignores the f smallest votes.
//
// A cluster may require the signatures of several operators (approvals.go). Every signed command
// then needs them, unless package admin finds it harmless.
//
// The state also has the ledger by which the replicas change (ledger.go). The epoch and its number
// of replicas are not stored, because one checkpoint ends an epoch and begins the next.
package member
