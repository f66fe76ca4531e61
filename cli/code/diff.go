package code

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/rogpeppe/go-internal/diff"
)

// maxDiffed is the size of the largest file whose lines are compared.
const maxDiffed = 4 << 20

// FileChange is a path at which two layers differ. Diff is in the unified format, or else one sentence.
type FileChange struct {
	Path, Diff string
}

// Diff compares two layers of [ReadLayer] by their files, not by times. A nil layer has no files.
func Diff(from, to *Layer) (changes []FileChange, err error) {
	old, now, paths := from.index(), to.index(), map[string]bool{}
	for at := range old {
		paths[at] = old[at].Sum != now[at].Sum
	}
	for at := range now {
		paths[at] = old[at].Sum != now[at].Sum
	}
	private := slices.Concat(from.listPrivate(), to.listPrivate())
	for _, at := range private {
		paths[at] = true
	}

	sorted := slices.Sorted(maps.Keys(paths))
	for i, at := range sorted {
		isDir := strings.HasSuffix(at, "/")
		hasFiles := isDir && i+1 < len(sorted) && strings.HasPrefix(sorted[i+1], at)

		var text string
		switch {
		case !paths[at], hasFiles:
			continue
		case slices.Contains(private, at):
			text = fmt.Sprintf("File %s is private, and was not compared\n", quotePath(at))
		case isDir:
			text = fmt.Sprintf("Only one has the empty directory %s\n", quotePath(at))
		default:
			if text, err = diffFile(at, from, old[at], to, now[at]); err != nil {
				return nil, explainTemporary(err)
			}
		}
		changes = append(changes, FileChange{at, text})
	}
	return changes, nil
}

// index returns the entries below [Dir] by their paths. A directory's path ends with a slash.
func (l *Layer) index() map[string]entry {
	entries := map[string]entry{}
	if l == nil {
		return entries
	}
	for _, e := range l.entries {
		if at := relative(e.Name); at != "" && path.Base(at) != opaque {
			entries[at] = e
		}
	}
	return entries
}

func (l *Layer) listPrivate() []string {
	if l == nil {
		return nil
	}
	return l.Private
}

// version is one side of a file's diff. A missing file has no mode.
type version struct {
	name, mode string
	text       []byte // of a link, its target
	isText     bool
}

func (l *Layer) readVersion(name string, e entry) (version, error) {
	if e.Name == "" {
		return version{name: "/dev/null", isText: true}, nil
	}
	in := tar.NewReader(io.NewSectionReader(l, e.offset, e.size))
	h, err := in.Next()
	if err != nil {
		return version{}, err
	}

	// The modes are git's, so that patch and git take the diff.
	v := version{name: quotePath(name), mode: "100644"}
	switch {
	case h.Typeflag == tar.TypeSymlink:
		v.mode, v.text, v.isText = "120000", []byte(h.Linkname), true
		return v, nil
	case h.Mode&0o100 != 0:
		v.mode = "100755"
	}
	if h.Size <= maxDiffed {
		v.text, err = io.ReadAll(in)
		v.isText = !bytes.Contains(v.text, []byte{0})
	}
	return v, err
}

func diffFile(at string, from *Layer, was entry, to *Layer, is entry) (string, error) {
	old, err := from.readVersion("a/"+at, was)
	if err != nil {
		return "", err
	}
	now, err := to.readVersion("b/"+at, is)
	if err != nil {
		return "", err
	}

	head := fmt.Sprintf("diff --git %s %s\n", quotePath("a/"+at), quotePath("b/"+at))
	switch {
	case old.mode == "":
		head += "new file mode " + now.mode + "\n"
	case now.mode == "":
		head += "deleted file mode " + old.mode + "\n"
	case old.mode != now.mode:
		head += "old mode " + old.mode + "\nnew mode " + now.mode + "\n"
	}
	if !old.isText || !now.isText {
		return head + fmt.Sprintf("Binary files %s and %s differ\n", old.name, now.name), nil
	}

	_, lines, _ := bytes.Cut(diff.Diff(old.name, old.text, now.name, now.text), []byte("\n")) // its first line repeats the names
	return head + string(lines), nil
}

// quotePath keeps a path with a line break from passing for lines of the diff, and one with a space from being cut there.
func quotePath(at string) string {
	if strings.ContainsFunc(at, unicode.IsControl) || strings.ContainsAny(at, ` "\`) {
		return strconv.Quote(at)
	}
	return at
}
