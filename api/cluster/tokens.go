package cluster

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Default lifetime and uses of a join token: enough time to walk to all machines in a room, and
// enough uses for them.
const (
	tokenLife = time.Hour
	tokenUses = 64
)

// Limits of what a client may ask for.
const (
	maxTokenLife = 30 * 24 * time.Hour
	maxTokenUses = 10_000
)

// tokenID returns a prefix of the hash that is long enough to tell tokens apart.
func tokenID(hash string) string { return hash[:min(12, len(hash))] }

func (a *Cluster) createToken(w http.ResponseWriter, c *fleet.Call) error {
	life, uses, err := tokenRequest(c.URL.Query().Get("life"), c.URL.Query().Get("uses"))
	if err != nil {
		return err
	}
	text, hash, err := a.Cfg.Members.NewToken()
	if err != nil {
		return err
	}
	t := ledger.Token{Hash: hash, Expires: time.Now().Add(life).UTC().Truncate(time.Second), Uses: uses, By: a.Who(c).Name}
	if _, err := a.Decide(c.Context(), ledger.Command{AddToken: &t}); err != nil {
		return err
	}
	wire.Reply(w, http.StatusCreated, protocol.NewToken{Token: text, ID: tokenID(hash), Expires: t.Expires, Uses: uses})
	return nil
}

// tokenRequest returns the lifetime and the uses that the client asks for, or the defaults.
func tokenRequest(lifeText, usesText string) (life time.Duration, uses int, err error) {
	life, uses = tokenLife, tokenUses
	if lifeText != "" {
		var isDuration bool
		if life, isDuration = protocol.ParseDuration(lifeText); !isDuration || life < time.Second || life > maxTokenLife {
			return 0, 0, wire.Invalid("invalid lifetime %q of a token: it must be from 1s to %s", lifeText, protocol.FormatDuration(maxTokenLife))
		}
	}
	if usesText != "" {
		if uses, err = strconv.Atoi(usesText); err != nil || uses < 1 || uses > maxTokenUses {
			return 0, 0, wire.Invalid("invalid number of uses %q of a token: it must be from 1 to %d", usesText, maxTokenUses)
		}
	}
	return life, uses, nil
}

func (a *Cluster) listTokens(w http.ResponseWriter, c *fleet.Call) error {
	rows := []protocol.Token{}
	now := time.Now()
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, t := range l.Tokens() {
			if t.Uses > 0 && t.Expires.After(now) {
				rows = append(rows, protocol.Token{ID: tokenID(t.Hash), By: t.By, Expires: t.Expires, Uses: t.Uses})
			}
		}
	})
	wire.Reply(w, http.StatusOK, rows)
	return nil
}

// revokeToken revokes the token that the path names by its ID, or by a prefix that no other token
// has.
func (a *Cluster) revokeToken(w http.ResponseWriter, c *fleet.Call) error {
	var found []string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, t := range l.Tokens() {
			if strings.HasPrefix(t.Hash, c.Ref) {
				found = append(found, t.Hash)
			}
		}
	})
	switch len(found) {
	case 0:
		return wire.Refusef(http.StatusNotFound, "No such token: %s: see \"ddocker token ls\"", c.Ref)
	case 1:
		if _, err := a.Decide(c.Context(), ledger.Command{Revoke: &ledger.Revoke{Hash: found[0]}}); err != nil {
			return err
		}
		w.WriteHeader(http.StatusNoContent)
	default:
		return wire.Refusef(http.StatusConflict, "%s matches %d tokens: see \"ddocker token ls\"", c.Ref, len(found))
	}
	return nil
}
