package haproxycfg

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/processors"
)

// Cache finds HAProxies for a program that keeps running. It parses their files only after a change, and does not keep
// the text. The zero value is ready for use, and is safe for concurrent use.
type Cache struct {
	// mu is held while files are read, so that only one text is in memory. Nothing that a failover needs may call the
	// Cache, or Mentions, JudgeBridge and ListUnbridgedPorts of its results.
	mu       sync.Mutex
	byMaster map[proc.Process]cacheEntry
}

// cacheEntry is the result of parsing files, and what that result depends on.
type cacheEntry struct {
	files       []fileVersion
	environment string // HAProxy's variables and options, and the user who has read the files
	haproxy     *Running
	err         error
}

// FindByPID is like the function [FindByPID], but its callers share the result, and must not change it. The result
// cannot make a [Plan], or describe servers.
func (c *Cache) FindByPID(pid int) (*Running, error) {
	master, err := findMaster(pid)
	if err != nil {
		return nil, err
	}
	defer processors.Borrow()()
	c.mu.Lock()
	defer c.mu.Unlock()
	described, paths := describeProcess(master)
	files, err := listFiles(paths)
	if err != nil {
		delete(c.byMaster, master)
		return nil, described.wrapReadError(err)
	}
	environment := fmt.Sprintf("%q %q %d", described.env, described.checkArgs, os.Geteuid())
	if last, ok := c.byMaster[master]; ok && last.environment == environment && slices.Equal(last.files, files) {
		return last.haproxy, last.err
	}

	maps.DeleteFunc(c.byMaster, func(p proc.Process, _ cacheEntry) bool { return p == master || p.Name() != "haproxy" })
	defer debug.FreeOSMemory() // An idle daemon would take minutes to collect the text, and to return its memory.
	r, err := newRunning([]proc.Process{master})
	if err == nil {
		r.parse().text, r.content, r.cache = "", "", c
	}
	if err == nil || errors.Is(err, fs.ErrPermission) || errors.Is(err, ErrContainer) { // Other errors may pass.
		if c.byMaster == nil {
			c.byMaster = map[proc.Process]cacheEntry{}
		}
		c.byMaster[master] = cacheEntry{files, environment, r, err}
	}
	return r, err
}

// answer is the result of a search through the text of the files.
type answer[T any] struct {
	question string
	result   T
}

// searchText returns the result of search, which needs the text of the files. If r comes from a Cache, searchText reads
// the files again, unless last has the answer to the question. ok is false if they have changed, or cannot be read.
func searchText[T any](r *Running, last *answer[T], question string, search func(*file) T) (result T, ok bool) {
	f := r.parse()
	if r.cache == nil {
		return search(f), true
	}
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()
	if last.question == question {
		return last.result, true
	}
	defer processors.Borrow()()
	defer debug.FreeOSMemory()
	text, err := readFiles(r.files)
	if err != nil {
		return result, false
	}
	// The sections' positions are valid only in the same text.
	if now, err := listFiles(r.listPaths()); err != nil || !slices.Equal(now, r.files) || len(text) != f.size {
		return result, false
	}
	f.text = text
	*last = answer[T]{question, search(f)}
	f.text = ""
	return last.result, true
}
