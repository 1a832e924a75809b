package epoch

import (
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// operatorsMax bounds the operators in a change, and the endorsements.
const operatorsMax = 64

// Operator is a key that may sign changes.
type Operator struct {
	ID  wire.ClientID  `json:"id"`
	Key auth.PublicKey `json:"key"`
}

// Operators returns the operators among clients.
func Operators(clients []config.Client) (operators []Operator) {
	for i := range clients {
		if c := &clients[i]; c.Operator {
			operators = append(operators, Operator{c.ID, c.Key})
		}
	}
	return operators
}

func (o Operator) signed(cluster auth.ClusterID, msg, signature []byte) bool {
	return auth.VerifySignature(cluster, o.ID.Principal(), o.Key, msg, signature)
}

// Endorsement is one operator's word that a key is an operator's, too. It convinces members whose
// cluster.toml is older than that key.
type Endorsement struct {
	By        Operator `json:"by"`
	Of        Operator `json:"of"`
	Signature []byte   `json:"signature"`
}

// Endorse signs an endorsement. signer must have the key of by.
func Endorse(by, of Operator, signer Signer) *Endorsement {
	return &Endorsement{By: by, Of: of, Signature: signer.Sign(message("operator", of))}
}

func (e *Endorsement) authentic(cluster auth.ClusterID) bool {
	return e.By.signed(cluster, message("operator", e.Of), e.Signature)
}

// Sponsors returns the change's operator, and those whose endorsements lead to it. A member must
// trust one of them.
func (o *Change) Sponsors() []Operator {
	sponsors := []Operator{o.By}
	for i := len(o.Endorsements) - 1; i >= 0; i-- {
		if e := &o.Endorsements[i]; slices.Contains(sponsors, e.Of) && e.authentic(o.Cluster) {
			sponsors = append(sponsors, e.By)
		}
	}
	return sponsors
}
