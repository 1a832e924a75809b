package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica/transport"
)

// release is the number of this release. The linker may set another: -ldflags "-X main.release=1.2".
var release = transport.Release

// revision returns the commit of this build.
func revision() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return "unknown"
}

func versionLine() string {
	return fmt.Sprintf("bfsd %s (%s, %s), protocol %v", release, revision(), runtime.Version(), transport.Spoken())
}

// buildName identifies a build in one string, for comparisons.
func buildName() string { return release + " " + revision() }

func buildInfo() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "bfsd_build_info", Help: "Always 1; which build this is.",
		ConstLabels: prometheus.Labels{"version": release, "revision": revision(), "goversion": runtime.Version()},
	}, func() float64 { return 1 })
}

type versionCmd struct {
	JSON bool `name:"json" help:"Print the result as one JSON object."`
}

func (c versionCmd) Run(p *process) error {
	if c.JSON {
		return p.printJSON(map[string]string{
			"version": release, "revision": revision(), "go_version": runtime.Version(), "protocol": fmt.Sprint(transport.Spoken()),
		})
	}
	_, err := fmt.Fprintln(p.stdout, versionLine())
	return err
}
