package images

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
)

// BuildKit reuses a step whatever secret, agent or cache mount it had. So each user's builds get marks that are part of its keys,
// and of no layer. A frontend of the user's own can leave them out, but cannot guess a colleague's.

const (
	// argumentCacheMounts is what a Dockerfile's frontend puts before the ID of each cache mount.
	argumentCacheMounts = "BUILDKIT_CACHE_MOUNT_NS"
	// markAddress is from the range for documentation: the mark among a step's hosts leads nowhere.
	markAddress = "192.0.2.0"
	// headerSharedKey tells BuildKit which earlier copy of a context it may complete. It compares only sizes and times.
	headerSharedKey = "X-Docker-Expose-Session-Sharedkey"
)

// mark returns a word that only the cluster can make for the caller. Each purpose has its own, because some reach provenance.
func (a *Images) mark(c *fleet.Call, purpose string) string {
	mac := hmac.New(sha256.New, a.Cfg.BuildKey)
	mac.Write([]byte(purpose + " " + a.Who(c).Name))
	return hex.EncodeToString(mac.Sum(nil)[:12])
}

// markOfSteps returns a name for each step's /etc/hosts.
func (a *Images) markOfSteps(c *fleet.Call) string { return a.mark(c, "steps") + ".ddocker.invalid" }

// markOfMounts returns the start of the IDs of the caller's cache mounts.
func (a *Images) markOfMounts(c *fleet.Call) string { return a.mark(c, "mounts") }

// markSession keeps a session from completing the copy of a colleague's context.
func (a *Images) markSession(c *fleet.Call) {
	c.Header.Set(headerSharedKey, a.mark(c, "contexts")+c.Header.Get(headerSharedKey))
}

// markOptions adds the caller's marks to the options of a frontend. They come first, so that nothing in the caller's text hides them.
func (a *Images) markOptions(c *fleet.Call, options map[string]string) {
	options["add-hosts"] = strings.TrimSuffix(a.markOfSteps(c)+"="+markAddress+","+options["add-hosts"], ",")
	options["build-arg:"+argumentCacheMounts] = a.markOfMounts(c) + options["build-arg:"+argumentCacheMounts]
}

// withOwnCache returns a request to /build that reuses nothing personal of other users. It refuses a cache from an image that the
// caller may not read.
func (a *Images) withOwnCache(c *fleet.Call) (*fleet.Call, error) {
	query := c.URL.Query()
	var sources []string
	var arguments map[string]*string
	for key, into := range map[string]any{"cachefrom": &sources, "buildargs": &arguments} {
		if text := query.Get(key); text != "" {
			if err := json.Unmarshal([]byte(text), into); err != nil {
				return nil, wire.Invalid("error reading %s: %s", key, err)
			}
		}
	}
	for _, ref := range strings.Split(strings.Join(sources, ","), ",") { // as BuildKit reads them
		if err := a.checkSource(c, ref); err != nil {
			return nil, err
		}
	}

	if !usesBuildKit(c) {
		// The classic builder has no secrets, and its keys have all arguments and files. They lack what a step fetches from the
		// containers of a network.
		if joinsNetwork(query) {
			query.Set("nocache", "1")
		}
		return c.WithQuery(query), nil
	}

	mounts := a.markOfMounts(c)
	if given := arguments[argumentCacheMounts]; given != nil {
		mounts += *given
	}
	marked := map[string]*string{}
	maps.Copy(marked, arguments)
	marked[argumentCacheMounts] = &mounts
	query.Set("buildargs", string(wire.Raw(marked)))
	query["extrahosts"] = slices.Insert(query["extrahosts"], 0, a.markOfSteps(c)+":"+markAddress)
	return c.WithQuery(query), nil
}
