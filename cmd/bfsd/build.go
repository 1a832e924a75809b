package main

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/alecthomas/kong"
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/exit"
	"bfsd/replica/transport"
)

// release is the number of this release. The linker may set another: -ldflags "-X main.release=1.2".
var release = "0.5"

// buildVersion returns the release and the commit.
func buildVersion() (version, revision string) {
	revision = "unknown"
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				revision = s.Value
			}
		}
	}
	return release, revision
}

// versionFlag prints the version and ends the program.
type versionFlag bool

// BeforeReset implements kong's hook that runs before the rest of the command line is parsed.
func (versionFlag) BeforeReset(app *kong.Kong) error {
	err := printVersion(app.Stdout)
	app.Exit(exit.OK)
	return err
}

func printVersion(w io.Writer) error {
	version, revision := buildVersion()
	_, err := fmt.Fprintf(w, "bfsd %s (%s, %s), protocol %v\n", version, revision, runtime.Version(), transport.Spoken())
	return err
}

// buildName identifies a build in one string, for comparisons.
func buildName() string {
	version, revision := buildVersion()
	return version + " " + revision
}

func buildInfo() prometheus.Collector {
	version, revision := buildVersion()
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "bfsd_build_info", Help: "Always 1; which build this is.",
		ConstLabels: prometheus.Labels{"version": version, "revision": revision, "goversion": runtime.Version()},
	}, func() float64 { return 1 })
}
