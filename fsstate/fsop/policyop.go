package fsop

// SetPolicy replaces the export policy. It takes effect with the operations that are ordered after
// it.
type SetPolicy struct {
	Command   []byte // an encoded PolicyCommand
	Signature []byte // of an operator, on PolicyCommandDomain and then Command
}

// PolicyCommand is what an operator signs. It names the version that it replaces, so it cannot be
// executed twice. The signature says for which cluster it is (see Config.Signed).
type PolicyCommand struct {
	Replaces uint64   // the Policy.Version before
	Exports  []Export // only their Path counts, not their Dir
	Seals    *[]Seal  // likewise; nil: they stay as they are
}

// PolicyCommandDomain precedes the command in the signed message, so that the signature is valid for
// nothing else.
const PolicyCommandDomain = "bfsd/export-policy/1 "

// EncodePolicyCommand returns the encoding of a command, or an error if Execute would refuse it in any
// state.
func EncodePolicyCommand(o *PolicyCommand) ([]byte, error) {
	p := Policy{Exports: o.Exports}
	if _, err := CheckPolicy(&p); err != nil {
		return nil, refuse(EINVAL, "export policy: %v", err)
	}
	var b []byte
	if o.Seals == nil { // as every level knows it
		b = AppendValue(nil, &Policy{Version: o.Replaces, Exports: o.Exports})
	} else if err := CheckSeals(*o.Seals); err != nil {
		return nil, refuse(EINVAL, "export policy: %v", err)
	} else {
		b = AppendValue(nil, o)
	}
	if len(b) > PolicySizeMax {
		return nil, refuse(EFBIG, "export policy of %d bytes, %d at most", len(b), PolicySizeMax)
	}
	return b, nil
}

// SetPolicyResult answers SetPolicy: EPERM if no operator signed the command, ENOTSYNC if it does not
// replace the version in force. Seals fail with ENOTEMPTY if one would begin on a directory with
// files, and with EDEADLK while a restore runs. Version is always the one in force.
type SetPolicyResult struct {
	Head
	Version uint64
	Failed  string // the path of the export that caused ENOENT, ENOTDIR, EACCES or ENOTEMPTY
}

// GetPolicy reads the export policy.
type GetPolicy struct{}

// GetPolicyResult answers GetPolicy.
type GetPolicyResult struct {
	Head
	Policy Policy
}

// ListExports lists the exports that the calling front end may use.
type ListExports struct{}

// ListExportsResult answers ListExports.
type ListExportsResult struct {
	Head
	Exports []ExportEntry
}

// ExportEntry describes an export to clients (RFC 1813 §5.2.5).
type ExportEntry struct {
	Path     string
	Machines []string // empty: all
}

// Kind implements Args.
func (*SetPolicy) Kind() Kind { return KindSetPolicy }

// Kind implements Args.
func (*GetPolicy) Kind() Kind { return KindGetPolicy }

// Kind implements Args.
func (*ListExports) Kind() Kind { return KindListExports }
