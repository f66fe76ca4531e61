package api_test

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/machine/image"
)

// ownIDs are the cluster's IDs of images, by the engine's.
type ownIDs struct {
	*testing.T
	known map[string]string
}

func (ownIDs) OwnIDs() bool { return true }

func (i ownIDs) ConfigID(_ context.Context, own string) (string, error) {
	if i.known[own] == "" {
		i.Errorf("the engine is asked what %s is", own)
	}
	return i.known[own], nil
}

func (i ownIDs) EngineID(_ context.Context, id string) (string, error) {
	for own, known := range i.known {
		if known == id {
			return own, nil
		}
	}
	return "", image.ErrNotFound
}

// An engine with containerd's image store has IDs of its own.
func TestEnginesOwnIDsOfImagesStayOnTheirHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		id := w.Hosts[0].ImageID("busybox")
		other := "sha256:" + strings.Repeat("c", 64) // the cluster's ID of n2's image
		l := w.Hosts[1].API.Local
		l.Cfg.ImageIDs = ownIDs{t, map[string]string{id: other}}
		w.Hosts[1].Want(http.StatusOK, other, wire.Get, "/images/"+other+"/json", "")
		got := l.ToEngineIDs(w.Context(), &url.URL{}, "/images/"+other+"/json")
		if got != "/images/"+id+"/json" || l.ToEngineIDs(w.Context(), &url.URL{}, "/images/busybox/json") != "/images/busybox/json" {
			t.Errorf("%s becomes %s", other, got)
		}
		u := &url.URL{RawQuery: url.Values{"names": {other, "busybox"}}.Encode()}
		l.ToEngineIDs(w.Context(), u, "/images/get")
		apitest.WantList(t, "names to save", u.Query()["names"], id, "busybox")
		for _, begin := range []string{"cccccccccccc", "sha256:cccc"} { // as for an image that was built without a name
			w.Hosts[1].Want(http.StatusOK, other, wire.Get, "/images/"+begin+"/json", "")
		}
		u = &url.URL{RawQuery: url.Values{"filters": {`{"ancestor":["` + other + `","x"]}`}}.Encode()}
		l.ToEngineIDs(w.Context(), u, wire.PathContainers)
		if f, err := wire.ParseFilters(u.Query().Get("filters")); err != nil || !slices.Equal(f["ancestor"], []string{id, "x"}) {
			t.Errorf("the engine is asked for containers of %v (%v)", f["ancestor"], err)
		}
		if got := l.OwnImages(w.Context(), `{"image":["`+other+`","x"],"type":["image"]}`, "image"); !strings.Contains(got, id) || strings.Contains(got, other) {
			t.Errorf("the engine is asked for events of %s", got)
		}
		for _, c := range []struct{ path, told, want string }{
			{"/images/json", `[{"Id":"#","ParentId":"#","Labels":{"Id":"#"}},{"Id":"x"}]`, `[{"Id":"@","ParentId":"@","Labels":{"Id":"#"}},{"Id":"x"}]`},
			{"/images/a/b/json", ` {"Id":"#","Descriptor":{"digest":"#"}}`, ` {"Id":"@","Descriptor":{"digest":"#"}}`},
			{"/images/a/history", `[{"Id":"#"},{"Id":"<missing>"}]`, `[{"Id":"@"},{"Id":"<missing>"}]`},
			{"/containers/json", `[{"Id":"1","Image":"a","ImageID":"#"},{"Image":"#"}]`, `[{"Id":"1","Image":"a","ImageID":"@"},{"Image":"@"}]`},
			{"/containers/a/json", `{"Image":"#","Config":{"Hostname":"Image","Image":"#","Env":["#"]}}`, `{"Image":"@","Config":{"Hostname":"Image","Image":"@","Env":["#"]}}`},
			{"/system/df", `{"Images":[{"Id":"#"}],"Containers":[{"ImageID":"#"}],"Volumes":null}`, `{"Images":[{"Id":"@"}],"Containers":[{"ImageID":"@"}],"Volumes":null}`},
			{"/images/json", `no JSON, "#"`, `no JSON, "#"`},
			{"/networks/a", `{"Id":"#"}`, `{"Id":"#"}`},
		} {
			told := []byte(strings.ReplaceAll(c.told, "#", id))
			l.ToClusterIDs(w.Context(), told, local.ImageIDFields(wire.Get, c.path))
			if want := strings.NewReplacer("#", id, "@", other).Replace(c.want); string(told) != want {
				t.Errorf("%s answers\n%s\nwant\n%s", c.path, told, want)
			}
		}
	})
}

func TestListSpeaksOfImagesByTheClustersIDs(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		id := w.Hosts[0].ImageID("busybox")
		own := "sha256:" + strings.Repeat("e", 64) // the own ID of n2's engine
		local := w.Hosts[1].API.Local
		local.Cfg.ImageIDs = ownIDs{t, map[string]string{own: id}}
		local.Proxy = wire.Forward(apitest.OnePath{Path: "/images/json", Body: `[{"Id":"` + own + `","RepoTags":["busybox:latest"],"Created":1}]`, Rest: local.Proxy.Transport}, "the Docker Engine", w.Hosts[1].API.Log, new(wire.Buffers))
		apitest.WantList(t, "rows", apitest.FormatImages(w.Hosts[0].Images("")), "busybox:latest on n1,n2")
	})
}
