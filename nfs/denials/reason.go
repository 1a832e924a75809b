package denials

// Reason is the rule that refused a call.
type Reason uint8

// The reasons. docs/recovery.md has a row for each.
const (
	Machines    Reason = iota // the export's machines lack the host
	FrontEnds                 // the export's front_ends lack this front end
	NoExport                  // no export that is open to the host has the path or file
	ReadOnly                  // the export is read_only
	Squash                    // the export replaces the user
	Port                      // the source port is not reserved
	LocalUser                 // a user of the front end's own machine may act only as that user
	Certificate               // the host's certificate is missing, invalid or not authorized
	TLS                       // the call came in clear text, or the handshake failed
	Version                   // the NFS version is not served
	AuthFlavor                // the credential is neither AUTH_SYS nor AUTH_NONE
	Sealed                    // the file is sealed in a write-once export
	ReasonEnd                 // the number of reasons
)

var reasonNames = [ReasonEnd]string{
	"machines", "front_ends", "no_export", "read_only", "squash", "port", "local_user", "certificate", "tls", "version", "auth_flavor", "sealed",
}

// String returns the reason's name in the log and in metrics.
func (r Reason) String() string { return reasonNames[r] }

// Error is a guard's refusal with its reason.
type Error struct {
	Reason Reason
	Why    string // as Denial.Why
}

func (e *Error) Error() string { return e.Why }
