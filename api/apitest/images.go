package apitest

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// imageRow is a row in the list of images, as far as tests look at it.
type imageRow struct {
	ID       string
	RepoTags []string
	Created  int64
	Size     int64
	Ddocker  protocol.ImageExtra
}

// Images returns the list of images that pass the filters.
func (h *Host) Images(filters string) []imageRow {
	h.w.Helper()
	return Read[[]imageRow](h.w, h.Want(http.StatusOK, "", wire.Get, "/v1.41/images/json?filters="+url.QueryEscape(filters), ""))
}

// FormatImages returns each row as "names on hosts", sorted.
func FormatImages(rows []imageRow) []string {
	words := []string{}
	for _, r := range rows {
		word := strings.Join(r.RepoTags, " ") + " on " + strings.Join(r.Ddocker.Hosts, ",")
		if len(r.Ddocker.Away) > 0 {
			word += " away " + strings.Join(r.Ddocker.Away, ",")
		}
		words = append(words, word)
	}
	slices.Sort(words)
	return words
}

// LedgerImage returns the image that the newest ledger has under the name, or nil.
func (w *World) LedgerImage(name string) *ledger.Image {
	return ledger.See(w.Log.Replica(), func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
}

// ImageNamed returns the image that the first host's ledger has under the name, or an empty one.
func (w *World) ImageNamed(name string) (i ledger.Image) {
	w.Hosts[0].Replica.View(func(l *ledger.Ledger) {
		if found := l.Image(name); found != nil {
			i = *found
		}
	})
	return i
}

// RemoveName takes a name from its image in the ledger, and changes nothing else.
func (w *World) RemoveName(name string) {
	w.Helper()
	id := w.LedgerImage(name).ID
	if _, _, err := w.Hosts[0].Replica.Propose(w.Context(), ledger.Command{Unname: &ledger.Unname{Name: name, ID: id}}); err != nil {
		w.Fatal(err)
	}
}

// Tags returns the names of the images on the host's engine, sorted.
func (h *Host) Tags() []string {
	h.w.Helper()
	list, err := h.Docker.Images(h.w.Context())
	if err != nil {
		h.w.Fatal(err)
	}
	tags := []string{}
	for _, i := range list {
		tags = append(tags, i.Refs...)
	}
	slices.Sort(tags)
	return tags
}

// ImageID returns the engine's ID of an image, or "".
func (h *Host) ImageID(ref string) string {
	id, _, _, err := h.Docker.ImageLayers(h.w.Context(), ref)
	if err != nil {
		return ""
	}
	return id
}

// HostsWithImage returns the names of the hosts whose engines have the image.
func (w *World) HostsWithImage(ref string) []string {
	names := []string{}
	for _, h := range w.Hosts {
		if h.ImageID(ref) != "" {
			names = append(names, strings.TrimPrefix(h.ID, "id-"))
		}
	}
	return names
}

// ShareImage shares a name with all users.
func (w *World) ShareImage(name string) {
	w.Helper()
	w.Settle()
	w.Propose(ledger.Command{ShareImage: &ledger.ShareImage{Names: []string{name}, ID: w.LedgerImage(name).ID, Shared: true}})
	w.Settle()
}

// Pull pulls an image through the host's API and returns the messages.
func (h *Host) Pull(name, auth string) string {
	h.w.Helper()
	return h.w.Drain(h.CLI(DockerCLI).ImagePull(h.w.Context(), name, image.PullOptions{RegistryAuth: auth}))
}

// Load loads an archive through the host's API and returns the messages.
func (h *Host) Load(archive []byte) string {
	h.w.Helper()
	answer, err := h.CLI(DockerCLI).ImageLoad(h.w.Context(), bytes.NewReader(archive))
	return h.w.Drain(answer.Body, err)
}

// Archive returns what docker save writes for images with these names and contents, on a machine
// that does not belong to the cluster.
func (w *World) Archive(contents map[string]string) []byte {
	w.Helper()
	twin := enginetest.New(enginetest.Config{Name: "elsewhere"})
	for name, content := range contents {
		twin.AddLayered(name, []byte(content))
	}
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	pipe := enginetest.Listen()
	running.Go(func() { twin.Serve(ctx, pipe) })
	way := &http.Transport{DialContext: dialer(pipe)}
	defer way.CloseIdleConnections()
	docker, err := client.NewClientWithOpts(client.WithHost("tcp://elsewhere:1"), client.WithHTTPClient(&http.Client{Transport: way}), client.WithVersion("1.41"))
	if err != nil {
		w.Fatal(err)
	}
	r, err := docker.ImageSave(ctx, slices.Sorted(maps.Keys(contents)))
	if err != nil {
		w.Fatal(err)
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	if err != nil {
		w.Fatal(err)
	}
	return data
}

// Build builds an image through the host's API, and returns the status and the messages.
func (h *Host) Build(query, dockerfile string) string {
	h.w.Helper()
	req := httptest.NewRequestWithContext(h.w.Context(), wire.Post, "http://ddocker/v1.41/build?"+query, strings.NewReader(BuildContext(dockerfile)))
	req.RequestURI = ""
	req.Header.Set("Content-Type", "application/x-tar")
	resp, err := h.Client.RoundTrip(req)
	if err != nil {
		h.w.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		h.w.Fatal(err)
	}
	return fmt.Sprint(resp.StatusCode, " ", string(text))
}

// BuildContext returns what docker sends for a directory that has only this Dockerfile.
func BuildContext(dockerfile string) string {
	var b bytes.Buffer
	out := tar.NewWriter(&b)
	out.WriteHeader(&tar.Header{Name: "Dockerfile", Mode: 0o644, Size: int64(len(dockerfile))})
	io.WriteString(out, dockerfile)
	out.Close()
	return b.String()
}
