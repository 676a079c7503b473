package test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

// browserBound is what a browser may take to do what it was asked, on a machine that does
// other things, too.
const browserBound = time.Minute

// remoteHost is a name for 127.0.0.1 that the browser takes for another machine, so that plain http there is not secure.
const remoteHost = "lb1.test"

// browser is a headless Chromium. It is spoken to over two pipes, in the DevTools protocol:
// JSON documents with a zero byte after each. What is needed of it is here; a client library
// would bring the whole protocol, and fails at what newer browsers add to it.
type browser struct {
	t      *testing.T
	in     *os.File
	out    *os.File
	reader *bufio.Reader
	calls  int
	// complaints are errors that pages wrote to their consoles, violated policies among them.
	complaints []string
	// end waits for its process and says how that ended, and what it wrote.
	end func() string
}

// tab is one page in the headless browser, controlled through the Chrome DevTools Protocol.
type tab struct {
	*browser
	session string
}

// message is a request, an answer or an event of the protocol.
type message struct {
	ID      int             `json:"id,omitempty"`
	Session string          `json:"sessionId,omitempty"`
	Method  string          `json:"method,omitempty"`
	Params  any             `json:"params,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *struct {
		Message string `json:"message"`
	} `json:"error,omitempty"`
}

// newBrowser starts a browser that ends with the test.
func newBrowser(t *testing.T) *browser {
	t.Helper()
	path, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal("chromium is not installed; run: .ci/need chromium")
	}
	theirIn, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	out, theirOut, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "buoy-browser-")
	if err != nil {
		t.Fatal(err)
	}
	// Its own sandbox does not work for root; /dev/shm is tiny in containers.
	cmd := exec.Command(path, "--headless", "--no-sandbox", "--disable-dev-shm-usage", "--disable-gpu", "--hide-scrollbars",
		"--no-first-run", "--disable-extensions", "--disable-background-networking", "--no-proxy-server",
		// With this, a hidden tab's timers slow to one a minute after about ten seconds, or at times after a minute.
		"--enable-features=IntensiveWakeUpThrottling:grace_period_seconds/1",
		"--host-resolver-rules=MAP "+remoteHost+" 127.0.0.1", "--user-data-dir="+dir, "--remote-debugging-pipe", "about:blank")
	cmd.Env = append(os.Environ(), "HOME="+dir)
	cmd.ExtraFiles = []*os.File{theirIn, theirOut} // 3 and 4
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var said bytes.Buffer
	cmd.Stderr, cmd.WaitDelay = &said, time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	theirIn.Close()
	theirOut.Close()
	end := sync.OnceValue(func() string {
		in.Close() // ends it
		out.Close()
		stuck := time.AfterFunc(browserBound, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
		defer stuck.Stop()
		_ = cmd.Wait()
		return fmt.Sprintf("%v\n%s", cmd.ProcessState, said.String())
	})
	t.Cleanup(func() {
		end()
		// Its other processes may write for a moment longer.
		testutil.Eventually(t, "the browser's files to go", func(context.Context) error { return os.RemoveAll(dir) })
	})
	return &browser{t: t, in: in, out: out, reader: bufio.NewReader(out), end: end}
}

// open loads url in a new tab, and returns the tab when loading is complete. scripts enables JavaScript.
func (b *browser) open(url string, scripts bool) *tab {
	b.t.Helper()
	var target struct {
		ID string `json:"targetId"`
	}
	p := &tab{browser: b}
	p.call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var attached struct {
		Session string `json:"sessionId"`
	}
	p.call("Target.attachToTarget", map[string]any{"targetId": target.ID, "flatten": true}, &attached)
	p.session = attached.Session
	for _, domain := range []string{"Runtime", "Log", "Page"} {
		p.call(domain+".enable", nil, nil)
	}
	p.call("Emulation.setScriptExecutionDisabled", map[string]any{"value": !scripts}, nil)
	p.call("Page.navigate", map[string]any{"url": url}, nil)
	p.awaitTrue("document.readyState === 'complete' && location.href !== 'about:blank'")
	return p
}

// call sends a DevTools request and decodes the answer into result, which may be nil. It ends the test if the request fails.
func (p *tab) call(method string, params, result any) {
	p.t.Helper()
	if err := p.try(method, params, result); err != nil {
		p.t.Fatalf("%s: %v", method, err)
	}
}

// try sends a request and waits for its answer; the error is the browser's.
func (p *tab) try(method string, params, result any) error {
	p.t.Helper()
	p.calls++
	request, err := json.Marshal(message{ID: p.calls, Session: p.session, Method: method, Params: params})
	p.must(err)
	_, err = p.in.Write(append(request, 0))
	p.must(err)
	p.must(p.out.SetReadDeadline(time.Now().Add(browserBound)))
	for {
		text, err := p.reader.ReadBytes(0)
		p.must(err)
		var m message
		p.must(json.Unmarshal(text[:len(text)-1], &m))
		switch {
		case m.ID != p.calls:
			p.note(m.Method, string(text))
		case m.Error != nil:
			return errors.New(m.Error.Message)
		case result != nil:
			return json.Unmarshal(m.Result, result)
		default:
			return nil
		}
	}
}

func (b *browser) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatalf("speak to the browser: %v; it ended with %s", err, b.end())
	}
}

// note keeps an event that is a complaint.
func (b *browser) note(method, event string) {
	switch {
	case method == "Runtime.exceptionThrown",
		method == "Runtime.consoleAPICalled" && strings.Contains(event, `"type":"error"`),
		method == "Log.entryAdded" && strings.Contains(event, `"level":"error"`):
		b.complaints = append(b.complaints, event)
	}
}

// eval evaluates a JavaScript expression in the page, and returns its value. If the evaluation fails, the returned value is an
// error.
func (p *tab) eval(expression string) any {
	p.t.Helper()
	var answer struct {
		Result struct {
			Value any `json:"value"`
		} `json:"result"`
		Exception json.RawMessage `json:"exceptionDetails"`
	}
	if err := p.try("Runtime.evaluate", map[string]any{"expression": expression, "returnByValue": true}, &answer); err != nil {
		return err // as while another page is being loaded
	}
	if answer.Exception != nil {
		return fmt.Errorf("%s: %s", expression, answer.Exception)
	}
	return answer.Result.Value
}

// awaitTrue waits until a JavaScript expression evaluates to true in the page. On a timeout it ends the test and prints the
// page's text.
func (p *tab) awaitTrue(expression string) {
	p.t.Helper()
	testutil.Eventually(p.t, expression, func(context.Context) error {
		if got := p.eval(expression); got != true {
			return fmt.Errorf("%v; the page says:\n%v", got, p.eval("document.body.innerText"))
		}
		return nil
	})
}

// click clicks on the first element that matches a selector, as a user does.
func (p *tab) click(selector string) {
	p.t.Helper()
	p.call("Runtime.evaluate", map[string]any{"expression": fmt.Sprintf("document.querySelector(%q).click()", selector), "userGesture": true}, nil)
}

// spoken is what a screen reader makes of the page: the role and name of each thing, a line each.
func (p *tab) spoken() string {
	p.t.Helper()
	type value struct {
		Value any `json:"value"`
	}
	var tree struct {
		Nodes []struct {
			Ignored bool  `json:"ignored"`
			Role    value `json:"role"`
			Name    value `json:"name"`
		} `json:"nodes"`
	}
	p.call("Accessibility.getFullAXTree", nil, &tree)
	var lines strings.Builder
	for _, n := range tree.Nodes {
		if !n.Ignored {
			fmt.Fprintf(&lines, "%v %v\n", n.Role.Value, n.Name.Value)
		}
	}
	return lines.String()
}

// resize makes the window as wide as given, in CSS pixels.
func (p *tab) resize(width int) {
	p.t.Helper()
	p.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 100, "deviceScaleFactor": 1, "mobile": false}, nil)
}

// screenshot is the whole page as a PNG, in the colour scheme light or dark.
func (p *tab) screenshot(scheme string) []byte {
	p.t.Helper()
	p.call("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
	var picture struct {
		Data []byte `json:"data"`
	}
	p.call("Page.captureScreenshot", map[string]any{"captureBeyondViewport": true, "format": "png"}, &picture)
	return p.reduce(picture.Data)
}

// reduce is a PNG with its 256 most frequent colours, a third of the size.
func (p *tab) reduce(data []byte) []byte {
	p.t.Helper()
	full, err := png.Decode(bytes.NewReader(data))
	p.must(err)
	frequency, width := map[color.Color]int{}, full.Bounds().Dx()
	for i := range width * full.Bounds().Dy() {
		frequency[full.At(i%width, i/width)]++
	}
	colours := slices.SortedFunc(maps.Keys(frequency), func(a, b color.Color) int { return frequency[b] - frequency[a] })
	reduced := image.NewPaletted(full.Bounds(), colours[:min(len(colours), 256)])
	draw.Draw(reduced, full.Bounds(), full, image.Point{}, draw.Src)
	var out bytes.Buffer
	encoder := png.Encoder{CompressionLevel: png.BestCompression}
	p.must(encoder.Encode(&out, reduced))
	return out.Bytes()
}
