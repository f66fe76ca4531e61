package batch

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"ddocker/protocol"
	"ddocker/test/require"
)

func TestSaveRenewsOnlyItsOwnFiles(t *testing.T) {
	root, _ := target(t)
	read := func(name string) string {
		text, _ := root.ReadFile(name)
		return string(text)
	}
	save := func(member, log, wantStem string) {
		t.Helper()
		stem, err := Record{Record: protocol.Record{Name: member, Note: log}}.Save(root, func(file io.Writer) error {
			_, err := io.WriteString(file, log)
			return err
		})
		if stem != wantStem || err != nil || read(stem+".log") != log || !strings.Contains(read(stem+".json"), log) {
			t.Errorf("%s is saved as %s, %v", log, stem, err)
		}
	}
	save("lr-1", "first", "lr-1")
	if _, err := (Record{Record: protocol.Record{Name: "lr-1"}}).Save(root, func(io.Writer) error { return errors.New("host is down") }); err == nil || read("lr-1.log") != "first" {
		t.Errorf("after %v the log has %q", err, read("lr-1.log"))
	}
	save("lr-1", "second", "lr-1")

	edited := strings.Replace(read("lr-1.json"), "second", "my remark", 1)
	own := map[string]string{"lr-1.json": edited, "lr-1~2.log": "mine", "fit.json": `{"Name":"fit"}`}
	for name, text := range own {
		root.WriteFile(name, []byte(text), 0o666)
	}
	root.Mkdir("lr-1~3.json", 0o777)
	save("lr-1", "third", "lr-1~4")
	save("lr-1", "fourth", "lr-1~4")
	save("fit", "fifth", "fit~2")
	for name, text := range own {
		if read(name) != text {
			t.Errorf("%s has %q", name, read(name))
		}
	}

	// A file system that ignores case shows the files of LR under the names for lr.
	save("LR", "upper", "LR")
	root.Rename("LR.json", "lr.json")
	save("lr", "lower", "lr~2")
}

func TestSaveRenewsTheFileOfAnEarlierRelease(t *testing.T) {
	const fields = `{"Name":"lr-1","Job":"lr","Index":1,"Values":{"lr":"1"},"State":"done","ExitCode":0,"Host":"h1",` +
		`"StartedTime":"2026-01-01T10:00:00Z","EndedTime":"2026-01-01T11:00:00Z","Attempt":1,"GitCommit":"abc","GitDirty":false,"Checksum":"%s"}`
	var released bytes.Buffer
	require.NoError(t, json.Indent(&released, fmt.Appendf(nil, fields+"\n", fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, fields, "")))), "", "  "))
	root, _ := target(t)
	require.NoError(t, root.WriteFile("lr-1.json", released.Bytes(), 0o666))

	long := Record{Record: protocol.Record{Name: "lr-1", Command: []string{strings.Repeat("<", 100_000)}}}
	for range 2 {
		if stem, err := long.Save(root, func(io.Writer) error { return nil }); stem != "lr-1" || err != nil {
			t.Errorf("saved as %s, %v", stem, err)
		}
	}
}
