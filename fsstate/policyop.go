package fsstate

import (
	"fmt"
	"slices"
)

// SetPolicy replaces the export policy. It takes effect with the operations that are ordered after it.
type SetPolicy struct {
	Order     []byte // an encoded PolicyOrder
	Signature []byte // of an operator, on PolicyOrderDomain and then Order
}

// PolicyOrder is what an operator signs. It names the version that it replaces, so it cannot be executed twice. The signature
// says for which cluster it is (see Config.Signed).
type PolicyOrder struct {
	Replaces uint64   // the Policy.Version before
	Exports  []Export // only their Path counts, not their Dir
}

// PolicyOrderDomain precedes the order in the signed message, so that the signature is valid for nothing else.
const PolicyOrderDomain = "bfsd/export-policy/1 "

// EncodePolicyOrder returns the encoding of an order, or an error if Execute would refuse it in any state.
func EncodePolicyOrder(o *PolicyOrder) ([]byte, error) {
	p := Policy{Exports: o.Exports}
	if _, err := p.check(); err != nil {
		return nil, refuse(EINVAL, "export policy: %v", err)
	}
	b := appendValue(nil, o)
	if len(b) > policySizeMax {
		return nil, refuse(EFBIG, "export policy of %d bytes, %d at most", len(b), policySizeMax)
	}
	return b, nil
}

// SetPolicyResult answers SetPolicy: EPERM if no operator signed the order, ENOTSYNC if it does not replace the version in force.
// Version is always the one in force.
type SetPolicyResult struct {
	Head
	Version uint64
	Failed  string // the path of the export that caused ENOENT, ENOTDIR or EACCES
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

const signatureMax = 256 // bytes; Ed25519 has 64

func (a *SetPolicy) check() *OpError {
	if len(a.Order) > policySizeMax || len(a.Signature) > signatureMax {
		return refuse(EBADOP, "export policy of %d bytes with a signature of %d", len(a.Order), len(a.Signature))
	}
	return nil
}

// decodeOrder verifies an operator's signature on an order for a domain, and decodes the order.
func (fs *FS) decodeOrder(domain string, order, signature []byte, into any) Status {
	message := append([]byte(domain), order...)
	switch {
	case fs.super.settings != nil:
		if !fs.signedByOperator(message, signature) {
			return EPERM
		}
	case fs.super.rules.KnowSettings() && fs.replicas > 0:
		return EAGAIN // replicas' configurations may differ; the state will soon say who the operators are
	case fs.signed == nil || !fs.signed(fs.super.keys.find, message, signature):
		return EPERM
	}
	if decodeAll(order, into) != nil {
		return EBADOP
	}
	return OK
}

func (fs *FS) setPolicy(a *SetPolicy) *SetPolicyResult {
	r := &SetPolicyResult{Version: fs.view().policy().Version}
	var o PolicyOrder
	if r.Status = fs.decodeOrder(PolicyOrderDomain, a.Order, a.Signature, &o); r.Status != OK {
		return r
	}
	if o.Replaces != r.Version {
		r.Status = ENOTSYNC
		return r
	}
	p := Policy{Version: o.Replaces + 1, Exports: o.Exports}
	if _, err := p.check(); err != nil {
		r.Status = EINVAL
		return r
	}
	if r.Failed, r.Status = fs.findAndStore(p); r.Status == OK {
		r.Version = p.Version
	}
	return r
}

// findAndStore finds the directories of a policy, and puts it in force. It returns the path that it did not find.
func (fs *FS) findAndStore(p Policy) (failed string, s Status) {
	for i := range p.Exports {
		e := &p.Exports[i]
		if e.Dir, s = fs.view().directoryAt(e.Path); s != OK {
			return e.Path, s
		}
	}
	fs.preservePolicy()
	return "", fs.storePolicy(p)
}

// Reexport replaces the exports of a state that belongs to no group yet, such as one from Refound. In a group operators do that.
func (fs *FS) Reexport(exports []Export) error {
	if failed, s := fs.findAndStore(Policy{Version: fs.view().policy().Version, Exports: slices.Clone(exports)}); s != OK {
		return fmt.Errorf("fsstate: change the exports %s: status %d", failed, s)
	}
	fs.flush()
	return nil
}

// directoryAt returns the inode number of the directory at a path.
func (v view) directoryAt(path string) (uint64, Status) {
	var at, next inode
	if !v.inode(rootIno, &at) {
		return 0, EIO
	}
	for {
		var name string
		if name, path = cutPath(path); name == "" {
			return at.ino, OK
		}
		if s := v.search(&Cred{}, &at, name, &next); s != OK {
			return 0, s
		}
		if at = next; at.typ != TypeDirectory {
			return 0, ENOTDIR
		}
	}
}

// policy returns the policy in force.
func (v view) policy() Policy {
	if v.super.policy == nil {
		return Policy{Exports: []Export{defaultExport()}}
	}
	return v.super.policy.Policy
}

func (v view) getPolicy() *GetPolicyResult { return &GetPolicyResult{Policy: v.policy()} }

func (v view) listExports(who caller) *ListExportsResult {
	r := new(ListExportsResult)
	for _, e := range v.policy().Exports {
		if e.isFor(who.via) {
			r.Exports = append(r.Exports, ExportEntry{Path: e.Path, Machines: e.Machines})
		}
	}
	return r
}
