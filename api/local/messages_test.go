package local

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"ddocker/api/wire"
	"ddocker/machine/image"
)

// oneImage is an engine with one image, for which it has an ID of its own.
type oneImage struct{ own, is string }

func (oneImage) OwnIDs() bool { return true }

func (i oneImage) ConfigID(_ context.Context, own string) (string, error) {
	if own != i.own {
		return "", image.ErrNotFound
	}
	return i.is, nil
}

func (i oneImage) EngineID(_ context.Context, id string) (string, error) {
	if id != i.is {
		return "", image.ErrNotFound
	}
	return i.own, nil
}

// Builds, imports and loads report the IDs by which the cluster knows the images.
func TestMessagesTellTheClustersIDs(t *testing.T) {
	own, is := "sha256:"+strings.Repeat("c", 64), "sha256:"+strings.Repeat("d", 64)
	l := &Local{Cfg: Config{ImageIDs: oneImage{own: own, is: is}}}
	const lines = `{"stream":" ---> eeeeeeeeeeee\n"}
{"aux":{"ID":"OWN"}}
{"stream":"Successfully built SHORT\n"}
{"status":"layer OTHER"}
{"status":"Digest: REGISTRYS"}
{"stream":"OWN"}`
	registrys := own
	say := func(own string) string {
		return strings.NewReplacer("OWN", own, "SHORT", own[7:19], "REGISTRYS", registrys, "OTHER", "sha256:"+strings.Repeat("e", 64)).Replace(lines)
	}
	for _, size := range []int{1, 70, 1 << 10} {
		answer := &wire.Recorder{Headers: http.Header{}}
		told := &idWriter{ResponseWriter: answer, local: l, ctx: t.Context()}
		for text := say(own); text != ""; {
			n := min(size, len(text))
			told.Write([]byte(text[:n]))
			text = text[n:]
		}
		told.end()
		if got := answer.Body.String(); got != say(is) {
			t.Errorf("in pieces of %d bytes:\n%s", size, got)
		}
	}
}

// An event may have an image's ID in several places. Events of containers may have it, too.
func TestEventsTellTheClustersIDs(t *testing.T) {
	own, is := "sha256:"+strings.Repeat("c", 64), "sha256:"+strings.Repeat("d", 64)
	l := &Local{Cfg: Config{ImageIDs: oneImage{own: own, is: is}}}
	for _, line := range []string{
		`{"status":"create","id":"1","from":"OWN","Type":"container","Actor":{"ID":"1","Attributes":{"image":"OWN","name":"web"}}}`,
		`{"status":"start","id":"1","from":"busybox","Type":"container","Actor":{"ID":"1","Attributes":{"image":"busybox"}}}`,
		`{"status":"delete","id":"OWN","Type":"image","Actor":{"ID":"OWN","Attributes":{"name":"OWN"}}}`,
		`{"Type":"image","Action":"tag","Actor":{"ID":"OWN","Attributes":{"name":"app:1"}}}`,
	} {
		want := strings.ReplaceAll(line, "OWN", is)
		if got := l.fromEngineEvent(t.Context(), []byte(strings.ReplaceAll(line, "OWN", own))); string(got) != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}
