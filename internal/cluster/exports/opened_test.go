package exports

import (
	"testing"

	"bfsd/fsstate"
)

func TestRemovingAnExportMustNotOpenADirectory(t *testing.T) {
	type list = []fsstate.FrontEnd
	root, some := fsstate.Export{Path: "/"}, fsstate.Export{Path: "/", FrontEnds: list{100, 101}}
	secret := fsstate.Export{Path: "/secret", FrontEnds: list{101}}
	squashed := fsstate.Export{Path: "/", FrontEnds: list{100, 101}, Squash: fsstate.SquashRoot, AnonUID: 1, AnonGID: 1}
	home, network := fsstate.Export{Path: "/home"}, fsstate.Export{Path: "/", Machines: []string{"10.0.0.0/8"}, ReadOnly: true}
	for name, tc := range map[string]struct {
		before, after []fsstate.Export
		opened        string
	}{
		"nothing changes":                       {[]fsstate.Export{root, secret}, []fsstate.Export{root, secret}, ""},
		"the directory above is exported":       {[]fsstate.Export{some, secret}, []fsstate.Export{some}, "/secret"},
		"in another order":                      {[]fsstate.Export{secret, root}, []fsstate.Export{root}, "/secret"},
		"nothing above is exported":             {[]fsstate.Export{home, secret}, []fsstate.Export{home}, ""},
		"all":                                   {[]fsstate.Export{root, secret}, nil, ""},
		"closed instead":                        {[]fsstate.Export{root, secret}, []fsstate.Export{root, {Path: "/secret", FrontEnds: list{fsstate.NoFrontEnd}}}, ""},
		"the one above is opened to more":       {[]fsstate.Export{some, secret}, []fsstate.Export{root}, ""},
		"the one above is new":                  {[]fsstate.Export{home, secret}, []fsstate.Export{root}, ""},
		"opened to a named gateway":             {[]fsstate.Export{root, secret}, []fsstate.Export{root, {Path: "/secret", FrontEnds: list{100, 101}}}, ""},
		"another with more rights applies":      {[]fsstate.Export{squashed, root}, []fsstate.Export{root}, "/"},
		"a shorter list lets one through to it": {[]fsstate.Export{squashed, root}, []fsstate.Export{{Path: "/", FrontEnds: list{100}, Squash: fsstate.SquashRoot, AnonUID: 1, AnonGID: 1}, root}, "/"},
		"another with fewer rights applies":     {[]fsstate.Export{root, squashed}, []fsstate.Export{squashed}, ""},
		"for some NFS clients":                  {[]fsstate.Export{network, root}, []fsstate.Export{root}, "/"},
		"for all but some NFS clients":          {[]fsstate.Export{network, root}, []fsstate.Export{network}, ""},
	} {
		opened := Opened(tc.before, tc.after)
		if opened == nil && tc.opened != "" || opened != nil && opened.Path != tc.opened {
			t.Errorf("%s: %+v, want %q", name, opened, tc.opened)
		}
	}
}
