package local

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/api/wire"
	"ddocker/machine/image"
)

// An engine with containerd's image store uses the digest of an image's manifest, or of an index of
// several manifests, as the image's ID. That may be a different one on every host. The cluster uses
// the digest of the image's configuration. Each host translates between the two in this package and
// nowhere else: in the requests to its engine, and in the answers.

// lookBriefly is how long an answer that is not about images waits for the cluster's IDs of images.
// To find them out can take minutes, and the node does it anyway.
const lookBriefly = 300 * time.Millisecond

var (
	imageByID        = regexp.MustCompile(`^/images/(sha256:[0-9a-f]{64})(/[a-z]+)?$`)
	inspectByPrefix  = regexp.MustCompile(`^/images/(?:sha256:)?([0-9a-f]{4,64})/json$`)
	inspectPath      = regexp.MustCompile(`^/images/.+/json$`)
	historyPath      = regexp.MustCompile(`^/images/.+/history$`)
	inspectContainer = regexp.MustCompile(`^/containers/[^/]+/json$`)
)

// PathDiskUsage is Docker's path for the use of disks.
const PathDiskUsage = "/system/df"

// ImageIDFields returns the paths of the fields in an answer that have images' IDs. If there are none,
// the answer is passed on unchanged.
func ImageIDFields(method, path string) []string {
	switch {
	case method == http.MethodDelete && strings.HasPrefix(path, "/images/"):
		return []string{"Deleted"}
	case method != wire.Get:
		return nil
	case path == "/images/json":
		return []string{"Id", "ParentId"}
	case path == wire.PathContainers:
		return []string{"ImageID", "Image"}
	case path == PathDiskUsage:
		return []string{"Images/Id", "Images/ParentId", "Containers/ImageID", "Containers/Image"}
	case inspectPath.MatchString(path):
		return []string{"Id", "Parent"}
	case historyPath.MatchString(path):
		return []string{"Id"}
	case inspectContainer.MatchString(path):
		return []string{"Image", "Config/Image"}
	}
	return nil
}

// ownIDs reports whether this engine may use image IDs of its own.
func (l *Local) ownIDs() bool { return l.Cfg.ImageIDs != nil && l.Cfg.ImageIDs.OwnIDs() }

// EngineImage returns the engine's own ID of an image, given the cluster's. It returns the given ID
// if the engine does not have the image or does not answer.
func (c *Config) EngineImage(ctx context.Context, id string) string {
	if c.ImageIDs != nil {
		if own, err := c.ImageIDs.EngineID(ctx, id); err == nil {
			return own
		}
	}
	return id
}

// wholeImage is EngineImage for a save, which needs the archives of all layers.
func (l *Local) wholeImage(ctx context.Context, id string) string {
	if c, ok := l.Cfg.ImageIDs.(image.Completer); ok {
		if own, err := c.Complete(ctx, id); err == nil {
			return own
		}
	}
	return l.Cfg.EngineImage(ctx, id)
}

// ClusterImage is the inverse of EngineImage.
func (c *Config) ClusterImage(ctx context.Context, own string) string {
	if c.ImageIDs != nil {
		if id, err := c.ImageIDs.ConfigID(ctx, own); err == nil {
			return id
		}
	}
	return own
}

// ToEngineIDs replaces the cluster's IDs of images by the engine's own. It changes the query of u, and
// returns the new path.
func (l *Local) ToEngineIDs(ctx context.Context, u *url.URL, path string) string {
	if path == "/images/get" {
		query := u.Query()
		for i, name := range query["names"] {
			if imageByID.MatchString("/images/" + name) {
				query["names"][i] = l.wholeImage(ctx, name)
			}
		}
		u.RawQuery = query.Encode()
	}
	if path == wire.PathContainers && strings.Contains(u.RawQuery, "ancestor") {
		query := u.Query()
		query.Set("filters", l.OwnImages(ctx, query.Get("filters"), "ancestor"))
		u.RawQuery = query.Encode()
	}
	if m := imageByID.FindStringSubmatch(path); m != nil {
		return "/images/" + l.Cfg.EngineImage(ctx, m[1]) + m[2]
	}
	if m := inspectByPrefix.FindStringSubmatch(path); m != nil && l.ownIDs() {
		return l.inspectPrefix(ctx, path, m[1])
	}
	return path
}

// inspectPrefix returns the path that inspects the image whose cluster ID starts with the prefix. A
// client asks like that for an image that was just built without a name, before the ledger knows
// it. For images that the ledger knows, the prefix was replaced before.
func (l *Local) inspectPrefix(ctx context.Context, path, prefix string) string {
	var known, own string
	for _, id := range l.enginesImages(ctx) {
		switch cluster := l.Cfg.ClusterImage(ctx, id); {
		case !strings.HasPrefix(cluster, "sha256:"+prefix):
		case known != "" && known != cluster:
			return path // ambiguous: the engine refuses it
		default:
			known, own = cluster, id
		}
	}
	if own == "" {
		return path
	}
	return "/images/" + own + "/json"
}

// OwnImages changes filters so that the values under the key are the engine's own IDs of images.
// One image of the cluster can be several of the engine's: the same image, built twice, has two
// manifests.
func (l *Local) OwnImages(ctx context.Context, text, key string) string {
	f, err := wire.ParseFilters(text)
	if err != nil || len(f[key]) == 0 || !l.ownIDs() {
		return text // the engine reports the error
	}
	own := map[string][]string{} // the engine's IDs, by the cluster's ID
	for _, id := range l.enginesImages(ctx) {
		known := l.Cfg.ClusterImage(ctx, id)
		own[known] = append(own[known], id)
	}
	var wanted []string
	for _, ref := range f[key] {
		if len(own[ref]) > 0 {
			wanted = append(wanted, own[ref]...)
		} else {
			wanted = append(wanted, ref)
		}
	}
	f[key] = wanted
	return f.String()
}

// enginesImages returns the engine's own IDs of its images. If the engine does not answer, there
// are none.
func (l *Local) enginesImages(ctx context.Context) []string {
	names, _ := l.Cfg.Engine.ImageNames(ctx)
	return slices.Sorted(maps.Keys(names))
}

// QueryNamesOnly asks a host for only the IDs and tags of all its images, which costs its engine no list.
const QueryNamesOnly = "ddocker.names"

func (l *Local) listImageNames(w http.ResponseWriter, r *http.Request) {
	names, err := l.Cfg.Engine.ImageNames(r.Context())
	if err != nil {
		wire.Fail(w, http.StatusBadGateway, "%s", err)
		return
	}

	rows := []wire.Row{}
	for own, refs := range names {
		tags := slices.DeleteFunc(slices.Clone(refs), func(ref string) bool { return strings.Contains(ref, "@") })
		rows = append(rows, wire.Row{"Id": wire.Raw(l.Cfg.ClusterImage(r.Context(), own)), "RepoTags": wire.Raw(tags)})
	}
	wire.Reply(w, http.StatusOK, rows)
}

// translate passes the request to the engine, and replaces the engine's own IDs of images in these
// fields of the answer by the cluster's.
func (l *Local) translate(w http.ResponseWriter, out *http.Request, path string, fields []string) {
	answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
	l.Proxy.ServeHTTP(answer, out)
	if answer.Status == http.StatusOK {
		ctx, cancel := out.Context(), func() {}
		if !strings.HasPrefix(path, "/images/") {
			ctx, cancel = context.WithTimeout(ctx, lookBriefly)
		}
		l.ToClusterIDs(ctx, answer.Body.Bytes(), fields)
		cancel()
	}
	for key, values := range answer.Headers {
		w.Header()[key] = values
	}
	w.Header().Set("Content-Length", strconv.Itoa(answer.Body.Len()))
	w.WriteHeader(answer.Status)
	w.Write(answer.Body.Bytes())
}

// ToClusterIDs overwrites the engine's own IDs of images in an answer with the cluster's, which are
// as long.
func (l *Local) ToClusterIDs(ctx context.Context, answer []byte, fields []string) {
	if !json.Valid(answer) {
		return
	}
	for _, field := range fields {
		overwrite(answer[wire.SkipSpace(answer, 0):], strings.Split(field, "/"), func(id string) string { return l.Cfg.ClusterImage(ctx, id) })
	}
}

// overwrite changes the IDs at a path, in every element of the lists on the way. The value must be
// valid JSON.
func overwrite(value []byte, path []string, clusterID func(engineID string) string) {
	if value[0] == '[' {
		list, _ := wire.Elements(value)
		for _, one := range list {
			overwrite(one, path, clusterID)
		}
		return
	}
	if len(path) == 0 {
		if text := string(value); len(text) > 2 && wire.ImageID.MatchString(text[1:len(text)-1]) {
			if id := clusterID(text[1 : len(text)-1]); len(id) == len(text)-2 {
				copy(value[1:], id)
			}
		}
		return
	}
	for key, member := range wire.Members(value) {
		if string(key) == `"`+path[0]+`"` {
			overwrite(member, path[1:], clusterID)
		}
	}
}
