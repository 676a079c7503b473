package processors

import (
	"runtime"
	"testing"
)

func TestBorrowedProcessorsComeOnTop(t *testing.T) {
	usual := runtime.GOMAXPROCS(0)
	t.Cleanup(func() {
		state.base = 0
		runtime.GOMAXPROCS(usual)
	})
	want := func(n int, when string) {
		t.Helper()
		if got := runtime.GOMAXPROCS(0); got != n {
			t.Errorf("%s: %d processors, want %d", when, got, n)
		}
	}
	first := Borrow()
	want(usual, "before Set")
	Set(1)
	second := Borrow()
	want(3, "two are borrowed")
	Set(4)
	first()
	want(5, "one is back, and the base has changed")
	second()
	want(4, "both are back")
}
