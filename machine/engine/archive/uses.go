package archive

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/volume"
	"github.com/tidwall/gjson"
)

// A member remains a user of its volumes and, unless it has code, of its image.

// findUsers returns the members that need a volume or an image.
func (a *Archive) findUsers(ctx context.Context, kind, value string) ([]found, error) {
	if err := a.completeIndex(ctx); err != nil || a.countUses(kind, value) == 0 {
		return nil, err
	}
	return a.search(ctx, nil, func(f found) bool { return f.has(kind, value) })
}

func (a *Archive) checkVolumeUnused(ctx context.Context, name string) error {
	users, err := a.findUsers(ctx, "volume", name)
	if len(users) == 0 {
		return err
	}

	const mostNamed = 10
	var ids []string
	for _, user := range users[:min(len(users), mostNamed)] {
		ids = append(ids, user.id)
	}
	return refuse(http.StatusConflict, "remove %s: volume is in use - [%s]", name, strings.Join(ids, ", "))
}

// checkImageUnused refuses a removal that would take more than one of several names from a member's image.
func (a *Archive) checkImageUnused(ctx context.Context, ref string) error {
	if isEmpty, err := a.isEmpty(ctx); isEmpty || err != nil {
		return err
	}
	var in image.InspectResponse
	if err := a.ask(ctx, http.MethodGet, "/images/"+ref+"/json", nil, &in); isNotFound(err) {
		return nil // the engine says so
	} else if err != nil {
		return err
	}

	hex := strings.TrimPrefix(in.ID, "sha256:")
	isID, isDigest := strings.HasPrefix(hex, strings.TrimPrefix(ref, "sha256:")), strings.Contains(ref, "@")
	if keepsName := len(in.RepoTags) > 1 || isDigest && len(in.RepoTags) > 0; keepsName && !isID {
		return nil
	}
	users, err := a.findUsers(ctx, termImage, in.ID)
	if len(users) == 0 {
		return err
	}
	return refuse(http.StatusConflict, "conflict: unable to delete %.12s (must be forced) - image is being used by stopped container %.12s", hex, users[0].id)
}

func (a *Archive) isEmpty(ctx context.Context) (bool, error) {
	err := a.open(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.index.members) == 0, err
}

// listVolumes corrects the filter "dangling".
func (a *Archive) listVolumes(c *call) (*http.Response, error) {
	ctx, query := c.Context(), c.URL.Query()
	wanted, unreadable := filters.FromJSON(query.Get("filters"))
	wantsDangling, invalid := wanted.GetBoolOrDefault("dangling", false)
	if unreadable != nil || invalid != nil || !wanted.Contains("dangling") {
		return a.engine.RoundTrip(c.Request)
	}
	if isEmpty, err := a.isEmpty(ctx); isEmpty || err != nil {
		return a.passUnless(c, err)
	}
	unused, err := a.listUnusedVolumes(ctx)
	if err != nil {
		return nil, err
	}
	isDangling := map[string]bool{}
	for _, v := range unused {
		isDangling[v.Name] = a.countUses("volume", v.Name) == 0
	}

	for _, value := range wanted.Get("dangling") {
		wanted.Del("dangling", value)
	}
	others, err := filters.ToJSON(wanted)
	if err != nil {
		return nil, err
	}
	query.Set("filters", others)
	c.Request = c.Clone(ctx)
	c.URL.RawQuery = query.Encode()

	return a.passAndEdit(c, func(_ *call, list []byte) ([]byte, error) {
		var kept [][]byte
		for _, v := range gjson.GetBytes(list, "Volumes").Array() {
			if isDangling[v.Get("Name").Str] == wantsDangling {
				kept = append(kept, []byte(v.Raw))
			}
		}
		return fields{"Volumes": json.RawMessage(joinArray(kept))}.applyTo(list)
	})
}

// listUnusedVolumes returns the volumes that no container of the engine mounts, and completes the index.
func (a *Archive) listUnusedVolumes(ctx context.Context) ([]*volume.Volume, error) {
	var unused volume.ListResponse
	if err := a.ask(ctx, http.MethodGet, `/volumes?filters={"dangling":["true"]}`, nil, &unused); err != nil {
		return nil, err
	}
	return unused.Volumes, a.completeIndex(ctx)
}

// completeUsage adds the members to the engine's disk usage. Agents ask for that in versions up to 1.51.
func (a *Archive) completeUsage(c *call, usage []byte) ([]byte, error) {
	members, err := a.search(c.Context(), nil, func(found) bool { return true })
	if len(members) == 0 {
		return usage, err
	}

	changes := fields{}
	if kinds := c.URL.Query()["type"]; len(kinds) == 0 || slices.Contains(kinds, "container") {
		rows, err := a.mergeRows(c, []byte(gjson.GetBytes(usage, "Containers").Raw), members, true)
		if err != nil {
			return nil, err
		}
		changes["Containers"] = json.RawMessage(rows)
	}

	isListed := map[string]bool{}
	for _, name := range gjson.GetBytes(usage, "Containers.#.Names.0").Array() {
		isListed[name.Str] = true
	}
	for _, of := range []struct{ list, kind, key, count string }{
		{"Volumes", "volume", "Name", "UsageData.RefCount"},
		{"Images", termImage, "Id", "Containers"},
	} {
		var rows [][]byte
		for _, row := range gjson.GetBytes(usage, of.list).Array() {
			users := row.Get(of.count).Int() + int64(a.countUses(of.kind, row.Get(of.key).Str))
			if isListed["/"+guardPrefix+row.Get(of.key).Str] {
				users--
			}
			text, err := fields{of.count: users}.applyTo([]byte(row.Raw))
			if err != nil {
				return nil, err
			}
			rows = append(rows, text)
		}
		if rows != nil {
			changes[of.list] = json.RawMessage(joinArray(rows))
		}
	}
	return changes.applyTo(usage)
}
