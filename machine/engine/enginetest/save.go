package enginetest

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"
)

// saved is an image to save, with those of its names that were requested.
type saved struct {
	*image
	tags []string
}

// streamSave is GET /images/get?names=…
func (t *Twin) streamSave(w http.ResponseWriter, r *http.Request) {
	t.save(w, r, r.URL.Query()["names"])
}

// save responds with an archive of the images with these references.
func (t *Twin) save(w http.ResponseWriter, r *http.Request, refs []string) {
	var images []saved
	life, _ := t.lifetime()
	rep, ok := t.perform(r.Context(), Read, func() reply {
		for _, ref := range refs {
			found, refusal := t.toSave(ref)
			if refusal != nil {
				return *refusal
			}
			images = append(images, found...)
		}
		return reply{status: http.StatusOK}
	})
	switch {
	case !ok:
	case rep.status != http.StatusOK:
		write(w, rep)
	default:
		w.Header().Set("Content-Type", "application/x-tar")
		pack(&outlet{t, life, w}, images) // on an error the client is gone
	}
}

// toSave returns the image with a reference or ID. For a repository, it returns the images of all
// its tags.
func (t *Twin) toSave(ref string) ([]saved, *reply) {
	named, err := reference.ParseNormalizedNamed(ref)
	bare := err == nil && reference.IsNameOnly(named)
	var found []saved
	for name, img := range t.refs {
		if !isDigest(name) && (name == ref || name == familiar(ref) && !bare || bare && repository(name) == repository(ref)) {
			found = append(found, saved{img, []string{name}})
		}
	}
	slices.SortFunc(found, func(a, b saved) int { return strings.Compare(a.tags[0], b.tags[0]) })
	if img := t.image(ref); len(found) == 0 && img != nil {
		found = []saved{{img, nil}}
	}
	if len(found) == 0 {
		r := refuse(http.StatusNotFound, "reference does not exist")
		if bare {
			r = refuse(http.StatusNotFound, "No such image: %s", ref)
		}
		return nil, &r
	}
	return found, nil
}

// outlet is a writer that stops while the engine hangs.
type outlet struct {
	t    *Twin
	life chan struct{}
	w    io.Writer
}

func (o *outlet) Write(p []byte) (int, error) {
	if !o.t.pass(o.life) {
		return 0, errors.New("engine was restarted")
	}
	return o.w.Write(p)
}

// pack writes an archive in the format of moby 20.10. Each layer has a directory, named by an ID of
// its own. If several directories have the same layer, all but one have a link to it.
func pack(w io.Writer, images []saved) error {
	p := packing{entries: map[string]entry{}, at: map[string]string{}, repositories: map[string]map[string]string{}}
	for _, s := range images {
		p.add(s)
	}
	manifest, err := json.Marshal(p.items)
	if err != nil {
		return err
	}
	p.entries["manifest.json"] = entry{data: manifest}
	if len(p.repositories) > 0 {
		repositories, err := json.Marshal(p.repositories)
		if err != nil {
			return err
		}
		p.entries["repositories"] = entry{data: repositories}
	}
	return p.write(w)
}

// packing is an archive that is being built.
type packing struct {
	items        []item
	entries      map[string]entry
	at           map[string]string            // directory of each layer, by DiffID
	repositories map[string]map[string]string // directory of the top layer, by repository and tag
}

type entry struct {
	data []byte
	link string
	made time.Time
}

func (p *packing) add(s saved) {
	it := item{Config: strings.TrimPrefix(s.id, "sha256:") + ".json", RepoTags: s.tags}
	dir := ""
	for i, l := range s.layers {
		legacy := map[string]string{"parent": dir, "chain": l.chain}
		if i == len(s.layers)-1 {
			legacy["image"] = s.id
		}
		dir = p.addLayer(l, legacy, s.spec.Created)
		it.Layers = append(it.Layers, dir+"/layer.tar")
	}
	for _, tag := range s.tags {
		name := repository(tag)
		if p.repositories[name] == nil {
			p.repositories[name] = map[string]string{}
		}
		p.repositories[name][tag[len(name)+1:]] = dir
	}
	p.entries[it.Config] = entry{data: s.config, made: s.spec.Created}
	if i := slices.IndexFunc(p.items, func(other item) bool { return other.Config == it.Config }); i >= 0 {
		p.items[i].RepoTags = append(p.items[i].RepoTags, it.RepoTags...)
		return
	}
	p.items = append(p.items, it)
}

// addLayer adds a layer and returns its directory. The directory's name is the digest of the
// layer's description in the format of engines before 1.10.
func (p *packing) addLayer(l *layer, legacy map[string]string, made time.Time) (dir string) {
	b, _ := json.Marshal(legacy) // plain data
	dir = strings.TrimPrefix(digest(b), "sha256:")
	if _, there := p.entries[dir+"/"]; there {
		return dir
	}
	body := entry{data: l.tar, made: made}
	if other := p.at[l.diffID]; other != "" {
		body = entry{link: "../" + other + "/layer.tar", made: made}
	} else {
		p.at[l.diffID] = dir
	}
	p.entries[dir+"/"] = entry{made: made}
	p.entries[dir+"/VERSION"] = entry{data: []byte("1.0"), made: made}
	p.entries[dir+"/json"] = entry{data: b, made: made}
	p.entries[dir+"/layer.tar"] = body
	return dir
}

// write writes the entries sorted by name, in the order in which a walk of a directory finds them.
func (p *packing) write(w io.Writer) error {
	names := make([]string, 0, len(p.entries))
	for name := range p.entries {
		names = append(names, name)
	}
	slices.Sort(names)
	out := tar.NewWriter(w)
	for _, name := range names {
		e := p.entries[name]
		h := &tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: int64(len(e.data)), ModTime: e.made}
		switch {
		case e.link != "":
			h.Typeflag, h.Linkname, h.Mode = tar.TypeSymlink, e.link, 0o777
		case strings.HasSuffix(name, "/"):
			h.Typeflag, h.Mode = tar.TypeDir, 0o755
		}
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		if _, err := out.Write(e.data); err != nil {
			return err
		}
	}
	return out.Close()
}
