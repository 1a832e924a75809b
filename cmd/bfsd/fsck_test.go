package main

import (
	"log/slog"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/kit"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
)

// A replica replaces a damaged store by an empty one, in which there is no fault to find.
func TestFsckSaysWhatItCouldNotCheck(t *testing.T) {
	dir := initCluster(t)
	cluster, err := config.Load(dir + "/cluster.toml")
	kit.Must(t, err)
	s, err := store.Open(store.Options{
		Dir: dir + "/replica-0/store", Durability: store.Disk, Owner: replica.StoreOwner(cluster, 0), Log: slog.New(slog.DiscardHandler),
		Lost: &store.DamageError{Kind: store.KindDatabase, What: "a table is gone"},
	})
	kit.Must(t, err)
	kit.Must(t, s.Close())
	code, _, errs := cliRun(t, "fsck", "--config", dir+"/cluster.toml", "--id", "0")
	if code != exit.OK || !strings.Contains(errs, "a table is gone") || !strings.Contains(errs, "no file was checked") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}
