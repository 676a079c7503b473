package haproxycfg

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/buoy-lb/buoy/internal/textfile"
)

// certificateFile is the file of a certificate, with its alias in a crt-store if it has an alias.
type certificateFile struct{ path, alias string }

// CountCertificates returns how many certificates the frontends use. It returns 0 if a folder or a crt-list may hide some from
// this process.
func (r *Running) CountCertificates() int {
	paths := map[string]bool{}
	for _, file := range r.findCertificateFiles() {
		switch _, err := os.ReadDir(file.path); {
		case err == nil, accompanyingSuffix.MatchString(file.path):
			// The files in a folder are listed too, and a key is not another certificate.
		case errors.Is(err, syscall.ENOTDIR), trimCertificateEndings(file.path) != file.path:
			paths[file.path] = true
		default:
			return 0
		}
	}
	return len(paths)
}

// findCertificateFiles returns the certificates that the frontends use. For a folder, it also returns the files in it.
func (r *Running) findCertificateFiles() (files []certificateFile) {
	f := r.parse()
	base := ""
	for _, s := range f.sections {
		if s.kind == "global" {
			base = s.findCertificateBase(base)
		}
	}
	stored := r.indexStoredCertificates(f, base)
	for _, name := range r.listUsedCertificates(f) {
		if !strings.HasPrefix(name, "@") {
			name = r.resolvePath(base, name)
		}
		if file, ok := stored[name]; ok {
			files = append(files, file)
			continue
		}
		files = append(files, certificateFile{path: name})
		inside, _ := filepath.Glob(filepath.Join(name, "*"))
		for _, path := range inside {
			files = append(files, certificateFile{path: path})
		}
	}
	return files
}

// listUsedCertificates returns the certificates that the lines bind and ssl-f-use name with crt, default-crt or crt-list. Each
// is a path, or a reference to a crt-store such as @web/shop.
func (r *Running) listUsedCertificates(f *file) (names []string) {
	for _, s := range f.sections {
		for _, l := range append(s.findKeptLines("bind"), s.findKeptLines("ssl-f-use")...) {
			names = append(names, f.listOptionValues(l, "default-crt")...)
			names = append(names, f.listOptionValues(l, "crt")...)
			for _, list := range f.listOptionValues(l, "crt-list") {
				names = append(names, readCertificateList(r.resolvePath("", list))...)
			}
		}
	}
	return names
}

// readCertificateList returns the certificates in a crt-list. If it cannot be read, the result is a name that no file has, so
// that CountCertificates does not overlook them.
func readCertificateList(path string) (names []string) {
	list, err := textfile.Read(path, textfile.MaxHAProxy)
	if err != nil {
		return []string{"@unknown"}
	}
	for entry := range strings.Lines(string(list)) {
		if first, _ := cutWord(entry); first.raw != "" {
			names = append(names, strings.Clone(first.text)) // A part would keep the whole list in memory.
		}
	}
	return names
}

// indexStoredCertificates returns the certificates that the crt-store sections load, by the name with which a frontend uses
// them: @store/alias, or else @store/file, or the path below the global crt-base if the store has no name.
func (r *Running) indexStoredCertificates(f *file, globalBase string) map[string]certificateFile {
	stored := map[string]certificateFile{}
	for _, s := range f.sections {
		if s.kind != "crt-store" {
			continue
		}
		for _, l := range s.findKeptLines("load") {
			crt, alias := cmp.Or(f.listOptionValues(l, "crt")...), cmp.Or(f.listOptionValues(l, "alias")...)
			name := "@" + s.name + "/" + cmp.Or(alias, strings.TrimPrefix(crt, "/"))
			if s.name == "" && alias == "" {
				name = r.resolvePath(globalBase, crt)
			}
			stored[name] = certificateFile{r.resolvePath(s.findCertificateBase(globalBase), crt), alias}
		}
	}
	return stored
}

// findCertificateBase returns the section's crt-base, or inherited if it has none.
func (s *section) findCertificateBase(inherited string) string {
	return cmp.Or(os.Expand(s.certificateBase, s.file.lookupVariable), inherited)
}

// listOptionValues returns the word after each occurrence of the option in a line, with its variables expanded.
func (f *file) listOptionValues(l line, option string) (values []string) {
	for _, value := range l.listValues(option) {
		values = append(values, os.Expand(value, f.lookupVariable))
	}
	return values
}

// resolvePath returns the absolute path of a file that the configuration names. base is the value of crt-base, or "".
func (r *Running) resolvePath(base, path string) string {
	for _, dir := range []string{base, r.checkArgs[1]} {
		// r.checkArgs[1] is HAProxy's working directory, the value of -C.
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
	}
	return path
}
