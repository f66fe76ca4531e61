package fleet

import (
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"

	"ddocker/api/options"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

// HasVariables reports whether a create comes with the variables that ddocker's own commands send.
func (c *Call) HasVariables() bool { return c.Header.Get(protocol.HeaderVariables) != "" }

// Overlay returns what additional_options add to the caller's containers.
func (a *Fleet) Overlay(c *Call) (*options.Overlay, error) {
	s := ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings)
	overlay, err := a.overlays.of(s.Options)
	if err == nil && options.UsesVariables(s.Options) {
		overlay, err = options.ParseFor(s.Options, a.variablesOf(a.Who(c), c.Header.Get(protocol.HeaderVariables), &s))
	}
	if err != nil {
		return nil, wire.Invalid("additional_options of the cluster: %s", err)
	}
	return overlay, nil
}

// variablesOf returns the variables for additional_options. An admin's variables are used as they
// were sent. For other users, this machine determines the variables that identify the user, such as
// HOME. Their other variables are used only in the container's environment, or if they are paths
// below the user's roots.
func (a *Fleet) variablesOf(who Caller, header string, s *settings.Settings) options.Variables {
	sent, _ := url.ParseQuery(header) // unreadable variables count as not sent
	return func(name string, plain bool) (string, bool) {
		value, ok := sent.Get(name), sent.Has(name)
		if ok && who.Admin() {
			return value, true
		}
		if own, known := a.Local.UserVariable(who.Name, name); known {
			return own, true
		}
		mine := path.IsAbs(value) && path.Clean(value) == value && !strings.Contains(value, ":") && request.BelowAny(value, s.Roots(who.Name))
		return value, ok && (plain || mine)
	}
}

// overlays keeps the result of parsing additional_options for the last lines, without personal
// variables.
type overlays struct {
	mu      sync.Mutex // guards the fields below
	lines   []string
	overlay *options.Overlay
}

func (o *overlays) of(lines []string) (*options.Overlay, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.overlay != nil && slices.Equal(o.lines, lines) {
		return o.overlay, nil
	}
	overlay, err := options.Parse(lines)
	if err == nil {
		o.lines, o.overlay = slices.Clone(lines), overlay
	}
	return overlay, err
}
