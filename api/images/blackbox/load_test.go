package blackbox

import (
	"archive/tar"
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/image"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

func TestLoadNamesItsImagesInTheWholeCluster(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		text := w.Hosts[0].Load(w.Archive(map[string]string{"mine:1": "one", "reg:5000/team/mine": "two"}))
		for _, words := range []string{`"stream":"Loaded image: mine:1\n"`, `"stream":"Loaded image: reg:5000/team/mine:latest\n"`} {
			if !strings.Contains(text, words) {
				t.Errorf("no %s in\n%s", words, text)
			}
		}
		if strings.Contains(text, "Loaded image ID") || strings.Contains(text, "error") {
			t.Errorf("got %s", text)
		}
		i := w.LedgerImage("mine:1")
		if i == nil || i.Owner != "alice" || i.ID != w.Hosts[0].ImageID("mine:1") {
			t.Errorf("the ledger has %+v", i)
		}
		w.Hosts[1].Create("web", `{"Image":"mine:1","Labels":{"ddocker.node":"n2"}}`)
	})
}

func TestLoadTakesNoNameFromAnotherImage(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		taken := w.Hosts[1].Twin.AddLayered("mine:2", []byte("another"))
		w.Settle()
		text := w.Hosts[0].Load(w.Archive(map[string]string{"mine:1": "one", "mine:2": "two", "mine:3": "three"}))
		for _, words := range []string{`Loaded image: mine:1\n`, `Loaded image: mine:3\n`,
			`"error":"image mine:2 already exists on host n2, as ` + ledger.Short(taken), `"errorDetail":{"message":"image mine:2 already exists`} {
			if !strings.Contains(text, words) {
				t.Errorf("no %s in\n%s", words, text)
			}
		}
		if at := strings.Index(text, `"error"`); strings.Contains(text[max(0, at):], "Loaded image") {
			t.Errorf("the error is not the last: %s", text)
		}
		if i := w.LedgerImage("mine:2"); i == nil || i.ID != taken {
			t.Errorf("the ledger has %+v", i)
		}
		apitest.WantList(t, "names on n1", w.Hosts[0].Tags(), "busybox:latest", "mine:1", "mine:3")
		list, err := w.Hosts[0].Docker.Images(w.Context())
		if err != nil || len(list) != 3 {
			t.Errorf("n1 has %d images, %v", len(list), err)
		}
	})
}

func TestLoadTakesNoImageThatWasThereBefore(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Hosts[1].Twin.AddLayered("mine:1", []byte("another"))
		unnamed := h.Twin.AddLayered("tmp:1", []byte("unnamed"))
		h.Twin.AddLayered("tmp:1", []byte("new"))
		named := h.Twin.AddLayered("other:1", []byte("named"))
		w.Settle()
		for _, content := range []string{"unnamed", "named"} {
			h.Want(http.StatusConflict, "image mine:1 already exists", wire.Post, "/images/load", string(w.Archive(map[string]string{"mine:1": content})))
		}
		if h.ImageID(unnamed) == "" || h.ImageID(named) == "" {
			t.Error("a load that was refused removed an image")
		}
	})
}

func TestLoadOfAnImageThatTheClusterHasElsewhereLeavesItsCopy(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		id := w.Hosts[1].Twin.AddLayered("app:1", []byte("app"))
		w.Hosts[1].Twin.AddLayered("mine:1", []byte("another"))
		w.Settle()
		h := w.Hosts[0]
		h.Want(http.StatusConflict, "image mine:1 already exists", wire.Post, "/images/load", string(w.Archive(map[string]string{"mine:1": "app"})))
		if h.ImageID(id) == "" {
			t.Error("an image that has a name in the cluster was removed")
		}
	})
}

// Engines answer 200 and report the error in the stream.
func TestLoadOfWhatIsNoArchiveIsRefused(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		for _, body := range []string{"no archive", strings.Repeat("x", 1<<20)} {
			got := h.Ask(wire.Post, "/images/load", body)
			if got.Status != http.StatusOK || !strings.Contains(got.Body, `"errorDetail":{"message":`) || !strings.Contains(got.Body, "archive") && !strings.Contains(got.Body, "tar") {
				t.Errorf("got %+v", got)
			}
		}
		apitest.WantList(t, "names", h.Tags(), "busybox:latest")
	})
}

func TestLoadAgainChangesNothing(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		archive := w.Archive(map[string]string{"mine:1": "one"})
		w.Hosts[0].Load(archive)
		before := w.LedgerImage("mine:1")
		if text := w.Hosts[1].Load(archive); !strings.Contains(text, "Loaded image: mine:1") {
			t.Errorf("got %s", text)
		}
		if after := w.LedgerImage("mine:1"); after == nil || after.ID != before.ID || after.Created != before.Created {
			t.Errorf("the ledger has %+v", after)
		}
		apitest.WantList(t, "hosts that have it", w.HostsWithImage("mine:1"), "n1", "n2")
	})
}

func TestImportIsNamedInTheWholeCluster(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		var files bytes.Buffer
		tar.NewWriter(&files).Close()
		source := image.ImportSource{Source: &files, SourceName: "-"}
		text := w.Drain(h.CLI(apitest.DockerCLI).ImageImport(w.Context(), source, "mine", image.ImportOptions{Tag: "1"}))
		i := w.LedgerImage("mine:1")
		if i == nil || !strings.Contains(text, `{"status":"`+i.ID+`"}`) {
			t.Errorf("got %s, the ledger has %+v", text, i)
		}
		files.Reset()
		tw := tar.NewWriter(&files)
		tw.WriteHeader(&tar.Header{Name: "newer"})
		tw.Close()
		text = w.Drain(w.Hosts[1].CLI(apitest.DockerCLI).ImageImport(w.Context(), image.ImportSource{Source: &files, SourceName: "-"}, "mine", image.ImportOptions{Tag: "1"}))
		if newer := w.LedgerImage("mine:1"); newer.ID == i.ID || !strings.Contains(text, newer.ID) {
			t.Errorf("got %s, the ledger has %+v", text, newer)
		}
		w.Caller = &fleet.Caller{Name: "bob", Role: ledger.Member}
		w.Hosts[1].Want(http.StatusConflict, "image mine:1 already exists on host n2, as", wire.Post, "/images/create?fromSrc=-&repo=mine&tag=1", "another tar")
		w.Hosts[1].Want(http.StatusBadRequest, "invalid", wire.Post, "/images/create?fromSrc=-&repo=Mine", "another tar")
	})
}
