package operator

import (
	"cmp"
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/audit"
	"bfsd/internal/cluster/exports"
)

// SetAuditLog changes the settings of the audit log. If somebody else changes them meanwhile, it
// begins again.
func (o *Operator) SetAuditLog(change func(*fsop.AuditLogSettings)) error {
	for {
		now, err := audit.Describe(o.Ask)
		if err != nil {
			return err
		}
		command := fsop.AuditLogCommand{Replaces: now.AuditLog.Version, Settings: now.AuditLog.Settings}
		command.Settings.Days = cmp.Or(command.Settings.Days, fsop.AuditLogDaysDefault)
		change(&command.Settings)
		encoded := fsop.AppendValue(nil, &command)
		r, err := invoke[*fsop.SetAuditLogResult](o, &fsop.SetAuditLog{Command: encoded, Signature: o.sign(fsop.AuditLogCommandDomain, encoded)})
		switch {
		case err != nil || r.Status == fsop.OK:
			return err
		case r.Status == fsop.EPERM:
			return o.notAnOperator()
		case r.Status != fsop.ENOTSYNC:
			return fmt.Errorf("the replicas refused the settings of the audit log with status %d", r.Status)
		}
	}
}

// MachineNames returns the names of the machines with certificates, by the addresses of their keys.
func (o *Operator) MachineNames() (map[string]string, error) {
	policy, err := o.policy()
	if err != nil {
		return nil, err
	}
	names := map[string]string{}
	for _, m := range exports.Certified(policy.Exports) {
		names[m.Key.String()] = m.Name
	}
	return names, nil
}
