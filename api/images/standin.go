package images

import (
	"context"
	"net/http"
	"strings"
	"sync"

	named "github.com/distribution/reference"

	"ddocker/api/fleet"
	"ddocker/api/wire"
)

// onWorkingEngine returns a verb that another host carries out while this node's engine does not work. The
// cluster gets the image from there.
func (a *Images) onWorkingEngine(verb fleet.Verb) fleet.Verb {
	return func(w http.ResponseWriter, c *fleet.Call) error {
		return a.serveOn(a.ServingHost(c), verb, w, c)
	}
}

func (a *Images) serveOn(node string, verb fleet.Verb, w http.ResponseWriter, c *fleet.Call) error {
	if node == a.Cfg.Self {
		return verb(w, c)
	}
	if wire.IsGRPC(c.Request) {
		c.Audit.On(strings.TrimPrefix(c.URL.Path, "/"))
	}
	a.HandOver(w, c, node)
	return nil
}

// createOnWorkingEngine is createImage with [Images.onWorkingEngine]. This node keeps what it knows of the
// creates that belong to a pull.
func (a *Images) createOnWorkingEngine(w http.ResponseWriter, c *fleet.Call) error {
	name, node := "", a.Cfg.Self
	if ref, err := pullReference(c.URL.Query().Get("fromImage"), c.URL.Query().Get("tag")); err == nil {
		name = named.FamiliarString(ref)
	}
	if a.pullTarget(name) == a.Cfg.Self { // otherwise the image is copied to the host that a create has chosen
		node = a.ServingHost(c)
	}
	if node != a.Cfg.Self && name != "" {
		defer a.notePulled(name, nil)
	}
	return a.serveOn(node, a.createImage, w, c)
}

// builders has the host to which the open requests of each user's builds have gone. A build consists of several
// requests, which must meet in one BuildKit even if an engine is late in between.
type builders struct {
	mu   sync.Mutex
	open map[string]builder // by user
}

type builder struct {
	node     string
	requests int
}

// nodeOf returns the host of the user's open requests, or "".
func (b *builders) nodeOf(user string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.open[user].node
}

// join counts a request, and returns its host: that of the user's other requests, or else the given one.
func (b *builders) join(user, node string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open == nil {
		b.open = map[string]builder{}
	}
	at := b.open[user]
	if at.requests++; at.node == "" {
		at.node = node
	}
	b.open[user] = at
	return at.node
}

func (b *builders) leave(user string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := b.open[user]
	at.requests--
	if b.open[user] = at; at.requests == 0 {
		delete(b.open, user)
	}
}

// onBuilder is [Images.onWorkingEngine] for the requests of a build.
func (a *Images) onBuilder(verb fleet.Verb) fleet.Verb {
	return func(w http.ResponseWriter, c *fleet.Call) error {
		if c.HandedOver {
			return verb(w, c)
		}
		user := a.Who(c).Name
		node := a.builders.nodeOf(user)
		if node == "" {
			node = a.ServingHost(c)
		}
		node = a.builders.join(user, node)
		leave := sync.OnceFunc(func() { a.builders.leave(user) })
		defer leave()
		defer context.AfterFunc(c.Context(), leave)() // on an engine that hangs, the verb outlasts its client
		return a.serveOn(node, verb, w, c)
	}
}
