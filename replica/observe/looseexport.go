package observe

// LooseExportsMax bounds Status.LooseExports.
const LooseExportsMax = 8

// LooseExport is an entry of the export policy that may serve more front ends than its operator
// means. It has no path, because anybody may read a status.
type LooseExport struct {
	Entry int `json:"entry"` // its place in the policy, from 1

	// FrontEnds all act as one user by this entry. If there are none, the entry names networks, and
	// any front end may use it.
	FrontEnds []uint32 `json:"front_ends,omitempty"`
}
