package vrrpconf

import (
	"strings"
	"testing"
)

// TestBracesOfAnIncludeHaveALimit: these braces stand for 2^60 patterns.
func TestBracesOfAnIncludeHaveALimit(t *testing.T) {
	err := new(source).expandInclude(Position{"keepalived.conf", 1}, strings.Repeat("{a,b}", 60), 0)
	if err == nil || !strings.Contains(err.Error(), "more than 1000 alternatives") {
		t.Error(err)
	}
}
