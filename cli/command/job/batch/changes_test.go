package batch

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/cli/platform"
	"ddocker/protocol"
	"ddocker/test/require"
)

func packTail(t *testing.T, name string, offset int, tail string, mode int64, at time.Time) []byte {
	t.Helper()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	require.NoError(t, w.WriteHeader(&tar.Header{Format: tar.FormatPAX, Name: name, Size: int64(len(tail)), Mode: mode, ModTime: at, PAXRecords: map[string]string{protocol.RecordOffset: fmt.Sprint(offset)}}))
	w.Write([]byte(tail))
	require.NoError(t, w.Close())
	return archive.Bytes()
}

func unpackTail(t *testing.T, root *os.Root, name string, offset int, tail string, mode int64, at time.Time) {
	t.Helper()
	if _, err := Unpack(bytes.NewReader(packTail(t, name, offset, tail, mode, at)), root, platform.Linux, Selection{}); err != nil {
		t.Fatal(err)
	}
}

func TestATailBringsTheModeAndTimeThatAWholeFileWouldGet(t *testing.T) {
	root, list := target(t)
	require.NoError(t, root.WriteFile("run", []byte("x"), 0o400))
	require.NoError(t, root.WriteFile("whole", nil, 0o777))
	at := time.Unix(1e9, 5e8)
	unpackTail(t, root, "run", 1, "", 0o777, at)

	got, _ := root.Stat("run")
	want, _ := root.Stat("whole")
	if got.Mode() != want.Mode() || !got.ModTime().Equal(at) || list() != "in/run=x in/whole= other=mine" {
		t.Errorf("it has %v and %v, in %s", got.Mode(), got.ModTime(), list())
	}
}

func TestATailLeavesOtherNamesOfTheFileAlone(t *testing.T) {
	root, list := target(t)
	require.NoError(t, root.WriteFile("log", []byte("a"), 0o666))
	require.NoError(t, root.Link("log", "snapshot"))
	unpackTail(t, root, "log", 1, "b", 0o644, time.Unix(1e9, 0))
	if list() != "in/log=ab in/snapshot=a other=mine" {
		t.Errorf("there is %s", list())
	}
}

func TestATailLeavesNoNeedlessCopy(t *testing.T) {
	for what, c := range map[string]struct {
		local  string
		breaks bool
	}{"emptied by a power cut": {local: ""}, "broken off": {local: "ab", breaks: true}} {
		root, list := target(t)
		s := Selection{Written: Written{}}
		unpack := func(archive []byte) error {
			_, err := Unpack(bytes.NewReader(archive), root, platform.Linux, s)
			return err
		}
		require.NoError(t, unpack(pack("log=ab")))
		require.NoError(t, root.WriteFile("log", []byte(c.local), 0o666))
		require.NoError(t, root.Link("log", "snapshot"))

		archive := packTail(t, "log", len(c.local), "tail", 0o644, time.Unix(1e9, 0))
		if c.breaks {
			archive = archive[:bytes.LastIndex(archive, []byte("tail"))+2]
		}
		if err := unpack(archive); (err != nil) != c.breaks {
			t.Errorf("%s: %v", what, err)
		}
		if err := unpack(pack("log=new")); err != nil || list() != "in/log=new in/snapshot="+c.local+" other=mine" {
			t.Errorf("%s: after %v there is %s", what, err, list())
		}
	}
}

func TestTwoFetchesKeepEachOthersFilesInTheList(t *testing.T) {
	root, _ := target(t)
	follower, other := ReadFetchList(root, "m"), ReadFetchList(root, "m")
	for size := range int64(3) {
		follower.Written["events"], other.Written["last.pt"] = stamp{Size: size + 1}, stamp{Size: size + 10}
		require.NoError(t, other.Save(root, "m"))
		require.NoError(t, follower.Save(root, "m"))
	}
	if got := ReadFetchList(root, "m").Written; !maps.Equal(got, Written{"events": {Size: 3}, "last.pt": {Size: 12}}) {
		t.Errorf("the list has %v", got)
	}
}

func TestListKnownKeepsTheLargestFilesWithinItsLimit(t *testing.T) {
	root, _ := target(t)
	require.NoError(t, root.Mkdir("m", 0o777))
	for i := range 9 {
		require.NoError(t, root.WriteFile(fmt.Sprint("m/", i), []byte(strings.Repeat("x", i)), 0o666))
	}
	known := ListKnown(t.Context(), root, "m", "", 200, nil)
	if text, _ := json.Marshal(known); len(text) > 200 || !slices.Equal(slices.Sorted(maps.Keys(known)), []string{"7", "8"}) {
		t.Errorf("the list is %s", text)
	}

	// The next fetch replaces the link by a directory, which then lacks these files.
	require.NoError(t, root.Symlink("m", "last"))
	if known := ListKnown(t.Context(), root, "last", "", 200, nil); len(known) > 0 {
		t.Errorf("behind a link it knows %v", known)
	}
}
