package survey

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/machine/disk"
	"ddocker/machine/engine"
)

type oneDisk string

func (d oneDisk) DataDirs(context.Context) ([]disk.Dir, error) {
	return []disk.Dir{{Path: string(d), HasImages: true}}, nil
}

func (oneDisk) Sync(context.Context, string) error { return nil }

func (oneDisk) Space(string) (disk.Space, error) { return disk.Space{Total: 1000}, nil }

func TestASteadyDiskIsWalkedOnce(t *testing.T) {
	socket, volume, walks := filepath.Join(t.TempDir(), "s"), t.TempDir(), new(atomic.Int32)
	listener, err := net.Listen("unix", socket)
	if err := errors.Join(err, os.WriteFile(filepath.Join(volume, "file"), make([]byte, 700), 0o600)); err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "json":
			fmt.Fprint(w, "[]")
		case "volumes":
			walks.Add(1)
			fmt.Fprintf(w, `{"Volumes":[{"Name":"data","Driver":"local","Mountpoint":%q}]}`, volume)
		case "df":
			http.Error(w, "no space left on device", http.StatusInternalServerError)
		default:
			fmt.Fprint(w, `{"ApiVersion":"1.44"}`)
		}
	}))
	monitor := disk.NewMonitor(oneDisk(volume))
	e, err := engine.New(engine.Config{Host: "unix://" + socket})
	if err := errors.Join(err, monitor.Locate(t.Context())); err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	contents, q := NewContents(e, monitor), Question{Disk: monitor.Read()[0]}
	for _, step := range []struct {
		name   string
		change func()
		walks  int32
	}{
		{"at first", func() {}, 1},
		{"steady", func() { q.Disk.Free += 5 }, 1},
		{"changed", func() { q.Disk.Free += 50 }, 2},
		{"full again", func() { q.FullSince = time.Now() }, 3},
		{"on request", func() { q.RepeatWithin = time.Hour }, 4},
	} {
		step.change()
		found, _ := contents.Read(t.Context(), q)
		if walks.Load() != step.walks || found.IsComplete || !slices.Equal(found.Volumes, []Volume{{Name: "data", Size: 700, Files: 2}}) {
			t.Errorf("%s: %d walks found %+v", step.name, walks.Load(), found)
		}
	}
}
