package objects

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// ownerOfVolume returns the owner of a volume that was found, or "". An anonymous volume that an engine made with a
// container is not in the ledger: it belongs to the user who has all containers that mount it. Compose names such
// a volume when it replaces a container. With an error, the owner is not known.
func (a *Objects) ownerOfVolume(ctx context.Context, f Found) (owner string, err error) {
	if f.Object != nil {
		return f.Object.Owner, nil
	}
	if !engine.AnonymousName.MatchString(f.ID) {
		return "", nil
	}
	var users []struct{ ID string }
	body, err := a.Hosts.Do(ctx, wire.Get, f.Node, wire.PathContainers, url.Values{"all": {"1"}, "filters": {wire.Filters{"volume": {f.ID}}.String()}})
	if err == nil {
		err = json.Unmarshal(body, &users)
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for i, user := range users {
			t, _ := l.Resolve(user.ID) // an unknown container has no owner
			if i > 0 && t.Owner() != owner {
				owner = ""
				return
			}
			owner = t.Owner()
		}
	})
	return owner, err
}

// CheckAbsent refuses to create an empty volume under the name of an anonymous one while a host cannot say whether it has that.
func (a *Objects) CheckAbsent(ctx context.Context, name string) error {
	if !engine.AnonymousName.MatchString(name) {
		return nil
	}
	for _, one := range a.Hosts.Each(ctx, pathOf(ledger.Volume, name), nil) {
		if isUnanswered(one) {
			return &wire.StatusError{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf(
				`volume %s may be on host %s, which does not answer: see "ddocker nodes", and try again`, name, one.Name)}
		}
	}
	return nil
}
