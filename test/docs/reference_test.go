package docs

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/test/testutil"
)

var (
	block    = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")
	span     = regexp.MustCompile("`([^`\n]+)`")
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading  = regexp.MustCompile(`(?m)^#+ (.+)$`)
	noAnchor = regexp.MustCompile(`[^\w\- ]`)
	listed   = regexp.MustCompile(`(?m)^  (\S+) `)
	listCut  = regexp.MustCompile(`&&|[|;>()]`)
)

// commands are the lines that a page tells to type, in blocks and in spans that name a command,
// cut at pipes and lists, without comments.
func commands(page string) (all [][]string) {
	var typed []string
	for _, p := range steps(page) {
		typed = append(typed, p.command)
	}
	for _, m := range block.FindAllStringSubmatch(page, -1) {
		if m[2] == "sh" {
			typed = append(typed, strings.Split(m[3], "\n")...)
		}
	}
	for _, m := range span.FindAllStringSubmatch(block.ReplaceAllString(page, ""), -1) {
		typed = append(typed, m[1])
	}
	for _, line := range typed {
		line, _, _ = strings.Cut(line, " #")
		for _, command := range listCut.Split(line, -1) {
			if words := strings.Fields(command); len(words) > 1 {
				all = append(all, words)
			}
		}
	}
	return all
}

// TestCommandsExist: every command of buoy that a page names exists, with the flags it is shown
// with.
func TestCommandsExist(t *testing.T) {
	testutil.SlowWithRace(t)
	binary := testutil.Buoy(t)
	help := func(command ...string) string {
		out, err := exec.Command(binary, append(command, "--help")...).Output()
		if err != nil {
			t.Fatalf("buoy %v --help: %v", command, err)
		}
		return string(out)
	}
	exists := map[string]string{}
	_, list, _ := strings.Cut(help(), "buoy [command]\n")
	list, _, _ = strings.Cut(list, "\nFlags:\n")
	for _, line := range listed.FindAllStringSubmatch(list, -1) {
		exists[line[1]] = help(line[1])
	}
	for _, path := range pages(t) {
		page := read(t, path)
		for _, words := range commands(page) {
			if strings.TrimPrefix(words[0], "bin/") != "buoy" || strings.HasPrefix(words[1], "-") {
				continue
			}
			usage, ok := exists[words[1]]
			if !ok {
				t.Errorf("%s: %s: there is no such command", path, strings.Join(words, " "))
				continue
			}
			for _, word := range words[2:] {
				if flag, _, _ := strings.Cut(word, "="); strings.HasPrefix(flag, "--") && !strings.Contains(usage, flag+" ") {
					t.Errorf("%s: %s: no flag %s", path, strings.Join(words, " "), flag)
				}
			}
		}
	}
}

// TestMessagesNamePagesOfThePackages: a message names a page or an example by its path in the packages, and there is such
// a file.
func TestMessagesNamePagesOfThePackages(t *testing.T) {
	testutil.SlowWithRace(t)
	named, count := regexp.MustCompile(`(?:\\n)?([\w/]*)\b((?:docs|examples)/[\w./-]*\w)`), 0
	for _, folder := range []string{"../assigner", "../cluster", "../cmd", "../fsm", "../healthcheck", "../internal"} {
		err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			for line := range strings.Lines(read(t, path)) {
				message, _, _ := strings.Cut(line, "// ")
				for _, m := range named.FindAllStringSubmatch(message, -1) {
					count++
					if _, err := os.Stat("../" + m[2]); err != nil || m[1] != "/usr/share/doc/buoy/" {
						t.Errorf("%s names %s: want a file in /usr/share/doc/buoy", path, m[0])
					}
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if count == 0 {
		t.Error("no message names a page")
	}
}

func TestMakeTargetsExist(t *testing.T) {
	for _, path := range findMarkdownFiles(t) {
		for _, words := range commands(read(t, path)) {
			if words[0] != "make" {
				continue
			}
			makefile, target := "Makefile", words[1]
			if len(words) > 3 && words[1] == "-C" {
				makefile, target = words[2]+"/Makefile", words[3]
			}
			if !regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(target) + `:`).MatchString(read(t, "../"+makefile)) {
				t.Errorf("%s: %s has no target %s", path, makefile, target)
			}
		}
	}
}

// TestLinksLeadSomewhere checks each link between files of the repository, in all its Markdown files: the target must exist, and
// so must the heading that an anchor names.
func TestLinksLeadSomewhere(t *testing.T) {
	named := map[string]map[string]bool{} // by file
	for _, path := range findMarkdownFiles(t) {
		for _, m := range link.FindAllStringSubmatch(block.ReplaceAllString(read(t, path), ""), -1) {
			target, fragment, _ := strings.Cut(m[1], "#")
			if strings.Contains(target, "://") {
				continue // no network here
			}
			file := path
			if target != "" {
				file = filepath.Join(filepath.Dir(path), target)
			}
			if _, err := os.Stat(file); err != nil {
				t.Errorf("%s: %v", path, err)
				continue
			}
			if fragment != "" && named[file] == nil {
				named[file] = anchors(read(t, file))
			}
			if fragment != "" && !named[file][fragment] {
				t.Errorf("%s: no heading for %s", path, m[1])
			}
		}
	}
}

// findMarkdownFiles returns the paths of all Markdown files in the repository, except test data and build output.
func findMarkdownFiles(t *testing.T) (found []string) {
	t.Helper()
	const root = ".."
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := entry.Name()
		hidden := path != root && strings.HasPrefix(name, ".") && name != ".github"
		if entry.IsDir() && (hidden || slices.Contains([]string{"testdata", "bin", "dist"}, name)) {
			return filepath.SkipDir
		}
		if filepath.Ext(name) == ".md" {
			found = append(found, path)
		}
		return nil
	})
	if err != nil || len(found) == 0 {
		t.Fatalf("found %d Markdown files: %v", len(found), err)
	}
	return found
}

// TestNamedAnchorsExist: each heading that a message, a unit or an alert rule names exists. So do those that the previous release
// names, because its messages and rules outlive an upgrade.
func TestNamedAnchorsExist(t *testing.T) {
	named := slices.Clone(releasedLinks)
	for _, folder := range []string{"assigner", "cluster", "cmd", "examples", "fsm", "healthcheck", "internal", "packaging"} {
		err := filepath.WalkDir("../"+folder, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				named = append(named, findAll(`docs/([\w-]+\.md(?:#[\w-]+)?)`, read(t, path))...)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(named)
	for _, name := range slices.Compact(named) {
		file, fragment, _ := strings.Cut(name, "#")
		if page := read(t, file); fragment != "" && !anchors(page)[fragment] {
			t.Errorf("no heading for %s", name)
		}
	}
}

// anchors are the names that GitHub gives a page's headings.
func anchors(page string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(block.ReplaceAllString(page, ""), -1) {
		name := noAnchor.ReplaceAllString(strings.ToLower(m[1]), "")
		all[strings.ReplaceAll(name, " ", "-")] = true
	}
	return all
}

// TestConfigurationsAreValid: what a page shows of buoy.yaml can be put into one.
func TestConfigurationsAreValid(t *testing.T) {
	topKey := regexp.MustCompile(`(?m)^[a-z_]+:`)
	rest := []string{"cluster: web", "node: {id: lb1, listen: 10.114.0.2}", "floating_ips: [203.0.113.10]", "provider: {digitalocean: {}}"}
	for _, path := range pages(t) {
		for _, m := range block.FindAllStringSubmatch(read(t, path), -1) {
			if m[2] != "yaml" {
				continue
			}
			text := regexp.MustCompile("(?m)^"+m[1]).ReplaceAllString(m[3], "") // A block in a list is indented.
			given := topKey.FindAllString(text, -1)
			for _, line := range rest {
				if key := topKey.FindString(line); !slices.Contains(given, key) {
					text += line + "\n"
				}
			}
			if _, err := config.Parse(path, []byte(text)); err != nil {
				t.Errorf("%v\n%s", err, text)
			}
		}
	}
}
