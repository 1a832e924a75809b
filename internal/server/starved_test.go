package server_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

func TestStatusShowsALinkThatIsTooNarrow(t *testing.T) {
	tier.Long(t)
	const written = 512 << 10 // a second
	for name, interval := range map[string]uint64{"by the log": 128, "by state transfers": 8} {
		edit := func(c *config.Cluster) { c.Durability, c.Tunables.CheckpointInterval = config.Memory, interval }
		t.Run(name, func(t *testing.T) {
			simulateChanges(t, edit, func(t *testing.T, s *site) {
				mount, root := s.desk.Mount()
				file := must(mount.WriteFile(s.Context(), root, "large", nil, 0o644))(t)
				data, at := make([]byte, written), uint64(0)
				write := func(seconds int) doctor.Report {
					for range seconds {
						next := time.After(time.Second)
						rand.Read(data)
						s.Must(mount.WriteAt(s.Context(), file, at, data))
						at += written
						<-next
					}
					return doctor.AskOver(t.Context(), s.Dial, s.Cluster, 10*time.Second) // it queues in the full link
				}
				merelyBehind := func(r doctor.Report) {
					t.Helper()
					if v := r.Verdict; v.Spare != 0 || !v.Replicas[3].Is(verdict.Lagging, verdict.Fetching) {
						t.Errorf("the verdict is %+v at %+v", v, r.Replicas[3].Rejoin.Pace)
					}
				}
				s.Replicas[3].Machine.Limit(written/2, written/2)
				merelyBehind(write(15))

				var text strings.Builder
				s.Must(write(60).Print(&text, s.Cluster, ""))
				var gets, users float64
				_, line, _ := strings.Cut(text.String(), "replica 3 stays behind: ")
				_, err := fmt.Sscanf(line, "it receives %f MiB/s, and users write %f", &gets, &users)
				if err != nil || gets < 0.18 || gets > 0.3 || users < 0.45 || users > 0.55 || !strings.Contains(line, "too narrow") {
					t.Errorf("want 0.25 and 0.5 MiB/s, and advice:\n%s", &text)
				}
				write(10) // the replica looks at its own lag that often
				if !strings.Contains(s.Replicas[3].Log(), "its network link is too slow") {
					t.Error("the replica's log does not name its link")
				}

				s.Replicas[3].Machine.Limit(written*3/2, written*3/2)
				merelyBehind(write(25))
				s.Until("an idle replica that counts", func() bool {
					<-time.After(time.Second)
					return write(0).Verdict.Spare == 1
				})
			})
		})
	}
}
