package mounted

// Mount describes the file system of a directory. Unknown fields are empty.
type Mount struct {
	Type       string `json:"file_system"`
	Source     string `json:"source"`
	NFSVersion string `json:"nfs_version,omitempty"`

	point string // as /proc/self/mountstats spells it
}

func (m Mount) String() string {
	switch {
	case m.Type == "":
		return "unknown file system"
	case m.NFSVersion != "":
		return "NFS " + m.NFSVersion + " from " + m.Source
	case m.Type == "nfs":
		return "NFS from " + m.Source
	default:
		return m.Type + ", not an NFS mount"
	}
}
