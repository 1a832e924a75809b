package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

var (
	pageLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	pageHeading = regexp.MustCompile(`(?m)^#+ (.+)$`)
	codeBlock   = regexp.MustCompile("(?ms)^```.*?^```$")
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// pages are the Markdown files of the source tree.
func pages(t *testing.T) []string {
	t.Helper()
	prereq.History(t, "HEAD")
	out, err := exec.CommandContext(t.Context(), prereq.Program(t, "git"), "ls-files", "--cached", "--others", "--exclude-standard", "--deduplicate", repoDir+"*.md").Output()
	kit.Must(t, err)
	return slices.DeleteFunc(strings.Fields(string(out)), func(page string) bool {
		_, err := os.Stat(page)
		return err != nil // deleted, and not committed yet
	})
}

// Relative links in the documentation lead to files, and to headings, that exist.
func TestLinksInPagesLeadSomewhere(t *testing.T) {
	checkLinks(t, pages(t))
}

// The manual's index leads to every page.
func TestTheIndexListsEveryPage(t *testing.T) {
	index := kit.Read(t, repoDir+"docs/README.md")
	paths, err := filepath.Glob(repoDir + "docs/*.md")
	kit.Must(t, err)
	for _, path := range paths {
		name := filepath.Base(path)
		if name != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}

// releasedReferences has the pages that the programs, alerts and other shipped files of earlier
// releases name, each with the headings that they name in it. Add to it, and remove nothing.
var releasedReferences = map[string][]string{
	"backup.md":        {"import"},
	"configuration.md": nil,
	"deploy.md":        nil,
	"durability.md":    nil,
	"exports.md":       nil,
	"go.md":            nil,
	"guide.md":         {"ports"},
	"kubernetes.md":    nil,
	"limits.md":        nil,
	"locks.md":         nil,
	"metrics.md":       nil,
	"mirror.md":        nil,
	"monitoring.md":    nil,
	"moving.md":        nil,
	"quotas.md":        nil,
	"recovery.md": {
		"a-disk-hangs", "a-disk-is-damaged", "a-disk-is-full", "everything-is-lost",
		"replicas-are-down", "the-file-system-is-full", "the-mount-hangs", "the-operators-key-is-lost",
		"too-few-replicas-can-come-back", "too-many-stores-were-set-aside",
	},
	"snapshots.md": nil,
	"tls.md":       {"revoke-a-machine"},
	"upgrading.md": nil,
}

// An administrator who runs an earlier release may follow its advice into today's manual.
func TestAdviceOfEarlierReleasesLeadsSomewhere(t *testing.T) {
	for page, headings := range releasedReferences {
		have := anchors(kit.Read(t, repoDir+"docs/"+page))
		for _, heading := range headings {
			if !have[heading] {
				t.Errorf("an earlier release names docs/%s#%s, which has no such heading", page, heading)
			}
		}
	}
}

func checkLinks(t *testing.T, pages []string) {
	t.Helper()
	links := 0
	for _, page := range pages {
		for _, m := range pageLink.FindAllStringSubmatch(codeBlock.ReplaceAllString(kit.Read(t, page), ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			links++
			path, anchor, _ := strings.Cut(m[1], "#")
			target := page
			if path != "" {
				target = filepath.Join(filepath.Dir(page), path)
			}
			if found, err := filepath.Glob(target); err != nil || len(found) != 1 {
				t.Errorf("%s links to %s, which does not exist", page, m[1])
			} else if anchor != "" && !anchors(kit.Read(t, target))[anchor] {
				t.Errorf("%s links to %s, but %s has no such heading", page, m[1], target)
			}
		}
	}
	if links < 20 {
		t.Errorf("found only %d links", links)
	}
}

// formerHeading keeps the name of a renamed section, to which messages of releases link.
var formerHeading = regexp.MustCompile(`(?m)^<a id="([a-z-]+)"></a>$`)

// anchors are the names by which links reach the headings of a page, as GitHub and others derive them.
func anchors(page string) map[string]bool {
	names := map[string]bool{}
	for _, m := range pageHeading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		names[strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	for _, m := range formerHeading.FindAllStringSubmatch(page, -1) {
		names[m[1]] = true
	}
	return names
}
