//go:build machines

package systemd

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// dayTwoPage holds the blocks of docs/day-two.md, and those of the sections that it links to.
type dayTwoPage struct {
	installToken, rotateSecret            string
	twoAddresses, restart, disableAddress string
	correctPorts                          string
	invite, join, updateBridge            string
	leave, purge, pause, keepAddress      string

	enableAddress, upgrade string
}

func readDayTwoPage(t *testing.T) (page dayTwoPage) {
	t.Helper()
	text := readManualPage(t, "day-two.md")
	blocks := findBlocks(text)
	fields := []*string{
		&page.installToken, &page.rotateSecret, &page.twoAddresses, &page.restart, &page.disableAddress, &page.correctPorts,
		&page.invite, &page.join, &page.updateBridge, &page.leave, &page.purge, &page.pause, &page.keepAddress,
	}
	if len(blocks) != len(fields) {
		t.Fatalf("docs/day-two.md has %d blocks, and this test follows %d", len(blocks), len(fields))
	}
	for i, field := range fields {
		*field = blocks[i]
	}
	page.enableAddress = readLinkedBlock(t, text, "clouds.md", "The address on the machine")
	page.upgrade = readLinkedBlock(t, text, "upgrading.md", "The steps")
	return page
}

func readManualPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// readLinkedBlock returns the first block below a heading of the page name. The text from must link to that heading.
func readLinkedBlock(t *testing.T, from, name, heading string) string {
	t.Helper()
	link := name + "#" + strings.ReplaceAll(strings.ToLower(heading), " ", "-")
	_, section, _ := strings.Cut(readManualPage(t, name), "\n## "+heading+"\n")
	blocks := findBlocks(section)
	if !strings.Contains(from, "("+link+")") || len(blocks) == 0 {
		t.Fatalf("there is no link to %s, or no block there", link)
	}
	return blocks[0]
}

// findBlocks returns the code blocks of a page, without the indentation that they have in a list.
func findBlocks(text string) (blocks []string) {
	for _, found := range regexp.MustCompile("(?ms)^( *)```\\w*\n(.*?)^ *```$").FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, regexp.MustCompile("(?m)^"+found[1]).ReplaceAllString(found[2], ""))
	}
	return blocks
}

// typeBlock types the lines of a block at a terminal, one after the other, and returns what the terminal has shown. Each line
// must succeed.
func (m *machine) typeBlock(block string, answers ...answer) (shown string) {
	m.t.Helper()
	for line := range strings.Lines(block) {
		shown += m.runInTerminal(strings.ReplaceAll(strings.TrimSpace(line), "'", `'\''`), answers...)
	}
	return shown
}
