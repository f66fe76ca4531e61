package images

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	named "github.com/distribution/reference"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// noTags is how older API versions list an image without names.
const noTags = `["<none>:<none>"]`

// ListedImage is an image in the merged list of all hosts.
type ListedImage struct {
	wire.Row
	ID      string
	created int64
	counted bool // an engine has counted the containers that use it
	tags    []string
	extra   protocol.ImageExtra
}

// listImages merges the lists of all hosts. Each image is listed once, with the cluster's names. If a
// name stands for another image on some host, it is listed as name@host. For hosts that do not
// answer, the ledger's knowledge is used.
func (a *Images) listImages(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	hosts := wire.TakeHostFilter(query)
	archived := a.listArchivedCode(c, query)
	images, err := a.ListAll(c, query)
	if err != nil {
		return err
	}

	images = append(a.VisibleImages(c, images), archived...)
	slices.SortStableFunc(images, newestFirst)
	images = slices.DeleteFunc(images, func(i *ListedImage) bool {
		has := slices.Concat(i.extra.Hosts, i.extra.Away)
		return len(hosts) > 0 && !slices.ContainsFunc(hosts, func(host string) bool { return slices.Contains(has, host) })
	})
	rows, users := make([]wire.Row, len(images)), a.ImageUsers(c)
	for n, i := range images {
		if i.counted {
			i.Row["Containers"] = wire.Raw(users[i.ID])
		}
		rows[n] = i.ClientRow()
	}
	wire.Reply(w, http.StatusOK, rows)
	return nil
}

// ImageUsers counts the containers of each image that the caller may see, by image ID.
func (a *Images) ImageUsers(c *fleet.Call) (users map[string]int) {
	sees := a.Visibility(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) { users = l.ImageUsers(sees) })
	return users
}

// ClientRow returns the row as clients get it.
func (i *ListedImage) ClientRow() wire.Row {
	if len(i.tags) > 0 || string(i.Row["RepoTags"]) != noTags {
		i.Row["RepoTags"] = wire.Raw(i.tags)
	}
	i.Row["Ddocker"] = wire.Raw(i.extra)
	return i.Row
}

// ListAll returns the images of all hosts that match the query's filters, newest first.
func (a *Images) ListAll(c *fleet.Call, query url.Values) ([]*ListedImage, error) {
	f, err := wire.ParseFilters(query.Get("filters"))
	if err != nil {
		return nil, wire.Invalid("invalid filter: %s", err)
	}
	between, err := a.between(c, f)
	if err != nil {
		return nil, err
	}
	for i, pattern := range f["reference"] {
		f["reference"][i] = familiar(pattern)
	}
	query.Set("filters", f.String())
	a.publishBuilt(c.Context(), fleet.Patience)
	byID := map[string]*ListedImage{}
	var away []fleet.Host
	for _, one := range a.Hosts.Each(c.Context(), "/images/json", query) {
		var refused *wire.StatusError
		if errors.As(one.Err, &refused) && refused.Status < http.StatusInternalServerError {
			return nil, refused
		}
		var list []wire.Row
		if one.Err != nil || json.Unmarshal(one.Body, &list) != nil {
			away = append(away, one.Host)
			continue
		}
		for _, r := range list {
			if !wire.IsTrialImage(r) {
				MergeImage(byID, r, one.Host)
			}
		}
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, one := range away {
			addAway(l, byID, one, f)
		}
		maps.DeleteFunc(byID, func(_ string, i *ListedImage) bool { return !ApplyLedger(l, i, f) || !between(i.created) })
	})
	return slices.SortedFunc(maps.Values(byID), newestFirst), nil
}

func newestFirst(x, y *ListedImage) int {
	return cmp.Or(cmp.Compare(y.created, x.created), strings.Compare(x.ID, y.ID))
}

// describeUnlisted returns the row of an image that no engine has listed.
func describeUnlisted(id string, created time.Time, size int64) *ListedImage {
	return &ListedImage{ID: id, created: created.Unix(), extra: protocol.ImageExtra{Hosts: []string{}, Away: []string{}}, Row: wire.Row{
		"Id": wire.Raw(id), "ParentId": wire.Raw(""), "RepoDigests": wire.Raw([]string{}), "Created": wire.Raw(created.Unix()), "Size": wire.Raw(size),
		"SharedSize": wire.Raw(-1), "Containers": wire.Raw(-1), "Labels": wire.Raw(nil),
	}}
}

// addOwner records the owner of one of the image's names.
func (i *ListedImage) addOwner(name, owner string) {
	if owner == "" {
		return
	}
	if i.extra.Owners == nil {
		i.extra.Owners = map[string]string{}
	}
	i.extra.Owners[name] = owner
}

// between removes the filters "since" and "before" from f and returns a function that applies them.
// They refer to another image, and an engine can only apply them if it has that image.
func (a *Images) between(c *fleet.Call, f wire.Filters) (within func(created int64) bool, err error) {
	after, before := int64(math.MinInt64), int64(math.MaxInt64)
	for key, bound := range map[string]*int64{"since": &after, "before": &before} {
		for _, ref := range f[key] {
			if err := a.CheckImage(c, ref); err != nil {
				return nil, err
			}
			found, err := a.FindImage(c.Context(), ref)
			var at imageCopy
			if err == nil {
				at, err = a.copyOf(c.Context(), found, ref)
			}
			if err != nil {
				return nil, err
			}
			if *bound, err = a.created(c, at); err != nil {
				return nil, err
			}
		}
		delete(f, key)
	}
	return func(created int64) bool { return created > after && created < before }, nil
}

// MergeImage adds one host's row to the list. Names are kept as "name@host" until Complete has
// compared them with the ledger.
func MergeImage(byID map[string]*ListedImage, r wire.Row, on fleet.Host) {
	id := ""
	json.Unmarshal(r["Id"], &id)
	i := byID[id]
	if i == nil {
		maps.DeleteFunc(r, func(name string, _ json.RawMessage) bool { return isManifestField(name) })
		i = &ListedImage{Row: r, ID: id, extra: protocol.ImageExtra{Hosts: []string{}, Away: []string{}}}
		json.Unmarshal(r["Created"], &i.created)
		byID[id] = i
	}
	var size, least int64 // engines store the same layers in different ways
	json.Unmarshal(r["Size"], &size)
	if json.Unmarshal(i.Row["Size"], &least); size < least {
		i.Row["Size"], i.Row["SharedSize"] = r["Size"], r["SharedSize"]
	}
	if !hasDigests(i.Row) && hasDigests(r) { // a copy from another host has none
		i.Row["RepoDigests"] = r["RepoDigests"]
	}
	if !slices.Contains(i.extra.Hosts, on.Name) { // an engine may list it twice, with and without its names
		i.extra.Hosts = append(i.extra.Hosts, on.Name)
	}
	containers := int64(-1)
	json.Unmarshal(r["Containers"], &containers)
	i.counted = i.counted || containers >= 0
	var tags []string
	json.Unmarshal(r["RepoTags"], &tags)
	for _, t := range tags {
		if t != "<none>:<none>" {
			i.tags = append(i.tags, t+"@"+on.Name)
		}
	}
}

// hasDigests reports whether a host's row has a digest of the image.
func hasDigests(r wire.Row) bool {
	var digests []string
	return json.Unmarshal(r["RepoDigests"], &digests) == nil && len(digests) > 0 && digests[0] != "<none>@<none>"
}

// addAway adds the images that a host which does not answer had. Images that no other host lists are
// omitted if the filters ask for something that the ledger does not know.
func addAway(l *ledger.Ledger, byID map[string]*ListedImage, on fleet.Host, f wire.Filters) {
	n := l.Node(on.ID)
	if n == nil {
		return
	}
	for _, h := range n.Observed.Images {
		i := byID[h.ID]
		if i == nil {
			names := l.ImageNames(h.ID)
			if !onlyNames(f) || len(names) == 0 {
				continue
			}
			i = describeUnlisted(h.ID, l.Image(names[0]).Created, h.Size)
			byID[h.ID] = i
		}
		i.extra.Away = append(i.extra.Away, on.Name)
		for _, name := range h.Names {
			if other := l.Image(name); other != nil && other.ID != h.ID {
				i.tags = append(i.tags, name+"@"+on.Name)
			}
		}
	}
}

// onlyNames reports whether the filters depend on nothing but names.
func onlyNames(f wire.Filters) bool {
	for key := range f {
		if key != "reference" && key != "dangling" {
			return false
		}
	}
	return true
}

// ApplyLedger replaces the hosts' names of an image by the cluster's. It reports whether the image still
// matches the filters.
func ApplyLedger(l *ledger.Ledger, i *ListedImage, f wire.Filters) bool {
	i.extra.Shared = l.SharedImageNames(i.ID)
	var tags []string
	for _, name := range l.ImageNames(i.ID) {
		tags = append(tags, name)
		i.addOwner(name, l.Image(name).Owner)
		i.extra.Replicas = min(max(1, l.Settings().ImageReplicas), len(l.NodeIDs()))
	}
	removed := 0 // of the hosts' names
	for _, tag := range i.tags {
		name, on, _ := ledger.CutHost(tag)
		switch n, other := l.NodeNamed(on), l.Image(name); {
		case slices.Contains(tags, name):
		case n != nil && l.Removing(n.Node, name, i.ID):
			removed++
		case other != nil && other.ID != "":
			tags = append(tags, tag)
		default:
			tags = append(tags, name) // its host will publish it soon
		}
	}
	if wanted := f["reference"]; len(wanted) > 0 {
		tags = slices.DeleteFunc(tags, func(t string) bool { return !matches(t, wanted) })
		if len(tags) == 0 && len(i.tags) == removed {
			return false
		}
	}
	slices.Sort(tags)
	i.tags = slices.Compact(append([]string{}, tags...))
	return !wantsDangling(f) || len(i.tags) == 0
}

func wantsDangling(f wire.Filters) bool {
	return slices.ContainsFunc(f["dangling"], func(v string) bool { return v == "1" || v == "true" })
}

// familiar returns the pattern of a name in the short form in which the name is shown. Old engines do
// not match the full form, docker.io/library/NAME.
func familiar(pattern string) string {
	if rest, full := strings.CutPrefix(pattern, "docker.io/"); full {
		return strings.TrimPrefix(rest, "library/")
	}
	return pattern
}

// matches reports whether a name matches one of the patterns of a reference filter.
func matches(tag string, patterns []string) bool {
	name, _, _ := ledger.CutHost(tag)
	ref, err := named.ParseNormalizedNamed(name)
	return err == nil && slices.ContainsFunc(patterns, func(p string) bool {
		ok, err := named.FamiliarMatch(p, ref)
		return err == nil && ok
	})
}

// created returns when an image was made, in seconds since 1970.
func (a *Images) created(c *fleet.Call, at imageCopy) (int64, error) {
	body, err := a.Hosts.Get(c.Context(), at.ID, "/images/"+at.Ref+"/json", nil)
	if err != nil {
		return 0, err
	}
	var image struct{ Created time.Time }
	if err := json.Unmarshal(body, &image); err != nil {
		return 0, err
	}
	return image.Created.Unix(), nil
}
