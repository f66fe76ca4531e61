package agent

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ddocker/agent/link"
	"ddocker/protocol"
)

// configured is a cluster whose only host has founded it from a settings file.
type configured struct {
	*member
	t    *testing.T
	file string
}

func withSettingsFile(t *testing.T, text string, test func(c configured)) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		c := configured{w.hosts[0], t, filepath.Join(t.TempDir(), "info.json")}
		c.adjust = func(cfg *link.Config) { cfg.InfoFile = c.file }
		c.write(text)
		w.found()
		time.Sleep(5 * time.Second)
		test(c)
	})
}

func (c configured) write(text string) { c.of.must(nil, os.WriteFile(c.file, []byte(text), 0o600)) }

func (c configured) apply(text string) {
	c.of.must(nil, c.configure(c.of.soon(), text))
	time.Sleep(5 * time.Second)
}

// restartAgent returns what the agent logs until it has been up for a while.
func (c configured) restartAgent() string {
	c.stop()
	var journal logbook
	c.start(func(cfg *link.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&journal, nil)) })
	c.of.whole()
	time.Sleep(5 * time.Second)
	return journal.all()
}

func (c configured) wantNoComplaint(when string) {
	c.t.Helper()
	if found := c.checks("?now=1"); len(found.Complaints) > 0 {
		c.t.Errorf("%s: %+v", when, found.Complaints)
	}
}

func (c configured) complaint() protocol.Complaint {
	c.t.Helper()
	found := c.checks("?now=1")
	if failing(found) != "n1 settings;" || !strings.Contains(found.Complaints[0].Problem, c.file) {
		c.t.Fatalf("the complaints are %+v", found.Complaints)
	}
	return found.Complaints[0]
}

func TestAnEditedSettingsFileIsReportedUntilItIsApplied(t *testing.T) {
	withSettingsFile(t, `{}`, func(c configured) {
		const edited = `{"image_replicas": 3}`
		command := "ddocker config apply " + c.file
		c.write(edited)
		for range 2 {
			if journal := c.restartAgent(); !strings.Contains(journal, "host=n1") || !strings.Contains(journal, command) {
				c.t.Errorf("the journal has %s", journal)
			}
			if x := c.complaint(); x.Command != command || !strings.Contains(x.Problem, "image_replicas") {
				c.t.Errorf("the complaint is %+v", x)
			}
		}

		// Doctor does not look between these two.
		c.apply(edited)
		c.apply(`{"image_replicas": 4}`)
		c.wantNoComplaint("it was applied, and the setting has changed again")
	})
}

func TestAStaleSettingsFileIsNoEdit(t *testing.T) {
	withSettingsFile(t, `{"image_replicas": 3}`, func(c configured) {
		c.apply(`{"image_replicas": 4}`)
		c.wantNoComplaint("the cluster's settings have changed")

		c.write(`{"image_replicas": 3, "workers": [{"host": "10.9.9.9"}]} /* a new host */`)
		c.wantNoComplaint("the file has another host and a comment")

		// Earlier releases have kept no copy.
		c.of.must(nil, os.Remove(filepath.Join(c.data, link.SeenSettingsFile)))
		if journal := c.restartAgent(); strings.Contains(journal, "config apply") {
			c.t.Errorf("the journal has %s", journal)
		}
		c.wantNoComplaint("after an upgrade")

		c.write(`{"image_replicas": 3, "image_disk_percent": 50}`)
		x := c.complaint()
		if x.Command != "ddocker config edit" || !strings.Contains(x.Problem, "image_disk_percent") || !strings.HasSuffix(x.Advice, "the cluster's image_replicas") {
			c.t.Errorf("the complaint about an edit of the stale file is %+v", x)
		}
		c.apply(`{"image_replicas": 4, "image_disk_percent": 50}`)
		c.wantNoComplaint("the cluster has got the same change")
	})
}

func TestABrokenSettingsFileIsReportedAndStopsNoMember(t *testing.T) {
	withSettingsFile(t, `{}`, func(c configured) {
		c.write(`{"image_replicas": `)
		if journal := c.restartAgent(); !strings.Contains(journal, "ends too early") {
			c.t.Errorf("the journal has %s", journal)
		}
		if x := c.complaint(); x.Command != "" || !strings.Contains(x.Problem, "ends too early") {
			c.t.Errorf("the complaint is %+v", x)
		}

		c.of.must(nil, os.Remove(c.file))
		c.complaint()

		c.write(`{}`)
		c.wantNoComplaint("the edit is undone")
	})
}

func TestASettingsFileThatIsNamedLaterIsAnEdit(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		time.Sleep(5 * time.Second)
		c := configured{w.hosts[0], t, filepath.Join(t.TempDir(), "info.json")}
		c.adjust = func(cfg *link.Config) { cfg.InfoFile = c.file }
		c.write(`{"image_replicas": 3}`)
		c.restartAgent()
		c.complaint()
	})
}

func TestNoClusterIsFoundedFromABrokenSettingsFile(t *testing.T) {
	dir := t.TempDir()
	cfg := link.Config{DataDir: dir, Name: "n1", Advertise: "10.0.0.1", InfoFile: filepath.Join(dir, "info.json")}
	if err := os.WriteFile(cfg.InfoFile, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}

	// The later starts follow a crash during the founding.
	for _, left := range []string{link.FoundingFile, link.TLSDir, "other"} {
		if err := cfg.Complete(t.Context()); err == nil || !strings.Contains(err.Error(), "ends too early") {
			t.Errorf("before %s exists: %v", left, err)
		}
		if err := os.Mkdir(filepath.Join(dir, left), 0o700); err != nil {
			t.Fatal(err)
		}
	}
}
