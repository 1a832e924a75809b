package doctor

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// A replica that starts without its data directory has no files. So this advice names only what a
// replica was started with before, and never guesses a directory.

// howToStart says how to start all replicas but the running ones. It may have several lines. path
// is that of cluster.toml.
func howToStart(path string, running []uint32) string {
	if up := startAll(path, len(running)); up != "" {
		return up
	}
	var known []string
	places := slices.DeleteFunc(defaultPlaces(path), func(p clusterdir.Place) bool { return slices.Contains(running, uint32(p.ID)) })
	for _, place := range places {
		if command := place.StartCommand(); command != "" {
			known = append(known, command)
		}
	}
	elsewhere := usualStart(path, "I", "the machine of each replica I that is down")
	if len(known) == 0 {
		return elsewhere
	}
	if len(known) == len(places) {
		elsewhere = "each for one replica, on this machine"
	} else {
		elsewhere = "on this machine, and " + elsewhere
	}
	return "\n  " + strings.Join(known, "\n  ") + "\n" + elsewhere
}

// howToStartOne says how to start a replica of the cluster in the file at path. A known command
// ends the text, on a line of its own.
func howToStartOne(path string, cluster *config.Cluster, id wire.ReplicaID) string {
	host, _, _ := net.SplitHostPort(cluster.Replicas[id].Peer) // the cluster is valid
	if command := clusterdir.DefaultPlace(cluster, path, id).StartCommand(); command != "" {
		return "on " + host + ", run\n" + command
	}
	return usualStart(path, strconv.Itoa(int(id)), host)
}

// usualStart is the advice for a replica of which this machine knows nothing.
func usualStart(path, id, machine string) string {
	return fmt.Sprintf("systemctl start bfsd-replica@%s on %s; without that service, start its container, or run bfsd replica --config %s --id %[1]s --dir DIR with the DIR that has its store",
		id, machine, terminal.Quote(path))
}

// startAll is the bfsd up command that starts all replicas. It is "" unless none answers and bfsd up has run them: elsewhere their data may
// lie in other directories, and it would start them without any.
func startAll(path string, answering int) string {
	dir := filepath.Dir(path)
	if answering > 0 || !clusterdir.OfUp(dir) {
		return ""
	}
	// A bfsd up that has refused to start has locked the directory, too.
	ran := func(p clusterdir.Place) bool { return p.StartCommand() != "" }
	places := defaultPlaces(path)
	if !slices.ContainsFunc(places, ran) || slices.ContainsFunc(places, clusterdir.Place.RanElsewhere) {
		return ""
	}
	return clusterdir.UpCommand(dir)
}

// defaultPlaces returns none if cluster.toml cannot be read.
func defaultPlaces(path string) (places []clusterdir.Place) {
	cluster, err := config.Load(path)
	if err != nil {
		return nil
	}
	for _, r := range cluster.Replicas {
		places = append(places, clusterdir.DefaultPlace(cluster, path, r.ID))
	}
	return places
}
