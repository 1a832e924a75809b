package main

import (
	"cmp"
	"fmt"

	"github.com/dustin/go-humanize/english"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/parse"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/audit"
	"bfsd/internal/core/fsop"
)

type logPolicyCmd struct {
	On   bool         `xor:"on" help:"Record changes. Names of files and users' working hours are personal data."`
	Off  bool         `xor:"on" help:"Record no more changes. The records stay until they expire."`
	Size *parse.Bytes `placeholder:"SIZE" help:"The size of the history, in each replica's memory; 0: 64MiB, or a 64th of a small file system."`
	Days *uint32      `placeholder:"N" help:"Records expire after so many days."`
	operatorFlags
}

func (logPolicyCmd) Help() string {
	return `Flags that are not given keep their values; without any, the command prints the settings. A smaller size or fewer days drop records for good.`
}

func (c logPolicyCmd) change(s *fsop.HistorySettings) {
	s.On = (s.On || c.On) && !c.Off
	s.Days = *cmp.Or(c.Days, &s.Days)
	s.Bytes = *cmp.Or((*uint64)(c.Size), &s.Bytes)
}

func (c logPolicyCmd) checkFlags() error {
	s := fsop.HistorySettings{Days: fsop.HistoryDaysDefault}
	c.change(&s)
	if !s.Valid() {
		return fmt.Errorf("the history keeps 1 to %d days, in %s to %s", fsop.HistoryDaysMax, terminal.Size(fsop.HistoryBytesMin), terminal.Size(fsop.HistoryBytesMax))
	}
	return nil
}

func (c logPolicyCmd) operate(p *process, o *operator.Operator) error {
	if c.On || c.Off || c.Size != nil || c.Days != nil {
		if err := o.SetHistory(c.change); err != nil {
			return err
		}
	}
	now, err := audit.Describe(o.Ask)
	if err != nil {
		return err
	}
	h, state := &now.History, "off"
	if h.Settings.On {
		state = "on"
	}
	days := english.Plural(int(cmp.Or(h.Settings.Days, fsop.HistoryDaysDefault)), "day", "")
	fmt.Fprintf(p.stdout, "the history is %s; it keeps records for %s, and holds %s of %s\n", state, days, terminal.Size(now.Used), terminal.Size(now.Size))
	if h.Version > 0 {
		fmt.Fprintf(p.stdout, "%s set that at %s\n", shownText(h.By), localTime(h.At))
	}
	switch since := now.WholeSince(); {
	case !h.Settings.On:
	case since == 0:
		fmt.Fprintln(p.stdout, "it has lost no record yet")
	default:
		fmt.Fprintf(p.stdout, "it reaches back to %s without a gap\n", localTime(since))
	}
	return nil
}
