package streams

import (
	"context"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
)

// sendFiles passes on a container's files, or their changes. The stream gets no explanation when it breaks off, which would end up in a file.
func (a *Streams) sendFiles(w http.ResponseWriter, c *fleet.Call) error {
	if !c.Caller.Manages(c.Container.Owner()) {
		query := c.URL.Query()
		query.Set(local.QueryShared, "1")
		c = c.WithQuery(query)
	}

	t, err := a.Reach(w, c, c.Container.Target)
	looksFromInside := wire.ParseBool(c.URL.Query().Get("follow")) && c.Caller.Manages(t.Owner())
	if err == nil && looksFromInside {
		err = a.CheckEntry(c, t)
	}
	if err != nil {
		return err
	}
	ctx, cut := context.WithCancelCause(c.Context())
	defer cut(nil)
	s := &Stream{api: a, Call: c, node: t.Node, Cancel: cut}
	a.Open.Add(s)
	defer a.Open.Remove(s)
	out := *c
	out.Request = c.WithContext(ctx)
	a.Send(w, &out, t.Node, t.Container)
	return nil
}
