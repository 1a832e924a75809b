package rollout

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// factMark sets the lines of host.sh apart from what a login script prints.
const factMark = "bfsd-fact "

// facts are what a host says of itself: see look in host.sh. They may be lies, so they decide only
// what happens to that host, or stop the command.
type facts struct {
	said            map[string][]string
	file            *config.Cluster // its cluster.toml; nil if that is missing or invalid
	fileDigest      string          // "" if it is missing
	key             *keyHeader      // of the member's key; nil if that is missing or invalid
	asked, answered time.Time
}

// look updates the facts of a member's host.
func (d *machines) look(m *member) error {
	f := facts{said: map[string][]string{}, asked: time.Now()}
	answer, err := d.step(m, "look", hostOf(m.replica.Peer))
	if err != nil {
		return err
	}
	f.answered = time.Now()
	for line := range strings.Lines(answer) {
		if _, fact, ok := strings.Cut(line, factMark); ok {
			name, value, _ := strings.Cut(strings.TrimSpace(fact), " ")
			f.said[name] = append(f.said[name], value)
		}
	}
	if !f.has("end") {
		return errors.New("it did not run the command" + quoted(answer))
	}
	if f.has("config") {
		f.fileDigest = digest(f.decoded("config"))
		f.file, _ = config.Parse(f.decoded("config")) // checkOwner reports an invalid one
	}
	f.key = parseKeyHeader(f.decoded("key-header"))
	m.host = f
	return nil
}

func (f *facts) has(name string) bool { return f.get(name) != "" }

func (f *facts) get(name string) string { return strings.Join(f.said[name], " ") }

// number is 0 for a fact that is none.
func (f *facts) number(name string) int64 {
	n, _ := strconv.ParseInt(f.get(name), 10, 64)
	return n
}

func (f *facts) decoded(name string) []byte {
	data, _ := base64.StdEncoding.DecodeString(f.get(name)) // the caller validates the content
	return data
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// keyHeader is the public part of a key file, which needs no passphrase.
type keyHeader struct {
	Cluster   auth.ClusterID `toml:"cluster"`
	Principal string         `toml:"principal"`
	Number    uint32         `toml:"number"`
	Public    auth.PublicKey `toml:"public"`
}

func parseKeyHeader(data []byte) *keyHeader {
	h := new(keyHeader)
	if toml.Unmarshal(data, h) != nil || h.Principal == "" {
		return nil
	}
	return h
}
