package datasets_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

const pathChown = protocol.PathChown + "?kind=dataset&"

// lab drives datasets through its first host.
type lab struct {
	*apitest.World
	h *apitest.Host
}

func inLab(t *testing.T, play func(lab)) {
	apitest.InWorld(t, 2, func(w *apitest.World) { play(lab{w, w.Hosts[0]}) })
}

func (l lab) as(user string) *apitest.Host {
	l.As(user, ledger.See(l.h.Replica, func(now *ledger.Ledger) ledger.Role { return now.RoleOf(user) }))
	return l.h
}

func (l lab) add(name, owner, content string) {
	l.h.AddDataset(name, owner, map[string]string{"a": content})
}

// reads returns the owner that the answer names.
func (l lab) reads(user, ref, content string) string {
	l.Helper()
	path := protocol.FillPath(protocol.PathDatasetArchive, url.PathEscape(ref))
	return l.as(user).Want(http.StatusOK, content, wire.Get, path, "").Header.Get(protocol.HeaderDatasetOwner)
}

func (l lab) misses(user, ref string) {
	l.Helper()
	l.as(user).Want(http.StatusNotFound, "No such dataset", wire.Get, protocol.FillPath(protocol.PathDatasetArchive, ref), "")
	l.h.Want(http.StatusBadRequest, "No such dataset", wire.Post, "/containers/create", mounting(ref))
}

func mounting(ref string) string {
	return string(wire.Raw(map[string]any{"Image": "busybox", "Labels": map[string]string{protocol.LabelData: ref + ":/data"}}))
}

func TestANameMeansYourDatasetOrElseTheFirst(t *testing.T) {
	inLab(t, func(l lab) {
		const odd = `LAB\zoë o'b#%@x.org`
		l.add("rows", odd, "first")
		l.WantWords(l.reads("bob", "rows", "first"), odd)
		l.h.Want(http.StatusCreated, "dataset rows belongs to LAB", wire.Post, "/containers/create?name=nb", mounting("rows"))

		l.add("rows", "bob", "second")
		l.add("rows", odd, "third")
		if owner := l.reads("bob", "rows", "second") + l.reads("bob", odd+"/rows", "third"); owner != "" {
			t.Errorf("an answer needlessly names %s", owner)
		}
		l.reads("bob", "rows@1", "first")
		l.misses("bob", "bob/rows@1")
		l.h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb", "")

		l.as(odd).Want(http.StatusOK, "", wire.Del, pathRows+"@1", "")
		l.reads("eve", "rows", "third")
		l.as(odd).Want(http.StatusOK, "", wire.Post, pathRows+"/sharing?private=1", "")
		l.reads("eve", "rows", "second")

		l.as("bob").Want(http.StatusOK, `["rows@2"]`, wire.Del, pathRows, "")
		l.as(odd).Want(http.StatusOK, `["rows@3"]`, wire.Del, pathRows, "")
		l.add("rows", "eve", "fourth")
		l.misses("eve", "rows@1")
		l.reads("eve", "rows@4", "fourth")
	})
}

func TestAnAdministratorDoesNotChangeANamesakeByMistake(t *testing.T) {
	inLab(t, func(l lab) {
		for _, owner := range []string{"ann", "root", "bob", "eve"} {
			l.add("rows", owner, "of "+owner)
		}
		h := l.as("root")
		h.Want(http.StatusConflict, "OWNER/rows@1", wire.Del, pathRows+"@1", "")
		h.Want(http.StatusOK, `["rows@2"]`, wire.Del, pathRows, "")
		h.Want(http.StatusConflict, "OWNER/rows", wire.Del, pathRows, "")
		h.Want(http.StatusConflict, "OWNER/rows", wire.Post, pathRows+"/sharing", "")
		h.Want(http.StatusConflict, "OWNER/rows", wire.Post, pathChown+"to=bob&names=rows", "")

		h.Want(http.StatusOK, `"Ref":"eve/rows"`, wire.Get, protocol.FillPath(protocol.PathUserThings, "eve"), "")
		h.Want(http.StatusOK, `["rows@4"]`, wire.Del, pathRows+"?expect-owner=eve", "")
		h.Want(http.StatusConflict, "", wire.Del, pathRows+"?expect-owner=eve", "")

		h.Want(http.StatusConflict, "--rename", wire.Post, pathChown+"to=ann&names=bob/rows", "")
		h.Want(http.StatusOK, `"Called":"rows--2"`, wire.Post, pathChown+"to=ann&from=bob&names=rows&rename=1", "")
		l.reads("ann", "rows", "of ann")
		l.reads("ann", "rows--2@3", "of bob")
		l.add("rows", "bob", "again")
		l.reads("ann", "rows@5", "again")
	})
}

func TestAnUploadLearnsNothingFromAnotherUsersDataset(t *testing.T) {
	inLab(t, func(l lab) {
		dir := writeFiles(l.World)
		sendAll := func(user string) {
			host, stream := prepare(l.World, l.as(user), dir)
			last := upload(l.World, l.h, host, func(out io.WriteCloser) {
				_, _ = io.WriteString(out, stream) // it writes to memory
				out.Close()
			})
			if last.Created == nil || len(stream) < 10*fileSize {
				t.Fatalf("%s sent %d bytes: %+v", user, len(stream), last)
			}
		}
		sendAll("ann")
		sendAll("bob")
		l.as("root").Want(http.StatusOK, "", wire.Post, pathChown+"to=root&from=ann", "")
		sendAll("ann")

		if _, changes := prepare(l.World, l.as("root"), dir); len(changes) > fileSize/10 {
			t.Errorf("the new owner sends %d bytes of an unchanged version", len(changes))
		}
	})
}

func TestAPrivateDatasetIsHiddenUntilItIsShared(t *testing.T) {
	inLab(t, func(l lab) {
		l.add("scans", "ann", "first")
		const sharing = "/ddocker/datasets/scans/sharing"
		l.as("bob").Create("nb", `{"Image":"busybox","Labels":{"ddocker.node":"n1","`+protocol.LabelData+`":"scans:/data"}}`)
		l.h.Want(http.StatusForbidden, "belongs to ann", wire.Post, sharing, "")
		l.as("ann").Want(http.StatusBadRequest, "without a version", wire.Post, "/ddocker/datasets/scans@1/sharing", "")
		l.h.Want(http.StatusOK, "1 container of bob on n1: nb", wire.Post, sharing+"?private=1", "")
		l.add("scans", "ann", "second")

		for _, ref := range []string{"scans", "scans@1", "ann/scans@2"} {
			l.misses("bob", ref)
		}
		for _, path := range []string{protocol.PathDatasets, "/system/df?" + protocol.QueryOwners + "=1&" + protocol.QueryItems + "=1"} {
			l.as("root").Want(http.StatusOK, `"scans"`, wire.Get, path, "")
			if body := l.as("bob").Want(http.StatusOK, "", wire.Get, path, "").Body; strings.Contains(body, `"scans"`) {
				t.Errorf("bob sees %s", body)
			}
		}

		l.SetVisibility("own")
		l.as("ann").Want(http.StatusOK, `"readers":"all"`, wire.Post, sharing, "")
		l.reads("bob", "scans", "second")
	})
}

func TestReadersSurviveAChown(t *testing.T) {
	inLab(t, func(l lab) {
		l.SetVisibility("own")
		l.add("common", "root", "for all")
		l.add("rows", "ann", "hers")
		l.add("gone", "root", "old")
		l.as("root").Want(http.StatusOK, "", wire.Del, "/ddocker/datasets/gone", "")
		l.reads("bob", "common", "for all")

		l.as("root").Want(http.StatusOK, "", wire.Post, pathChown+"to=ann&names=common", "")
		l.h.Want(http.StatusOK, "", wire.Post, pathChown+"to=root&names=rows", "")
		l.add("rows", "root", "more")
		l.add("gone", "root", "new")
		l.reads("bob", "common", "for all")
		l.reads("bob", "gone@2", "new")
		l.misses("bob", "rows")
	})
}

func TestAnAdministratorDoesNotShareAUsersFiles(t *testing.T) {
	inLab(t, func(l lab) {
		l.SetVisibility("own")
		l.add("common", "root", "for all")
		l.as("ann").Create("nb", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"Binds":["home:/home"]}}`)
		l.Hosts[1].DockerCopy("nb", "/out", "a")
		l.Hosts[1].Disks.SetFull(true) // another host must learn whose the files are

		const create = "/ddocker/containers/nb/dataset?path=/out&name="
		l.as("root").Want(http.StatusOK, `"readers":"owner"`, wire.Post, create+"rows", "")
		l.h.Want(http.StatusOK, `"sharing":"private"`, wire.Post, create+"root/secret&private=1", "")
		l.h.Want(http.StatusConflict, "is not private", wire.Post, create+"rows&private=1", "")
		l.h.Want(http.StatusConflict, "files of another user", wire.Post, create+"common", "")
		l.h.Want(http.StatusConflict, "files of another user", wire.Post, "/ddocker/volumes/home/dataset?name=common", "")
		l.misses("bob", "rows")
	})
}
