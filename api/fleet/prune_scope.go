package fleet

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"ddocker/api/wire"
	"ddocker/protocol"
)

// Pruner decides what a prune takes, with [PruneScope.Choose], and changes nothing. The plan, the dry run and the prune
// itself all begin with it.
type Pruner func(c *Call, s *PruneScope) (CarryOut, error)

// CarryOut removes what a [Pruner] has chosen, and returns the answer. It may add warnings to w.
type CarryOut func(w http.ResponseWriter) (answer any, err error)

// PruneRoute returns the route of a prune.
func (a *Fleet) PruneRoute(path string, choose Pruner) Route {
	return Route{
		Method: wire.Post, Path: path, May: Lists,
		Plan: func(c *Call) (protocol.Plan, error) { return a.planPrune(c, choose) },
		Verb: func(w http.ResponseWriter, c *Call) error { return a.prune(w, c, choose) },
	}
}

func (a *Fleet) planPrune(c *Call, choose Pruner) (protocol.Plan, error) {
	asked := protocol.Prune{DryRun: true}
	for _, e := range c.Earlier {
		if e.Kind == protocol.ItemContainer && e.Change == protocol.ChangeRemoved {
			asked.Without = append(asked.Without, e.ID)
		}
	}
	s, err := a.newPruneScope(c, asked)
	if err != nil {
		return protocol.Plan{}, err
	}

	_, err = choose(c, s)
	return protocol.Plan{Effects: s.plan.Effects, Warnings: s.describeUnpruned()}, err
}

func (a *Fleet) prune(w http.ResponseWriter, c *Call, choose Pruner) error {
	asked, err := ReadPrune(w, c)
	if err != nil {
		return err
	}
	s, err := a.newPruneScope(c, asked)
	if err != nil {
		return err
	}
	if !asked.DryRun && !c.Row.IgnoresBody() { // Docker's own routes have no plan to approve
		s.approved = Approve(asked.Only)
	}

	carryOut, err := choose(c, s)
	if err != nil {
		return err
	}
	if s.DryRun {
		wire.Reply(w, http.StatusOK, s.preview(a.Visibility(c)))
		return nil
	}

	answer, err := carryOut(w)
	if err != nil {
		return err
	}
	if s.approved == nil {
		s.warnUnasked(w, a.Visibility(c))
	}
	wire.Reply(w, http.StatusOK, answer)
	return nil
}

// ReadPrune reads the body of a prune or a purge. Docker's own routes have none.
func ReadPrune(w http.ResponseWriter, c *Call) (asked protocol.Prune, err error) {
	if c.Row.IgnoresBody() {
		return asked, nil
	}
	body := json.NewDecoder(http.MaxBytesReader(w, c.Body, wire.MaxBody))
	body.DisallowUnknownFields() // a misspelt field may be meant to narrow the prune
	if err := body.Decode(&asked); err != nil && c.ContentLength != 0 {
		return asked, wire.Invalid("read the request: %s", err)
	}

	args, _ := url.ParseQuery(Loggable(c.URL.Query())) // it was just encoded
	maps.Copy(args, url.Values{
		"host": asked.Nodes, "dry-run": {strconv.FormatBool(asked.DryRun)},
		"mine": {strconv.FormatBool(asked.Mine)}, "all-users": {strconv.FormatBool(asked.AllUsers)},
	})
	c.Audit.With(args)
	return asked, nil
}

// Approval has the keys of the removals that a user has seen. Nil approves everything.
type Approval map[string]bool

// Approve returns the approval of [protocol.Prune.Only].
func Approve(keys []string) Approval { return setOf(keys) }

// Covers reports whether the user has seen the thing as it is now.
func (p Approval) Covers(thing protocol.Effect) bool {
	return p == nil || p[thing.RemovalKey()] || p[previewKey(thing)]
}

// PruneScope decides whose things a prune takes, and on which hosts, and collects its plan. It is safe for concurrent use.
type PruneScope struct {
	DryRun, AllUsers bool
	Filters          wire.Filters
	// Without has the IDs of the containers that a dry run takes for removed.
	Without map[string]bool

	caller        string
	tellsOfSpared bool
	hostLists     [][]string // a host must be in each
	approved      Approval

	mu     sync.Mutex // guards the fields below
	plan   protocol.Plan
	spared int
	away   []string
}

func (a *Fleet) newPruneScope(c *Call, asked protocol.Prune) (*PruneScope, error) {
	f, err := wire.ParseFilters(c.URL.Query().Get("filters"))
	if err != nil {
		return nil, wire.Invalid("invalid filter: %s", err)
	}
	for _, value := range f.TakeLabel(protocol.LabelAllUsers) {
		isOn, _ := strconv.ParseBool(value) // anything else is no
		asked.AllUsers = asked.AllUsers || isOn || value == ""
	}
	switch {
	case asked.AllUsers && asked.Mine:
		return nil, wire.Invalid("choose either --mine or --all-users")
	case asked.AllUsers && !c.Caller.Admin():
		return nil, wire.Forbidden("only administrators can prune the things of all users")
	}

	a.ReadSoon(c.Context())
	s := &PruneScope{
		DryRun: asked.DryRun, AllUsers: asked.AllUsers, Filters: f,
		caller: c.Caller.Name, tellsOfSpared: c.Caller.Admin() && !asked.Mine,
	}
	if s.DryRun {
		s.Without = setOf(asked.Without)
	}

	filtered := f.TakeHosts()
	for _, name := range slices.Concat(asked.Nodes, filtered) {
		if !slices.ContainsFunc(a.Hosts.All(), func(h Host) bool { return h.Name == name }) {
			return nil, wire.Invalid(`there is no host %q: see "ddocker nodes"`, name)
		}
	}
	s.limitHosts(asked.Nodes)
	s.limitHosts(filtered)
	return s, nil
}

func setOf(keys []string) map[string]bool {
	set := make(map[string]bool, len(keys))
	for _, key := range keys {
		set[key] = true
	}
	return set
}

func (s *PruneScope) limitHosts(names []string) {
	if len(names) > 0 {
		s.hostLists = append(s.hostLists, names)
	}
}

// TakeNodeLabel limits the prune to the hosts that its filters name.
func (s *PruneScope) TakeNodeLabel() { s.limitHosts(s.Filters.TakeLabel(protocol.LabelNode)) }

// Excludes reports whether the prune leaves the host with this name alone.
func (s *PruneScope) Excludes(host string) bool {
	return slices.ContainsFunc(s.hostLists, func(names []string) bool { return !slices.Contains(names, host) })
}

// Reaches reports whether the prune takes the things of an owner, who may be nobody.
func (s *PruneScope) Reaches(owner string) bool { return s.AllUsers || owner == s.caller }

// Approves reports whether the user has seen the thing as it is now, or has not asked for a plan.
func (s *PruneScope) Approves(thing protocol.Effect) bool { return s.approved.Covers(thing) }

// Choose reports whether the prune takes an unused thing, and adds the effects to its plan if so. The first is the removal.
func (s *PruneScope) Choose(effects ...protocol.Effect) bool {
	thing := effects[0]
	if slices.ContainsFunc(thing.Hosts, s.Excludes) || !s.Approves(thing) {
		return false
	}
	if !s.Reaches(thing.Owner) {
		s.Spare()
		return false
	}
	s.Add(effects...)
	return true
}

// Add appends effects to the plan.
func (s *PruneScope) Add(effects ...protocol.Effect) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plan.Add(effects...)
}

// Spare counts a thing that only a prune for all users takes.
func (s *PruneScope) Spare() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tellsOfSpared {
		s.spared++
	}
}

// Warn tells the caller once what the prune skips.
func (s *PruneScope) Warn(warning string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plan.Warn(warning)
}

// Read decodes a host's list, and reports whether the prune can go on there.
func (s *PruneScope) Read(from Answer, list any) bool {
	if s.Excludes(from.Name) {
		return false
	}
	isRead := from.Err == nil && json.Unmarshal(from.Body, list) == nil
	if !isRead {
		s.NoteAway(from.Name)
	}
	return isRead
}

// NoteAway adds a host to the warning about hosts that do not answer, unless the prune excludes that host.
func (s *PruneScope) NoteAway(host string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.Excludes(host) && !slices.Contains(s.away, host) {
		s.away = append(s.away, host)
	}
}
