package main

import (
	"errors"
	"fmt"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/parse"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/sizing"
)

type resizeCmd struct {
	signingFlags
	MaxBytes parse.Bytes `placeholder:"SIZE" help:"Bytes of file data, such as 8GiB or 8589934592."`
	MaxFiles uint64      `placeholder:"N" help:"Files, directories and everything else with an inode."`
	JSON     bool        `name:"json" help:"Print the result as one JSON object."`
}

func (resizeCmd) Help() string {
	return `The file system can grow, or shrink down to the space in use. The command needs an operator's key. With durability memory, all files must fit into each replica's memory.`
}

func (c resizeCmd) checkFlags() error {
	if c.MaxBytes == 0 && c.MaxFiles == 0 {
		return errors.New("the new size is missing or 0: give it as in bfsd resize --max-bytes 8GiB, with --max-files N, or both")
	}
	return nil
}

func (c resizeCmd) operate(p *process, o *operator.Operator) error {
	now, err := o.Resize(uint64(c.MaxBytes), c.MaxFiles)
	if err != nil {
		return err
	}
	var warning string
	if c.MaxBytes != 0 {
		warning = sizing.WarningHere(now.MaxBytes, sizing.ReplicasHere(o.Cluster), o.Cluster.Durability)
	}
	if c.JSON {
		if warning != "" {
			p.tell("WARNING: " + warning)
		}
		return p.printJSON(map[string]uint64{"bytes": now.Bytes, "bytes_max": now.MaxBytes, "files": now.Inodes, "files_max": now.MaxInodes})
	}
	fmt.Fprintf(p.stdout, "the file system can hold %s and %s; %s and %d are in use\n", terminal.Size(now.MaxBytes), terminal.Count(now.MaxInodes, "inode"), terminal.Size(now.Bytes), now.Inodes)
	if c.MaxBytes != 0 {
		fmt.Fprintf(p.stdout, "when it is full, each replica needs %s\n", sizing.NeedsOf(o.Cluster, now.MaxBytes, 1))
	}
	if warning != "" {
		fmt.Fprintf(p.stdout, "WARNING: %s\n", warning)
	}
	return nil
}
