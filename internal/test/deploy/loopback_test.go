package deploy_test

import (
	"regexp"
	"testing"

	"bfsd/internal/test/kit"
)

// NFS asks for no key, so any machine that reaches a gateway has its exports.
func TestShippedGatewaysServeOnlyTheirMachine(t *testing.T) {
	for file, address := range map[string]string{
		"bfsd-gateway.service":    `(?m)^ExecStart=.* --nfs[ =]([^:]*):`,
		"kubernetes/gateway.yaml": `"--nfs=([^:]*):`,            // which is the chart's output
		"container/compose.yaml":  `ports: \["([^:]*):.*12049"`, // the published port
	} {
		found := regexp.MustCompile(address).FindAllStringSubmatch(kit.Read(t, deployDir+file), -1)
		if len(found) == 0 {
			t.Errorf("%s names no NFS address", file)
		}
		for _, match := range found {
			if host := match[1]; host != "127.0.0.1" {
				t.Errorf("%s serves NFS at %q", file, host)
			}
		}
	}
}
