package e2e

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/opencontainers/go-digest"

	"ddocker/test/lab"
)

const (
	// registryHost is on every host's loopback, where engines need no TLS.
	registryHost     = "127.0.0.1:28500"
	registryPassword = "sesame"
	ociManifest      = "application/vnd.oci.image.manifest.v1+json"
	ociIndex         = "application/vnd.oci.image.index.v1+json"
)

// registry is a private registry in memory.
type registry struct {
	mu        sync.Mutex
	blobs     map[string][]byte // by digest, manifests included
	manifests map[string]string // digests by repository:tag
	uploads   map[string][]byte // by ID
	// received is not nil during a push. Then the registry admits only to having these blobs, so that the
	// engine must send all.
	received map[string]bool
	withheld string // the digest of a blob that pulls do not get
}

// serveRegistry starts a registry that all hosts reach at registryHost.
func serveRegistry(t *testing.T, l *lab.Lab) *registry {
	r := &registry{blobs: map[string][]byte{}, manifests: map[string]string{}, uploads: map[string][]byte{}}
	server := &http.Server{Handler: r}
	for _, h := range l.Hosts() {
		go server.Serve(h.Listen(t, registryHost))
	}
	t.Cleanup(func() { server.Close() })
	return r
}

// change calls do while no request is served.
func (r *registry) change(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *registry) store(mediaType string, blob []byte) map[string]any {
	id := digest.FromBytes(blob).String()
	r.blobs[id] = blob
	return map[string]any{"mediaType": mediaType, "digest": id, "size": len(blob)}
}

// publish adds an image with a gzip level of its own, so that it shares layers with others but no blobs.
// It returns the digest of the top blob.
func (r *registry) publish(t *testing.T, ref string, level int, indexed bool, layers ...[]byte) (top string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	root, top := r.storeImage(t, ref, runtime.GOARCH, level, layers)
	if indexed {
		root["platform"] = map[string]string{"os": "linux", "architecture": runtime.GOARCH}
		root = r.store(ociIndex, []byte(marshal(t, map[string]any{"schemaVersion": 2, "mediaType": ociIndex, "manifests": []any{root}})))
	}
	r.manifests[ref] = root["digest"].(string)
	return top
}

// publishPlatforms adds an index with an image of these layers for each architecture.
func (r *registry) publishPlatforms(t *testing.T, ref string, layers map[string][][]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var manifests []any
	for arch := range layers {
		one, _ := r.storeImage(t, ref, arch, 1, layers[arch])
		one["platform"] = map[string]string{"os": "linux", "architecture": arch}
		manifests = append(manifests, one)
	}
	root := r.store(ociIndex, []byte(marshal(t, map[string]any{"schemaVersion": 2, "mediaType": ociIndex, "manifests": manifests})))
	r.manifests[ref] = root["digest"].(string)
}

// storeImage returns the descriptor of the new manifest, and the digest of the top blob.
func (r *registry) storeImage(t *testing.T, ref, arch string, level int, layers [][]byte) (manifest map[string]any, top string) {
	var diffIDs []digest.Digest
	var blobs []map[string]any
	for _, layer := range layers {
		var packed bytes.Buffer
		z, err := gzip.NewWriterLevel(&packed, level)
		if err != nil {
			t.Fatal(err)
		}
		z.Write(layer) // to memory
		z.Close()
		top = digest.FromBytes(packed.Bytes()).String()
		diffIDs, blobs = append(diffIDs, digest.FromBytes(layer)), append(blobs, r.store("application/vnd.oci.image.layer.v1.tar+gzip", packed.Bytes()))
	}
	config := r.store("application/vnd.oci.image.config.v1+json", []byte(marshal(t, map[string]any{
		"architecture": arch, "os": "linux", "created": "2024-01-01T00:00:00Z",
		"config": map[string]any{"Labels": map[string]string{"ref": ref}}, "rootfs": map[string]any{"type": "layers", "diff_ids": diffIDs},
	})))
	return r.store(ociManifest, []byte(marshal(t, map[string]any{"schemaVersion": 2, "mediaType": ociManifest, "config": config, "layers": blobs}))), top
}

var registryPath = regexp.MustCompile(`^/v2/(.+?)/(manifests|blobs/uploads|blobs|tags)/(.*)$`)

func (r *registry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if _, password, _ := req.BasicAuth(); password != registryPassword {
		w.Header().Set("WWW-Authenticate", `Basic realm="lab"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	parts := registryPath.FindStringSubmatch(req.URL.Path)
	body, err := io.ReadAll(req.Body)
	if parts == nil || err != nil {
		return // the ping, or a client that has gone
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch repo, kind, ref := parts[1], parts[2], parts[3]; {
	case kind == "tags":
		var tags []string
		for name := range r.manifests {
			if tag, ok := strings.CutPrefix(name, repo+":"); ok {
				tags = append(tags, tag)
			}
		}
		json.NewEncoder(w).Encode(map[string]any{"name": repo, "tags": tags})
	case kind == "blobs/uploads":
		r.upload(w, req, repo, ref, body)
	case req.Method == http.MethodPut:
		r.manifests[repo+":"+ref] = r.receive(w, body)
	default:
		if id, tagged := r.manifests[repo+":"+ref]; tagged {
			ref = id
		}
		r.send(w, ref)
	}
}

func (r *registry) send(w http.ResponseWriter, id string) {
	blob, ok := r.blobs[id]
	if !ok || id == r.withheld || r.received != nil && !r.received[id] {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusNotFound)
		io.WriteString(w, `{"errors":[{"code":"BLOB_UNKNOWN","message":"unknown to the registry"}]}`)
		return
	}
	document := struct{ MediaType string }{"application/octet-stream"}
	json.Unmarshal(blob, &document) // a layer keeps that type
	w.Header().Set("Content-Type", document.MediaType)
	w.Header().Set("Content-Length", fmt.Sprint(len(blob)))
	w.Header().Set("Docker-Content-Digest", id)
	w.Write(blob)
}

// upload serves the steps of a blob's upload. It mounts no blob of another repository.
func (r *registry) upload(w http.ResponseWriter, req *http.Request, repo, id string, body []byte) {
	if id == "" {
		id = fmt.Sprint(len(r.uploads))
	}
	r.uploads[id] = append(r.uploads[id], body...)
	if req.Method == http.MethodPut {
		r.receive(w, r.uploads[id])
		r.uploads[id] = nil
		return
	}
	w.Header().Set("Location", "/v2/"+repo+"/blobs/uploads/"+id)
	w.Header().Set("Docker-Upload-UUID", id)
	w.Header().Set("Range", fmt.Sprintf("0-%d", max(0, len(r.uploads[id])-1)))
	w.WriteHeader(http.StatusAccepted)
}

func (r *registry) receive(w http.ResponseWriter, blob []byte) (id string) {
	id = digest.FromBytes(blob).String()
	r.blobs[id], r.received[id] = blob, true
	w.Header().Set("Docker-Content-Digest", id)
	w.WriteHeader(http.StatusCreated)
	return id
}

// listPushed returns the blobs of the layers of a name that was just pushed. It fails if the push left
// out one of them.
func (r *registry) listPushed(t *testing.T, ref string) (layers [][]byte) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	var document struct{ Manifests, Layers []struct{ Digest string } }
	for id := r.manifests[ref]; ; id = document.Manifests[0].Digest {
		document.Manifests = nil
		if err := json.Unmarshal(r.blobs[id], &document); err != nil || !r.received[id] {
			t.Fatalf("the push of %s has not sent manifest %q: %v", ref, id, err)
		}
		if len(document.Manifests) == 0 {
			break
		}
	}
	for _, l := range document.Layers {
		if !r.received[l.Digest] {
			t.Fatalf("the push of %s has not sent layer %s", ref, l.Digest)
		}
		layers = append(layers, r.blobs[l.Digest])
	}
	return layers
}
