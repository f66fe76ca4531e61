package datasets_test

import (
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

const (
	pathRows  = "/ddocker/datasets/rows"
	pathDraft = pathRows + "/draft?bytes=4000000&files=10"
	fileSize  = 400_000 // the store looks at the free space every 2 MiB
)

func must(w *apitest.World, err error) {
	if w.Helper(); err != nil {
		w.Fatal(err)
	}
}

func writeFiles(w *apitest.World) string {
	dir, content, random := w.TempDir(), make([]byte, fileSize), rand.NewChaCha8([32]byte{})
	for _, name := range "abcdefghij" {
		random.Read(content)
		must(w, os.WriteFile(filepath.Join(dir, string(name)), content, 0o644))
	}
	return dir
}

// prepare returns the host that is chosen for a directory, and what a client would send to that host.
func prepare(w *apitest.World, asked *apitest.Host, dir string) (host, stream string) {
	w.Helper()
	known := asked.Want(http.StatusOK, "", wire.Get, pathDraft, "")
	source, err := filestream.Scan(w.Context(), dir, filestream.Options{})
	must(w, err)
	var out strings.Builder
	must(w, filestream.Send(w.Context(), &out, source, strings.NewReader(known.Body), nil))
	return known.Header.Get(protocol.HeaderDraftHost), out.String()
}

// upload returns the last event of an upload whose body is what send writes.
func upload(w *apitest.World, asked *apitest.Host, host string, send func(io.WriteCloser)) protocol.DatasetEvent {
	w.Helper()
	in, out := io.Pipe()
	defer in.Close()
	go send(out)
	request, err := http.NewRequestWithContext(w.Context(), wire.Put, "http://ddocker"+pathDraft+"&host="+host, in)
	must(w, err)
	answer, err := asked.Client.RoundTrip(request)
	must(w, err)
	defer answer.Body.Close()
	last, err := protocol.ReadDatasetEvents(answer.Body, func(protocol.DatasetEvent) {})
	must(w, err)
	return last
}

func TestAStalledUploadEndsAndResumesThroughAnyHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		dir := writeFiles(w)
		host, whole := prepare(w, w.Hosts[1], dir)
		last := upload(w, w.Hosts[1], host, func(out io.WriteCloser) { io.WriteString(out, whole[:8*fileSize]) })
		w.WantWords(last.Error, "silent for a minute", "same command")
		w.Hosts[0].Want(http.StatusOK, "[]", wire.Get, protocol.PathDatasets, "")

		host, rest := prepare(w, w.Hosts[0], dir)
		if host != "n2" || len(rest) > 4*fileSize {
			t.Errorf("the second try sends %d bytes to %s", len(rest), host)
		}
		last = upload(w, w.Hosts[0], host, func(out io.WriteCloser) {
			defer out.Close()
			for piece := range slices.Chunk([]byte(rest), len(rest)/2+1) {
				time.Sleep(protocol.DatasetSilence * 2 / 3)
				out.Write(piece)
			}
		})
		if last.Created == nil || last.Created.Bytes != 10*fileSize {
			t.Fatalf("a slow upload ended with %+v", last)
		}
		w.Settle()
		if !slices.ContainsFunc(w.Hosts[0].AuditEntries(""), func(e protocol.AuditEntry) bool { return e.Made == "rows@1" }) {
			t.Error("the audit log lacks the new version")
		}
		w.Add("n3")
		if host, changes := prepare(w, w.Hosts[2], dir); host == "n3" || len(changes) > fileSize/10 {
			t.Errorf("an unchanged version sends %d bytes to %s", len(changes), host)
		}
	})
}

func TestAnUploadGoesOnlyToAHostWithRoom(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Disks.SetFull(true)
		host, stream := prepare(w, w.Hosts[0], writeFiles(w))
		if host != "n2" {
			t.Errorf("chose %s", host)
		}
		w.Hosts[0].Want(http.StatusInsufficientStorage, "n2 has too little", wire.Get, pathDraft+"&too-small=n2", "")
		w.Hosts[1].Disks.SetFull(true)
		last := upload(w, w.Hosts[0], host, func(out io.WriteCloser) { io.WriteString(out, stream) })
		w.WantWords(last.Error, "n2", "disk")
		w.Hosts[0].Want(http.StatusInsufficientStorage, "no host can store dataset rows", wire.Get, pathDraft, "")
	})
}

func TestOtherUsersReadADatasetButDoNotChangeIt(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		first := w.Hosts[1].AddDataset("rows", "carol", map[string]string{"a": "first"})
		w.Hosts[1].AddDataset("rows", "carol", map[string]string{"a": "second"})
		w.ShareDataset("rows", "carol")
		const pathHers = "/ddocker/datasets/carol/rows"
		w.As("bob", ledger.Member)
		h.Want(http.StatusOK, "second", wire.Get, pathHers+"/archive", "")
		h.Want(http.StatusOK, "first", wire.Get, pathHers+"@1/archive?path=a", "")
		h.Want(http.StatusNotFound, "rows@2 has no file b", wire.Get, pathHers+"/archive?path=b", "")
		h.Want(http.StatusBadRequest, "only its owner", wire.Get, pathHers+"/draft", "")
		h.Want(http.StatusForbidden, "belongs to carol", wire.Del, pathHers, "")
		w.Propose(ledger.Command{ID: "hide", ShareDataset: &ledger.ShareDataset{Owner: "carol", Name: "rows", Private: true}})
		h.AddDataset("restored", "", map[string]string{"a": "private"})
		h.Want(http.StatusOK, "[]\n", wire.Get, protocol.PathDatasets, "")

		w.As("carol", ledger.Member)
		h.Want(http.StatusOK, `["rows@1"]`, wire.Del, pathRows+"?id="+first.ID, "")
		w.Settle() // n1 gets its copy
		w.Hosts[1].FailAndSettle()
		h.Want(http.StatusOK, `"down":["n2"]`, wire.Get, protocol.PathDatasets, "")
		h.Want(http.StatusOK, "second", wire.Get, pathRows+"/archive", "")
	})
}

func TestFilesComeWithTheNumberOfARemovedLaterVersion(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.AddDataset("rows", "carol", map[string]string{"a": "first"})
		h.AddDataset("rows", "carol", map[string]string{"b": "second"})
		w.As("carol", ledger.Member)
		findRemoved := func() string {
			return h.Want(http.StatusOK, "first", wire.Get, pathRows+"@1/archive", "").Header.Get(protocol.HeaderDatasetRemoved)
		}

		before := findRemoved()
		h.Want(http.StatusOK, `["rows@2"]`, wire.Del, pathRows+"@2", "")
		if after := findRemoved(); before != "" || after != "2" {
			t.Errorf("the header is %q before the removal, and %q after it", before, after)
		}
	})
}

func TestAVolumeOnAFullHostBecomesADatasetElsewhere(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, home := w.Hosts[0], w.Hosts[1]
		must(w, os.WriteFile(filepath.Join(makeVolume(w), "a"), []byte("content"), 0o600))
		home.Disks.SetFull(true)
		h.Want(http.StatusOK, `"hosts":["n1"]`, wire.Post, "/ddocker/volumes/work/dataset?name=rows", "")
		h.Want(http.StatusOK, "content", wire.Get, pathRows+"/archive?path=a", "")
		h.Want(http.StatusNotFound, "writer has no file /none", wire.Post, "/ddocker/containers/writer/dataset?name=rows&path=/none", "")
		home.FailAndSettle()
		h.Want(http.StatusServiceUnavailable, "n2", wire.Post, "/ddocker/volumes/work/dataset?name=rows", "")
	})
}

// makeVolume returns the directory of the volume "work" on n2.
func makeVolume(w *apitest.World) string {
	w.Hosts[0].Create("writer", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"Binds":["work:/data"]}}`)
	volume, err := w.Hosts[1].Disks.Volume(w.Context(), "work")
	must(w, err)
	return volume.Dir
}

func TestCredentialsAreLeftOutAndNamedUnlessTheyAreAskedFor(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, dir := w.Hosts[0], makeVolume(w)
		must(w, os.WriteFile(filepath.Join(dir, "a"), []byte("content"), 0o600))
		must(w, os.WriteFile(filepath.Join(dir, ".env"), []byte("marker"), 0o600))
		must(w, os.Link(filepath.Join(dir, ".env"), filepath.Join(dir, "copy")))
		w.Hosts[1].DockerCopy("writer", "/out", "b")
		w.Hosts[1].DockerCopy("writer", "/out", ".netrc")
		w.Hosts[1].Disks.SetFull(true) // so that another host stores the files

		h.Want(http.StatusOK, `"paths":[".netrc"]`, wire.Post, "/ddocker/containers/writer/dataset?name=out&path=/out", "")
		h.Want(http.StatusOK, `"paths":[".env","copy"]`, wire.Post, "/ddocker/volumes/work/dataset?name=rows", "")
		if strings.Contains(h.Want(http.StatusOK, "content", wire.Get, pathRows+"/archive", "").Body, "marker") {
			t.Error("the dataset has the credentials")
		}

		h.Want(http.StatusOK, `"files":3`, wire.Post, "/ddocker/volumes/work/dataset?name=rows&keep-credentials=1", "")
	})
}

func TestMeasuringEndsWhenNoHostHasRoom(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		sparse := filepath.Join(makeVolume(w), "sparse")
		must(w, os.WriteFile(sparse, nil, 0o600))
		must(w, os.Truncate(sparse, 2<<40))
		for _, h := range w.Hosts {
			h.Disks.SetFull(true)
		}
		w.Hosts[0].Want(http.StatusOK, "no host can store dataset rows", wire.Post, "/ddocker/volumes/work/dataset?name=rows", "")
	})
}

func TestAnUploadLosesCredentialsUnlessItAsksToKeepThem(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, dir := w.Hosts[0], w.TempDir()
		must(w, os.Mkdir(filepath.Join(dir, ".ssh"), 0o700))
		for name, content := range map[string]string{"a": "content", ".env": "marker", ".ssh/id": "marker of a key"} {
			must(w, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		}
		source, err := filestream.Scan(w.Context(), dir, filestream.Options{KeepsCredentials: true})
		must(w, err)
		defer source.Close()

		send := func(query, answer string) (archive string) {
			w.Helper()
			known := h.Want(http.StatusOK, "", wire.Get, pathDraft+query, "")
			var stream strings.Builder
			must(w, filestream.Send(w.Context(), &stream, source, strings.NewReader(known.Body), nil))
			h.Want(http.StatusOK, answer, wire.Put, pathDraft+query+"&host="+known.Header.Get(protocol.HeaderDraftHost), stream.String())
			return h.Want(http.StatusOK, "content", wire.Get, pathRows+"/archive", "").Body
		}
		if !strings.Contains(send("&keep-credentials=1", `"files":3`), "marker") {
			t.Error("the version lacks the credentials that were asked for")
		}
		if strings.Contains(send("", `"paths":[".env",".ssh"]`), "marker") {
			t.Error("the next version has the credentials")
		}
	})
}

func TestWhatADatasetCannotHaveIsLeftOutAndNamed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		dir := makeVolume(w)
		must(w, os.WriteFile(filepath.Join(dir, "a"), []byte("content"), 0o600))
		must(w, os.Symlink("../../elsewhere", filepath.Join(dir, "away")))
		w.Hosts[0].Want(http.StatusOK, `"paths":["away"]`, wire.Post, "/ddocker/volumes/work/dataset?name=rows", "")
	})
}

func TestAVersionWithoutALinkToDataIsReadOnlyByItsNumber(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		const create, list = "/ddocker/volumes/work/dataset?name=rows", "/ddocker/datasets/rows/files"
		h, dir := w.Hosts[0], makeVolume(w)
		must(w, os.WriteFile(filepath.Join(dir, "a"), []byte("content"), 0o600))
		must(w, os.Symlink("/dev/null", filepath.Join(dir, "quiet")))
		h.Want(http.StatusOK, `"created"`, wire.Post, create, "")
		h.Want(http.StatusOK, `"path":"a"`, wire.Get, list, "")

		must(w, os.Symlink("../../elsewhere", filepath.Join(dir, "away")))
		h.Want(http.StatusOK, `"partial":true`, wire.Post, create, "")
		h.Want(http.StatusOK, `"partial":true`, wire.Get, "/ddocker/datasets", "")
		h.Want(http.StatusConflict, "The last whole version is rows@1", wire.Get, list, "")
		h.Want(http.StatusConflict, "rows@2 is partial", wire.Post, "/containers/create", `{"Image":"busybox","Labels":{"ddocker.data":"rows:/d"}}`)
		h.Want(http.StatusOK, `"path":"a"`, wire.Get, "/ddocker/datasets/rows@2/files", "")
		h.Create("reader", `{"Image":"busybox","Labels":{"ddocker.data":"rows@2:/d"}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/reader/start", "")
	})
}
