package manual

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyValuesOfOneClassMayDiffer(t *testing.T) {
	for _, c := range []struct {
		page, screen string
		same         bool
	}{
		{"nb   Up 4s   1ed70f62d3a3", "nb Up 1m12s 0123456789ab", true},
		{"at 11:15, 2.1MB", "at Tue 09:00, 900kB", true},
		{"10.88.1.2:7722", "10.88.7.2:7722", true},
		{"10.88.1.2:7722", "10.88.1.3:7722", false},
		{"every 24h", "every 6h", false},
		{"after 15m", "after 10m", false},
		{"8 GiB", "6 GiB", false},
		{"2/2   23.5/24G", "2/2   23.5/24 GiB", false},
		{"38   2027-01-04 12:00:20   yes", "41   2027-02-05 09:10:11   yes", true},
		{"A100-SXM4-80GB", "A100-SXM4-40GB", false},
		{"starts on gpu1, gpu3.", "starts on gpu3, gpu1.", true},
		{"starts on gpu1, gpu3.", "starts on gpu1, gpu2.", false},
		{"Up 4s", "Up 11:15", false},
		{"1/2 A100", "2/2 A100", false},
		{"127.0.0.1:8888", "127.0.0.1:8889", false},
		{"a\nb\n", "b\na\n", false},
		{"a\n", "a\nWARNING\n", false},
	} {
		if same := steady(c.page) == steady(c.screen); same != c.same {
			t.Errorf("%q and %q: same is %v", c.page, c.screen, same)
		}
	}
}

func TestAProgressBarLeavesItsLastState(t *testing.T) {
	if got := render("one\r\n10 of 20\r\x1b[K\x1b[1mdone\x1b[0m\r\nold\r\n\x1b[1A\x1b[2Knew\r\n"); got != "one\ndone\nnew\n" {
		t.Errorf("got %q", got)
	}
}

func TestAnUpdateChangesOnlyTheOutputThatDiffers(t *testing.T) {
	const before = "text\n```console\n$ echo Up 9s\nUp   4s\nbob@laptop$ echo one \\\n  two\nthree\n" +
		"$ read -p 'Sure? [y/N] '; echo $REPLY\nSure? [y/N] no\nno\n$ echo ready; exec cat\nready\n^C\n$ false\n```\n"
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(before), 0o644); err != nil {
		t.Fatal(err)
	}
	page, err := Read(path)
	if err != nil {
		t.Fatal(err)
	}

	r := Reader{Page: page, Width: 80, Update: true, Shell: func(s *Step) *exec.Cmd { return exec.Command("bash", "-c", s.Command) }}
	r.Fails(t, "false")
	r.Finish(t)

	after, err := os.ReadFile(path)
	if err != nil || string(after) != strings.Replace(before, "three", "one two", 1) {
		t.Errorf("the page is now (%v):\n%s", err, after)
	}
}
