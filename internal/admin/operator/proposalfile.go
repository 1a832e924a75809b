package operator

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/terminal"
	"bfsd/replica/auth"
)

// proposalFileMax leaves room for base64 and the signatures.
const proposalFileMax = 2 * fsop.ProposalSizeMax

// ProposalFile is a proposal on its way from one operator to the next. Anybody may have written it.
// It has no words of its own, so that nobody reads anything but what is signed.
type ProposalFile struct {
	Cluster   auth.ClusterID `json:"cluster"`  // only explains a refusal: the signatures name it, too
	Proposal  []byte         `json:"proposal"` // an encoded fsop.Proposal
	Approvals []approval     `json:"approvals"`
}

// approval is an fsop.Approval.
type approval struct {
	Operator  fsop.FrontEnd `json:"operator"`
	Signature []byte        `json:"signature"`
}

// ReadProposal reads a file, and checks its form.
func ReadProposal(path string) (*ProposalFile, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("reading the proposal: %w", err)
	}
	defer in.Close()
	data, err := io.ReadAll(io.LimitReader(in, proposalFileMax))
	if err != nil {
		return nil, fmt.Errorf("reading the proposal: %w", err)
	}
	file, err := parseProposal(data)
	if err != nil {
		return nil, fmt.Errorf("%s is no valid proposal: %w. Ask for the file that --propose has written, unchanged", terminal.Quote(path), err)
	}
	return file, nil
}

func parseProposal(data []byte) (*ProposalFile, error) {
	file := new(ProposalFile)
	data = bytes.TrimPrefix(data, []byte("\ufeff")) // by an editor
	if json.Unmarshal(data, file) != nil || len(file.Approvals) == 0 {
		return nil, errors.New("it is incomplete, or another kind of file")
	}
	if fsop.Valid(&fsop.Op{Args: file.submission()}) != nil {
		return nil, errors.New("it is too large, or has too many signatures")
	}
	_, _, err := fsop.DecodeProposal(file.Proposal)
	return file, err
}

func (f *ProposalFile) submission() *fsop.SubmitProposal {
	a := &fsop.SubmitProposal{Proposal: f.Proposal}
	for _, signed := range f.Approvals {
		a.Approvals = append(a.Approvals, fsop.Approval(signed))
	}
	return a
}

// CheckProposalPath fails unless a new proposal can be written to a path. It may replace only a
// proposal, not a key for example.
func CheckProposalPath(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(filepath.Dir(path))
		return err
	}
	if err != nil {
		return err
	}
	if info.Mode().IsRegular() {
		if _, err := ReadProposal(path); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%s exists, and is no proposal: choose another name", terminal.Quote(path))
}

// Write replaces a file. Only its owner may read it, because some commands contain a secret.
func (f *ProposalFile) Write(path string) error {
	data, err := json.MarshalIndent(f, "", "  ")
	if err == nil {
		err = atomicfile.Replace(path, append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("writing the proposal: %w", err)
	}
	return nil
}
