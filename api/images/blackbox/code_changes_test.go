package blackbox

import (
	"archive/tar"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// packFile returns a layer with one file.
func packFile(w *apitest.World, content string) string {
	var layer strings.Builder
	out := tar.NewWriter(&layer)
	err := out.WriteHeader(&tar.Header{Name: "workspace/config", Mode: 0o666, Size: int64(len(content))})
	if _, failed := fmt.Fprint(out, content); err != nil || failed != nil || out.Close() != nil {
		w.Fatal(err, failed)
	}
	return layer.String()
}

// changesPath returns the path for changes that give the files of the whole layer of the same bytes.
func changesPath(base, whole, changes string) string {
	return fmt.Sprintf("%s&whole=%s&files=%s", codePath(base, changes), digest.FromString(whole), digest.FromString(changes))
}

// withChanges plays with bob's code, in which he has edited a token away.
func withChanges(t *testing.T, play func(w *apitest.World, h *apitest.Host, name string)) {
	withBase(t, func(w *apitest.World) {
		h, whole, changes := w.Hosts[0], packFile(w, "hunter2"), packFile(w, "redacted")
		h.Want(http.StatusPreconditionFailed, "send the whole directory", wire.Post, changesPath("base:1", whole, changes), changes)
		addCode(w, h, "base:1", whole)
		w.Settle()

		made := h.Want(http.StatusCreated, "", wire.Post, changesPath("base:1", whole, changes), changes)
		w.Settle()
		play(w, h, apitest.Read[struct{ Name string }](w, made).Name)
	})
}

func TestChangesHaveTheNameOfTheirFilesAndNeedTheCallersOwnLayer(t *testing.T) {
	withChanges(t, func(w *apitest.World, h *apitest.Host, name string) {
		whole, changes := packFile(w, "hunter2"), packFile(w, "redacted")
		if i := w.LedgerImage(name); !i.HasChanges || findCode(w, h, "base:1", changes) != name {
			t.Errorf("the image is %+v", i)
		}

		// The same files in one layer do not take the name from containers that need it.
		id := w.LedgerImage(name).ID
		if other := addCode(w, h, "base:1", changes); other == name || w.LedgerImage(name).ID != id {
			t.Errorf("the whole layer is %s", other)
		}

		h.Want(http.StatusBadRequest, "need both", wire.Post, codePath("base:1", changes)+"&whole="+digest.FromString(whole).String(), changes)
		w.As("carol", ledger.Member)
		h.Want(http.StatusPreconditionFailed, "", wire.Post, changesPath("base:1", whole, changes), changes)
	})
}

func TestWhatWasEditedAwayDoesNotLeaveTheCluster(t *testing.T) {
	withChanges(t, func(w *apitest.World, h *apitest.Host, name string) {
		h.Create("job", fmt.Sprintf(`{"Image":%q}`, name))
		h.Want(http.StatusCreated, "", wire.Post, "/commit?container=job&repo=bob/committed", "")
		h.Want(http.StatusCreated, "", wire.Post, "/images/"+name+"/tag?repo=bob/tagged", "")
		w.Settle()

		for _, path := range []string{name + "/get", w.LedgerImage(name).ID + "/get", "get?names=base:1&names=" + name, "bob/committed/get", "bob/tagged/get"} {
			if saved := h.Want(http.StatusOK, "redacted", wire.Get, "/images/"+path, ""); strings.Contains(saved.Body, "hunter2") {
				t.Errorf("%s has the token", path)
			}
		}
		h.Want(http.StatusForbidden, "ddocker tag", wire.Post, "/build", apitest.BuildContext("FROM "+name))
	})
}
