package batch

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestSaveRenewsOnlyItsOwnFiles(t *testing.T) {
	root, _ := target(t)
	read := func(name string) string {
		text, _ := root.ReadFile(name)
		return string(text)
	}
	save := func(member, log, wantStem string) {
		t.Helper()
		stem, err := Record{Name: member, Note: log}.Save(root, func(file io.Writer) error {
			_, err := io.WriteString(file, log)
			return err
		})
		if stem != wantStem || err != nil || read(stem+".log") != log || !strings.Contains(read(stem+".json"), log) {
			t.Errorf("%s is saved as %s, %v", log, stem, err)
		}
	}
	save("lr-1", "first", "lr-1")
	if _, err := (Record{Name: "lr-1"}).Save(root, func(io.Writer) error { return errors.New("host is down") }); err == nil || read("lr-1.log") != "first" {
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
