package api_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// noon is the time of the pages in these tests.
var noon = time.Date(2026, 3, 3, 12, 0, 0, 0, time.Local)

func minutesAgo(n time.Duration) time.Time { return noon.Add(-n * time.Minute) }

// newPastNode returns a healthy node whose address has moved from lb1 to lb2 50 minutes ago, and which has recorded these faults.
func newPastNode(faults ...view.Fault) *fakeNode {
	s := viewtest.Faults(noon, "hetzner")["healthy"]
	s.Addresses[0].Holder = "lb2"
	stages := view.Stages{Detect: 210, Elect: 13, Claim: 3.7, Confirm: 1020, Total: 1246.7}
	return &fakeNode{status: s.Diagnosis, faults: faults, history: []view.Transition{
		{At: minutesAgo(50), IP: s.Addresses[0].IP, From: "lb1", To: "lb2", Reason: "lb1 did not answer", StagesMS: stages},
	}}
}

// barsOn returns the kind, the left edge and the width of the bars in the lane of member, in the order in which they are painted.
func barsOn(t *testing.T, node *fakeNode, member string) string {
	t.Helper()
	body, _ := pageOf(t, node)
	lane := findOnPage(body, `(?s)class="lane" data-key="`+member+`"(.*?)</svg>`)
	return findOnPage(lane, `<rect class="(\w+)" x="([^"]+)" width="([^"]+)"`)
}

func TestTimelineHasALaneForEachMember(t *testing.T) {
	node := newPastNode(
		view.Fault{At: minutesAgo(100), Until: new(minutesAgo(100)), Member: "lb3", Code: view.FailedCheck},
		view.Fault{At: minutesAgo(50), Member: "lb1", Code: view.Unanswered, Outages: []view.Span{{At: minutesAgo(50), Until: minutesAgo(40)}}},
	)
	for member, want := range map[string]string{
		"lb1": "held 0.00% 52.38%, silent 52.38% 47.62%, outage 52.38% 9.52%",
		"lb2": "held 52.38% 47.62%",
		"lb3": "fault 4.76% 1.20%",
	} {
		if got := barsOn(t, node, member); got != want {
			t.Errorf("%s: %q, want %q", member, got, want)
		}
	}
}

func TestBarOfAnOutageHasItsLength(t *testing.T) {
	outage := view.Span{At: minutesAgo(50), Until: minutesAgo(40)}
	body, _ := pageOf(t, newPastNode(view.Fault{
		At: outage.At, Until: &outage.Until, Outages: []view.Span{outage}, Member: "lb1", Health: view.HealthDegraded,
	}))
	if got := findOnPage(body, `<rect class="outage".*?<title>([^<]*)`); !strings.Contains(got, "10m") {
		t.Errorf("the bar of an outage of ten minutes says %q", got)
	}
}

func TestTimelineOfRemovedAddress(t *testing.T) {
	node := newPastNode()
	removed := node.history[0]
	removed.At, removed.IP, removed.To = minutesAgo(100), removed.IP.Next(), "lb3"
	node.history = append([]view.Transition{removed}, node.history...)
	if got, want := barsOn(t, node, "lb3"), "held 4.76% 1.20%"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestTimelineOfReplacedHolder(t *testing.T) {
	node := newPastNode()
	first := node.history[0]
	first.At, first.From, first.To = minutesAgo(100), "4711", "old"
	node.history[0].From = "old"
	node.history = append([]view.Transition{first}, node.history...)
	for name, want := range map[string]string{"old": "held 4.76% 47.62%", "4711": ""} {
		if got := barsOn(t, node, name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestStoppedServersAreOneRow(t *testing.T) {
	fault := func(member string, from, to time.Duration, isAboutAll bool) view.Fault {
		return view.Fault{
			At: minutesAgo(from), Until: new(minutesAgo(to)), Member: member, Code: view.NoServer, Topic: view.TopicServers,
			IsAboutAll: isAboutAll, Fact: fmt.Sprintf("servers of %s since %d", member, from),
		}
	}
	body, _ := pageOf(t, newPastNode(
		fault("lb3", 90, 80, false), fault("lb1", 30, 20, false), fault("lb2", 30, 20, true), fault("lb3", 30, 20, true), fault("lb4", 30, 5, false),
	))
	if got, want := findOnPage(body, `<p>servers of (\w+) since (\d+)`), "lb4 30, lb2 30, lb3 90"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestTimelineOfLostHolder: the bar of a holder that does not answer is covered, even before anyone has recorded the fault.
func TestTimelineOfLostHolder(t *testing.T) {
	node := newPastNode()
	node.status.Members[1].State = view.StateUnreachable
	if got, want := barsOn(t, node, "lb2"), "silent 98.80% 1.20%"; !strings.HasSuffix(got, want) {
		t.Errorf("without a record: %q, want it to end in %q", got, want)
	}
	node.faults = []view.Fault{{At: minutesAgo(21), Member: "lb2", Code: view.HolderDown, Topic: view.TopicContact}}
	if got, want := barsOn(t, node, "lb2"), "held 4.76% 95.24%, silent 60.00% 40.00%"; !strings.HasPrefix(got, want) {
		t.Errorf("with a record: %q, want it to begin with %q", got, want)
	}
}

// TestTimelineTicks: ticks are at round local times, and there are a few of them for any length of the time line.
func TestTimelineTicks(t *testing.T) {
	ticksFor := func(age time.Duration) string {
		node := newPastNode()
		node.history[0].At = noon.Add(-age)
		body, _ := pageOf(t, node)
		return findOnPage(body, `<text x="([^"]+)"[^>]*>([^<]+)`)
	}
	for age, want := range map[time.Duration]string{
		time.Second:       "25.00% 11:58:30, 50.00% 11:59:00, 75.00% 11:59:30",
		100 * time.Minute: "4.76% 10:20, 23.81% 10:40, 42.86% 11:00, 61.90% 11:20, 80.95% 11:40",
		100 * time.Hour:   "16.67% 16:00, 33.33% 20:00, 50.00% 00:00, 66.67% 04:00, 83.33% 08:00",
	} {
		if got := ticksFor(age); got != want {
			t.Errorf("%v: %q, want %q", age, got, want)
		}
	}
	for age := time.Minute; age < 30*time.Hour; age += age / 4 {
		if n := strings.Count(ticksFor(age), "%"); n < 2 || n > 7 {
			t.Errorf("%v: %d ticks", age, n)
		}
	}
}

func TestTimelineLegendHasEachKindOfBar(t *testing.T) {
	body, _ := pageOf(t, newPastNode())
	got := findOnPage(body, `<li><svg[^>]*><rect class="(\w+)"[^>]*></svg>([^<]+)`)
	if want := "held holds an address, fault fault, silent off or unreachable, outage clients affected"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestPageListsFaultsAndMoves: they are one list, the newest first, and the stages of a move are folded away.
func TestPageListsFaultsAndMoves(t *testing.T) {
	node := newPastNode(
		view.Fault{At: minutesAgo(51), Until: new(minutesAgo(49)), Member: "lb1", Health: view.HealthDegraded, Fact: "the older fault"},
		view.Fault{At: minutesAgo(5), Member: "lb3", Health: view.HealthWarning, Fact: "the newer fault"},
	)
	body, _ := pageOf(t, node)
	list := findOnPage(body, `(?s)<ol[^>]*>(.*?)</ol>`)
	const want = "Fault 2026-03-03 11:55:00 the newer fault ongoing " +
		"Move 2026-03-03 11:10:00 lb1 → lb2 lb1 did not answer Durations 1.25s " +
		"Outage 2026-03-03 11:09:00 the older fault 2m0s"
	if got := visibleText(list); got != want {
		t.Errorf("the list is\n%s\nwant\n%s", got, want)
	}
	if got, want := findOnPage(list, `<dt>(\w+)</dt><dd>([^<]+)`), "detect 210ms, elect 13ms, claim 3.7ms, confirm 1.02s"; got != want {
		t.Errorf("the fold has %q, want %q", got, want)
	}
	if strings.Contains(body, "leaves out") {
		t.Error("a complete list says that it is not")
	}
}

// TestLongListKeepsOutages: newer events push no outage or lasting fault off the list, which counts the rest.
func TestLongListKeepsOutages(t *testing.T) {
	outage := view.Span{At: minutesAgo(90), Until: minutesAgo(80)}
	node := newPastNode(
		view.Fault{At: outage.At, Until: &outage.Until, Outages: []view.Span{outage}, Fact: "fault 100"},
		view.Fault{At: minutesAgo(70), Fact: "fault 200"},
	)
	for i := range time.Duration(20) {
		at := minutesAgo(4).Add(i * time.Second)
		node.faults = append(node.faults, view.Fault{At: at, Until: &at, Fact: fmt.Sprintf("fault %d", i)})
	}
	body, _ := pageOf(t, node)
	if got, want := findOnPage(body, `<p>fault (\d+)`), "19, 18, 17, 16, 15, 14, 13, 12, 11, 10, 200, 100"; got != want {
		t.Errorf("a long list has the faults %s, want %s", got, want)
	}
	if got := findOnPage(body, `leaves out (\d+)`); got != "11" {
		t.Errorf("the page counts %q events that it leaves out, want ten faults and a move", got)
	}
}

func TestMoveOfRemovedAddressNamesIt(t *testing.T) {
	node := newPastNode()
	removed := view.Transition{At: minutesAgo(100), IP: node.history[0].IP.Next(), To: "lb3"}
	node.history = append([]view.Transition{removed}, node.history...)
	body, _ := pageOf(t, node)
	list := visibleText(findOnPage(body, `(?s)<ol[^>]*>(.*?)</ol>`))
	if !strings.Contains(list, "nobody → lb3 "+removed.IP.String()) || strings.Contains(list, node.history[1].IP.String()) {
		t.Errorf("want only the removed address named in %q", list)
	}
}
