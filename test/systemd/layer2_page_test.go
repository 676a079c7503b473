//go:build machines

package systemd

import (
	"regexp"
	"strings"
	"testing"
)

// TestSetupAsLayer2PageSays types the steps of docs/layer2.md, and wants the output that the page shows.
func TestSetupAsLayer2PageSays(t *testing.T) {
	s := onLayer2(t)
	s.machines[2].run("apt purge --yes haproxy")
	steps := readSectionBlocks(t, "layer2.md", "Set it up", 4)

	first := s.first
	for i, m := range s.machines {
		codes := codePattern.FindAllString(m.typeTranscript(steps[i], first, answerYes), -1)
		if len(codes) > 0 {
			first = answer{question: codeQuestion, text: codes[len(codes)-1]}
		}
	}
	s.awaitServedBy("lb1")
	s.machines[0].typeTranscript(steps[3])
	s.awaitServedBy("lb2")
	s.awaitGreen()
}

// typeTranscript types each command that follows m's prompt in a block, and returns what the terminal has shown. The
// terminal must show the other lines of the block too, except for "[…]".
func (m *machine) typeTranscript(block string, answers ...answer) (shown string) {
	m.t.Helper()
	parts := regexp.MustCompile(`(?m)^`+m.name+`\$ `).Split(block, -1)
	if len(parts) < 2 || parts[0] != "" {
		m.t.Fatalf("the block does not begin with a command for %s:\n%s", m.name, block)
	}
	for _, part := range parts[1:] {
		command, wanted, _ := strings.Cut(part, "\n")
		output := m.typeBlock(command, answers...)
		for line := range strings.Lines(wanted) {
			if line != "[…]\n" && !strings.Contains(output, line) {
				m.t.Errorf("%s does not print %q", command, line)
			}
		}
		shown += output
	}
	return shown
}
