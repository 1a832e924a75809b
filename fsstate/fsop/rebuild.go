package fsop

// A cluster that is rebuilt from a backup numbers its members anew. So the records of the old
// cluster's front ends move to sources that no front end can have: the old number, plus a multiple
// of FormerSources.

// The bounds of those sources.
const (
	FormerSources Source = 1 << 33
	SourceLast    Source = 1 << 52
)

// RebuildAuthor is the Name of the record of a command that marks a rebuild. No operator has it.
const RebuildAuthor = "(rebuild)"

// IsFormer reports whether a source is a front end of a cluster from which this one was rebuilt.
func (s Source) IsFormer() bool { return s >= FormerSources }

// FrontEnd returns the number that a source has in its cluster; false if it is no front end.
func (s Source) FrontEnd() (FrontEnd, bool) { return FrontEnd(s), s < SourceCommands || s.IsFormer() }
