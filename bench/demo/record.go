package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/internal/client/nfsclient"
	"bfsd/nfs/nfs3"
)

const (
	archiveName = "records"
	recordName  = "contract"
	recordPath  = "/" + archiveName + "/" + recordName
	sealAfter   = 3 * time.Second
	logLines    = 100 // in which the refusal is looked for
)

var (
	writeOnce     = fmt.Sprintf("[[export]]\npath = \"/%s\"\nseal_after = \"%v\"\nkeep = \"2557d\"\n", archiveName, sealAfter)
	loggedRefusal = regexp.MustCompile(`msg="refused a client" .* reason=sealed .*`)
)

// record is a file in a write-once export.
type record struct {
	dir    nfs3.FH
	sealed time.Time // from then on
}

// fileRecord comes before the faults, so that nobody waits for the seal.
func (d *demo) fileRecord(ctx context.Context) error {
	defer d.files.unmount()
	d.sayf("\nThe directory /%s becomes write-once, and gets the file %s:\n", archiveName, recordName)
	d.quote(writeOnce)
	err := d.files.call(ctx, func() error {
		made, err := d.files.client.Mkdir(ctx, d.files.root, archiveName, nfs3.Sattr{})
		if err == nil {
			d.record.dir = made.Object
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("making /%s: %w", archiveName, err)
	}
	if err := d.cluster.addExport(ctx, writeOnce); err != nil {
		return err
	}
	err = d.files.call(ctx, func() error {
		_, err := d.files.client.WriteFile(ctx, d.record.dir, recordName, []byte("genuine\n"), 0o644)
		return err
	})
	if err != nil {
		return fmt.Errorf("writing %s: %w", recordPath, err)
	}
	d.record.sealed = time.Now().Add(sealAfter)
	return nil
}

func (d *demo) removeRecord(ctx context.Context) error {
	defer d.files.unmount()
	d.heading("4 of 4: Root removes a record")
	// Only the clock can tell: an early attempt would succeed.
	if !ctxtime.Sleep(ctx, time.Until(d.record.sealed)) {
		return context.Cause(ctx)
	}
	d.sayf("%s has not changed for %v, so it is sealed. The client, as root, tries to remove it.", recordPath, sealAfter)
	err := d.files.call(ctx, func() error {
		_, err := d.files.client.Remove(ctx, d.record.dir, recordName)
		return err
	})
	if err == nil {
		return errors.New("the sealed file was removed")
	}
	if status, _ := nfsclient.Status(err); status != nfs3.ErrPerm {
		return fmt.Errorf("removing %s: %w", recordPath, err)
	}
	d.sayf("\nThe replicas refuse: Operation not permitted. The gateway's log says why:\n")
	return retry(ctx, func() error {
		line := loggedRefusal.FindString(d.cluster.processes[gateway].LastWords(logLines))
		if line == "" {
			return errors.New("the gateway's log does not explain the refusal")
		}
		d.quote(line)
		return nil
	})
}

// addExport appends an entry to the export policy.
func (c *cluster) addExport(ctx context.Context, entry string) error {
	policy, err := c.command(ctx, "export-policy", "show")
	if err != nil {
		return err
	}
	file := filepath.Join(c.dir, "policy.toml")
	if err := os.WriteFile(file, append(policy, entry...), 0o600); err != nil {
		return err
	}
	_, err = c.command(ctx, "export-policy", "set", file)
	return err
}
