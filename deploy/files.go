// Package deploy carries the files that make a machine run bfsd as a service. Go embeds only files
// below a package's directory, so this package lies beside them; internal/admin/rollout sends them.
package deploy

import "embed"

// Files has the script install and the systemd units.
//
//go:embed install *.service *.mount
var Files embed.FS
