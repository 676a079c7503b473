package lab

import (
	"encoding/binary"
	"fmt"
	"os"
	"strings"

	"github.com/buoy-lb/buoy/internal/proc"
)

// memoryUse is the resident memory of some processes, in bytes.
type memoryUse struct {
	own   int // heaps and stacks
	files int // pages of programs and libraries, which the kernel can drop and read again
}

// filePage identifies a page of a file.
type filePage struct {
	device, inode string
	offset        uint64
}

// measureMemory returns what the processes use together. A page that several of them share counts once. The sum of their
// proportional sizes would be too small for files, because the other balancers of the lab run the same program.
func measureMemory(processes []proc.Process) (used memoryUse, err error) {
	pages := map[filePage]bool{}
	for _, p := range processes {
		own, err := readOwnMemory(p)
		if err == nil {
			err = addFilePages(p, pages)
		}
		if err != nil && p.Status("VmRSS") != "" { // Otherwise it was a script, which has ended meanwhile.
			return used, fmt.Errorf("memory of %s: %w", p, err)
		}
		used.own += own
	}
	used.files = len(pages) * os.Getpagesize()
	return used, nil
}

// readOwnMemory returns the anonymous memory of p in bytes. A page that p shares after a fork counts in proportion.
func readOwnMemory(p proc.Process) (int, error) {
	_, rest, _ := strings.Cut(p.Read("smaps_rollup"), "\nPss_Anon:")
	var kilobytes int
	_, err := fmt.Sscan(rest, &kilobytes)
	return kilobytes * 1024, err
}

// addFilePages adds the resident pages of the files that p has mapped.
func addFilePages(p proc.Process, pages map[filePage]bool) error {
	// pagemap has 64 bits for each page: see proc_pid_pagemap(5). A page that p has changed no longer belongs to the file.
	const entrySize, isPresent, isOfFile = 8, 1 << 63, 1 << 61
	pagemap, err := os.Open(string(p) + "/pagemap")
	if err != nil {
		return err
	}
	defer pagemap.Close()
	pageSize := uint64(os.Getpagesize())
	for line := range strings.Lines(p.Read("maps")) {
		var start, end uint64
		var permissions string
		var page filePage
		if _, err := fmt.Sscanf(line, "%x-%x %s %x %s %s", &start, &end, &permissions, &page.offset, &page.device, &page.inode); err != nil {
			return err
		}
		if page.inode == "0" {
			continue
		}
		entries := make([]byte, (end-start)/pageSize*entrySize)
		if _, err := pagemap.ReadAt(entries, int64(start/pageSize*entrySize)); err != nil {
			return err
		}
		for ; len(entries) > 0; entries = entries[entrySize:] {
			if entry := binary.NativeEndian.Uint64(entries); entry&isPresent != 0 && entry&isOfFile != 0 {
				pages[page] = true
			}
			page.offset += pageSize
		}
	}
	return nil
}
