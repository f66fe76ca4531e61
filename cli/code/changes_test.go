package code

import (
	"archive/tar"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// view is what a container sees of some layers.
type view map[string]seen

type seen struct {
	content string // with the type and the mode
	at      time.Time
}

// apply puts a layer on top.
func (p project) apply(below view, l *Layer) view {
	p.Helper()
	now, inLayer := view{}, map[string]bool{".": true}
	maps.Copy(now, below)
	for in := tar.NewReader(io.NewSectionReader(l, 0, l.Size())); ; {
		h, err := in.Next()
		if err == io.EOF {
			return now
		}
		p.must(err)
		content, err := io.ReadAll(in)
		p.must(err)

		name := path.Clean(h.Name)
		if !inLayer[path.Dir(name)] || inLayer[name] {
			p.Fatalf("%s is in the layer twice, or ahead of its directory", name)
		}
		inLayer[name], now[name] = true, seen{fmt.Sprintf("%c %o %s %s", h.Typeflag, h.Mode, h.Linkname, content), h.ModTime}
	}
}

// ranked describes a view, with the rank of each time.
func (v view) ranked() map[string]string {
	var times []time.Time
	for _, f := range v {
		times = append(times, f.at)
	}
	slices.SortFunc(times, time.Time.Compare)
	times = slices.CompactFunc(times, time.Time.Equal)

	described := map[string]string{}
	for name, f := range v {
		rank, _ := slices.BinarySearchFunc(times, f.at, time.Time.Compare)
		described[name] = fmt.Sprint(rank, " ", f.content)
	}
	return described
}

// edit changes one of a few paths in a way that users do, or in one that hides from a look at sizes and times.
func (p project) edit(random *rand.Rand) string {
	names := []string{"a.py", "b", "d/c.py", "d/e/f", "d/e", "new/g", ".wh.b", "Makefile"}
	name, text := names[random.IntN(len(names))], fmt.Sprintf("%04d", random.IntN(1e4))
	before, _ := os.Lstat(p.path(name))
	isFile := before != nil && before.Mode().IsRegular()

	// Errors are edits that do not fit what is there.
	_ = os.MkdirAll(path.Dir(p.path(name)), 0o755)
	kind := []string{"write", "write", "write", "hide", "hide", "touch", "date back", "chmod", "link", "mkdir", "remove", "ignore"}[random.IntN(12)]
	switch {
	case kind == "write" && (before == nil || isFile):
		_ = os.WriteFile(p.path(name), []byte(text), 0o644) // see above
	case kind == "hide" && isFile:
		p.must(os.WriteFile(p.path(name), []byte(text), 0o644))
		p.must(os.Chtimes(p.path(name), before.ModTime(), before.ModTime()))
	case kind == "touch" && isFile:
		p.date(time.Now().Add(time.Duration(random.IntN(2))*time.Hour), name)
	case kind == "date back" && isFile:
		p.date(time.Now().Add(-time.Duration(random.IntN(1e4))*time.Second), name)
	case kind == "chmod" && isFile:
		p.must(os.Chmod(p.path(name), before.Mode()^0o100))
	case kind == "link" && os.RemoveAll(p.path(name)) == nil:
		_ = os.Symlink(text, p.path(name)) // see above
	case kind == "mkdir" && os.RemoveAll(p.path(name)) == nil:
		_ = os.Mkdir(p.path(name), 0o755) // see above
	case kind == "remove":
		_ = os.RemoveAll(p.path(name)) // see above
	case kind == "ignore":
		p.write(IgnoreFile + "=" + name)
	}
	return kind + " " + name
}

// newLargeProject has enough for a layer of changes, and files whose stamps count.
func newLargeProject(t *testing.T, files ...string) (project, Memory) {
	p := newProject(t, append([]string{"table=" + strings.Repeat("x", minWhole)}, files...)...)
	p.date(time.Now().Add(-24*time.Hour), "table")
	return p, Memory(t.TempDir())
}

// pack returns the changes since the remembered layer, or nil, and the whole layer.
func (p project) pack(memory Memory, meetsMounts bool) (tree *Tree, changes, whole *Layer) {
	p.Helper()
	tree = p.scan(".")
	tree.MeetsMounts = meetsMounts
	changes, err := tree.PackChanges(p.Context(), memory.Recall(tree))
	p.must(err)
	whole, err = tree.Pack(p.Context())
	p.must(err)
	p.Cleanup(whole.Close)
	if changes != nil {
		p.Cleanup(changes.Close)
	}
	return tree, changes, whole
}

// trustAll gives the entries of a layer the stamps that they would have got a minute later.
func (p project) trustAll(tree *Tree, l *Layer) {
	// The next write must get another time than the last one.
	probe := filepath.Join(p.TempDir(), "probe")
	for last := time.Now(); ; {
		p.must(os.WriteFile(probe, []byte("x"), 0o600))
		if info, err := os.Stat(probe); err == nil && info.ModTime().After(last) {
			break
		}
	}

	files := tree.survey(p.Context(), nil)
	for i, e := range l.entries {
		name := strings.TrimPrefix(e.Name, "workspace/")
		l.entries[i].Stamp, l.entries[i].Source = files.stamps[name], files.sources[name]
	}
}

func TestChangesGiveWhatAWholeLayerGives(t *testing.T) {
	asChanges := 0
	for seed := range uint64(8) {
		random, meetsMounts := rand.New(rand.NewPCG(seed, 0)), seed%2 == 0
		p, memory := newLargeProject(t, "a.py=0000", "b=0000", "d/c.py=0000", "d/e/f=0000")
		var below view
		var edits []string
		for range 20 {
			tree, changes, whole := p.pack(memory, meetsMounts)
			want := p.apply(nil, whole)
			if changes == nil {
				if seed%4 < 2 {
					p.trustAll(tree, whole)
				}
				p.must(memory.Remember(tree, whole))
				below = want
			} else {
				asChanges++
				got := p.apply(below, changes)
				if !maps.Equal(got.ranked(), want.ranked()) || changes.Files != whole.Files || changes.Bytes != whole.Bytes {
					t.Fatalf("seed %d, after %q: got\n%.30q\nwant\n%.30q", seed, edits, got.ranked(), want.ranked())
				}

				// Real times in the future count as now, which differs between two layers.
				if changes.Identity != whole.Identity && !whole.hasRealTimes {
					t.Fatalf("seed %d, after %q: the same files have two identities", seed, edits)
				}
				for name, f := range got {
					isStale := path.Ext(name) == ".py" && f.content != below[name].content && f.at.Unix() == below[name].at.Unix()
					if f.at.After(time.Now()) || isStale && !whole.hasRealTimes {
						t.Fatalf("seed %d, after %q: %s has the time %v", seed, edits, name, f.at)
					}
				}
			}
			edits = append(edits, p.edit(random))
		}
	}
	if asChanges < 60 {
		t.Errorf("only %d of 160 layers were changes", asChanges)
	}
}

func TestAnEditSendsOnlyItsFileAndTheDirectoriesAbove(t *testing.T) {
	p, memory := newLargeProject(t, "a.py=1", "d/b.py=1", "d/c.py=1")
	p.date(time.Now().Add(-time.Hour), "d/b.py", "a.py", "d/c.py")
	tree, _, whole := p.pack(memory, false)
	p.must(memory.Remember(tree, whole))

	p.write("d/b.py=2")
	_, changes, _ := p.pack(memory, false)
	if got := slices.Sorted(maps.Keys(p.apply(nil, changes))); changes.Whole != whole.Digest || fmt.Sprint(got) != "[workspace workspace/d workspace/d/b.py]" {
		t.Errorf("got %v on %s", got, changes.Whole)
	}

	p.must(os.Truncate(memory.fileOf(tree), 100))
	if memory.Recall(tree) != nil {
		t.Error("a damaged memory is used")
	}
}

func TestFilesThatMayStillChangeUnseenAreReadAgain(t *testing.T) {
	now, stamps := time.Now(), map[string]stamp{}
	isTrusted := func(age time.Duration) bool { return now.Add(-age).UnixNano() < findQuietTime(now, stamps) }
	if isTrusted(mappedLag/2) || !isTrusted(2*mappedLag) {
		t.Error("a file that may be mapped is trusted, or an old one is not")
	}

	for i := range 2 * suspectFiles {
		stamps[fmt.Sprint(i)] = stamp{Changed: now.UnixNano()}
	}
	if isTrusted(clockTick/2) || !isTrusted(time.Second) {
		t.Error("of a fresh checkout, the wrong files are trusted")
	}
}
