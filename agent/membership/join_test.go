package membership

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/agent/link"
)

func founder(t *testing.T, dir string) *link.Config {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(dir, DirRaft), 0o700); err != nil {
		t.Fatal(err)
	}
	return &link.Config{DataDir: dir, Name: "n1", Advertise: "10.0.0.1:7722", CertificateLife: link.CertificateLife, Logger: slog.New(slog.DiscardHandler)}
}

func TestNoSecondClusterIsFoundedWhereOneWas(t *testing.T) {
	dir := t.TempDir()
	cfg := founder(t, dir)
	first, err := LoadOrJoin(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(dir, fileFounding)); err != nil { // as after a complete founding
		t.Fatal(err)
	}
	if again, err := LoadOrJoin(t.Context(), cfg); err != nil || again.NodeID() != first.NodeID() {
		t.Fatalf("the second start: %v", err)
	}
	key, err := os.ReadFile(filepath.Join(dir, FileCAKey))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, link.TLSDir)); err != nil { // as after a damaged log
		t.Fatal(err)
	}
	if _, err := LoadOrJoin(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "belonged to a cluster") {
		t.Errorf("got %v", err)
	}
	if now, err := os.ReadFile(filepath.Join(dir, FileCAKey)); err != nil || string(now) != string(key) {
		t.Errorf("the CA's key was touched: %v", err)
	}
}

func TestFoundingThatBrokeOffBeginsAgain(t *testing.T) {
	dir := t.TempDir()
	cfg := founder(t, dir)
	if _, err := LoadOrJoin(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, link.TLSDir)); err != nil { // the marker is still there
		t.Fatal(err)
	}
	if _, err := LoadOrJoin(t.Context(), cfg); err != nil {
		t.Error(err)
	}
}

func TestNodeNamesAreThoseOfHosts(t *testing.T) {
	for _, name := range []string{"", "grün", "a b", "-x", strings.Repeat("x", 64), "a/b"} {
		cfg := link.Config{Name: name, Advertise: "10.0.0.1"}
		if err := cfg.Complete(t.Context()); err == nil || !strings.Contains(err.Error(), "--name") {
			t.Errorf("%q: got %v", name, err)
		}
	}
}
