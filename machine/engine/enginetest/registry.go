package enginetest

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
)

// Registry stands for all image registries that the twins sharing it can reach. The zero value has
// no images and requires no authentication.
type Registry struct {
	mu     sync.Mutex // guards the fields below; may be locked while a Twin's is held, never the other way round
	auth   string
	down   bool
	images map[string]parts // by familiar reference, tags and digests
}

// Publish adds an image, and returns the ID that it has after a pull. The layers are those of
// AddLayered. Without layers, the image is that of AddImage.
func (r *Registry) Publish(ref string, layers ...[]byte) (id string) {
	if len(layers) == 0 {
		layers = [][]byte{[]byte(familiar(ref))}
	}
	p := build(layers)
	r.put(familiar(ref), p)
	return digest(p.config)
}

// RequireAuth makes the registry refuse all requests with another X-Registry-Auth header. An empty
// header allows all requests.
func (r *Registry) RequireAuth(header string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.auth = header
}

// Unplug makes the registry unreachable if down is true, and reachable again otherwise.
func (r *Registry) Unplug(down bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.down = down
}

func (r *Registry) silent() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.down
}

func (r *Registry) put(name string, p parts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.images == nil {
		r.images = map[string]parts{}
	}
	r.images[name], r.images[published(name, p)] = p, p
}

// published returns the name with a digest that an image gets from a registry.
func published(name string, p parts) string {
	return repository(name) + "@" + digest(append([]byte("manifest of "), p.config...))
}

// offers returns the images that a pull of name gets: the one with that name or, with all, those
// with any tag of that repository.
func (r *Registry) offers(name, auth string, all bool) map[string]parts {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := map[string]parts{}
	if r.auth != "" && auth != r.auth {
		return found
	}
	for offered, p := range r.images {
		if offered == name || all && repository(offered) == name && !isDigest(offered) {
			found[offered] = p
		}
	}
	return found
}

func (r *Registry) denies(auth string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.auth != "" && auth != r.auth
}

// Publish adds an image to the twin's registry. See Registry.Publish.
func (t *Twin) Publish(ref string, layers ...[]byte) (id string) {
	return t.cfg.Registry.Publish(ref, layers...)
}

// distribution is GET /distribution/{ref}/json: the digest of a name in the registry.
func (t *Twin) distribution(c call) reply {
	name, auth := familiar(strings.TrimSuffix(c.PathValue("ref"), "/json")), c.Header.Get(registry.AuthHeader)
	p, ok := t.cfg.Registry.offers(name, auth, false)[name]
	switch {
	case t.cfg.Registry.silent():
		return refuse(http.StatusInternalServerError, "Get \"https://%s/v2/\": dial tcp: connection refused", reference.Domain(parsed(name)))
	case t.cfg.Registry.denies(auth):
		return refuse(http.StatusUnauthorized, "errors:\nunauthorized: authentication required")
	case !ok:
		return refuse(http.StatusNotFound, "errors:\nmanifest unknown: manifest unknown")
	}
	_, after, _ := strings.Cut(published(name, p), "@")
	return reply{http.StatusOK, map[string]any{"Descriptor": map[string]string{"digest": after}}}
}

// pull is POST /images/create?fromImage=…. It pulls one image or, without a tag and digest, all
// tags of the repository.
func (t *Twin) pull(c call) reply {
	from, tag := strings.TrimSuffix(c.FormValue("fromImage"), ":"), c.FormValue("tag")
	switch {
	case strings.HasPrefix(tag, "sha256:"):
		from += "@" + tag
	case tag != "":
		from += ":" + tag
	}
	named, err := reference.ParseNormalizedNamed(from)
	if err != nil {
		return refuse(http.StatusBadRequest, "%v", err)
	}
	all := reference.IsNameOnly(named)
	name := familiar(from)
	if all {
		name = repository(from)
	}
	offers := t.cfg.Registry.offers(name, c.Header.Get(registry.AuthHeader), all)
	if t.cfg.Registry.silent() {
		return refuse(http.StatusInternalServerError, "Get \"https://%s/v2/\": dial tcp: connection refused", reference.Domain(named))
	}
	if len(offers) == 0 {
		return refuse(http.StatusNotFound, "pull access denied for %s, repository does not exist or may require 'docker login': denied: requested access to the resource is denied", repository(from))
	}
	names := make([]string, 0, len(offers))
	for offered := range offers {
		names = append(names, offered)
	}
	slices.Sort(names)
	var out stream
	newer := false
	for _, offered := range names {
		newer = t.receive(offered, offers[offered], &out) || newer
	}
	status := "Status: Image is up to date for "
	if newer {
		status = "Status: Downloaded newer image for "
	}
	return reply{http.StatusOK, append(out, message{Status: status + name})}
}

// receive stores an image from a registry, and reports whether it is newer than the previous one of
// that name.
func (t *Twin) receive(name string, p parts, out *stream) (newer bool) {
	digested := published(name, p)
	_, after, _ := strings.Cut(digested, "@")
	tag := after
	if !isDigest(name) {
		tag = name[strings.LastIndex(name, ":")+1:]
	}
	*out = append(*out, message{Status: "Pulling from " + reference.Path(parsed(name)), ID: tag})
	before, held := t.refs[name], t.holds(p)
	img := t.install(p)
	for i, l := range img.layers {
		if i < held {
			out.step(l, "Already exists", 0)
			continue
		}
		out.step(l, "Pulling fs layer", 0)
		out.step(l, "Downloading", int64(len(l.tar)))
		out.step(l, "Download complete", 0)
		out.step(l, "Extracting", int64(len(l.tar)))
		out.step(l, "Pull complete", 0)
	}
	*out = append(*out, message{Status: "Digest: " + after})
	t.refs[name], t.refs[digested] = img, img
	t.tellImage(img, "pull", name)
	return before == nil || before.id != img.id
}

// holds returns how many of an image's layers the engine has already, counted from the bottom.
func (t *Twin) holds(p parts) (held int) {
	var below []*layer
	for _, tar := range p.tars {
		l := t.layers[chainOf(below, digest(tar))]
		if l == nil {
			break
		}
		below = append(below, l)
	}
	return len(below)
}

// push is POST /images/{ref}/push?tag=….
func (t *Twin) push(c call, ref string) reply {
	if c.Header.Get(registry.AuthHeader) == "" && len(c.body) == 0 {
		return refuse(http.StatusBadRequest, "Bad parameters and missing X-Registry-Auth: EOF")
	}
	name := familiar(ref + ":" + cmp.Or(c.FormValue("tag"), "latest"))
	img := t.refs[name]
	if img == nil {
		return refuse(http.StatusNotFound, "An image does not exist locally with the tag: %s", repository(ref))
	}
	out := stream{{Status: "The push refers to repository [" + parsed(name).Name() + "]"}}
	if t.cfg.Registry.denies(c.Header.Get(registry.AuthHeader)) {
		return out.complain("denied: requested access to the resource is denied")
	}
	for _, l := range img.layers {
		out.step(l, "Preparing", 0)
		out.step(l, "Pushed", 0)
	}
	t.cfg.Registry.put(name, img.parts)
	digested := published(name, img.parts)
	t.refs[digested] = img
	t.tellImage(img, "push", repository(digested))
	_, after, _ := strings.Cut(digested, "@")
	return reply{http.StatusOK, append(out, message{Status: name[strings.LastIndex(name, ":")+1:] + ": digest: " + after})}
}

// parsed returns a familiar reference as a reference.Named.
func parsed(name string) reference.Named {
	named, _ := reference.ParseNormalizedNamed(name) // cannot fail: familiar names are valid
	return named
}
