package fleet

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ddocker/api/wire"
	"ddocker/protocol"
)

// PruneScope decides whose things a prune takes, and on which hosts. It is not safe for concurrent use.
type PruneScope struct {
	DryRun  bool
	Filters wire.Filters
	// Without has the IDs of the containers that a dry run takes for removed.
	Without map[string]bool

	caller   string
	reach    pruneReach
	excluded map[string]bool // names of hosts
	hosts    []Host
	only     map[string]bool // nil unless a dry run has come before
	plan     protocol.PrunePlan
}

type pruneReach uint8

const (
	reachOwn pruneReach = iota
	reachOwnAndOwnerless
	reachAll
)

// ReadPrune reads the request for a prune, on Docker's route or the cluster's own.
func (a *Fleet) ReadPrune(w http.ResponseWriter, c *Call) (*PruneScope, error) {
	f, err := wire.ParseFilters(c.URL.Query().Get("filters"))
	if err != nil {
		return nil, wire.Invalid("invalid filter: %s", err)
	}
	a.ReadSoon(c.Context())
	s := &PruneScope{Filters: f, caller: a.Who(c).Name, hosts: a.Hosts.All(), excluded: map[string]bool{}}
	var asked protocol.Prune
	if !c.Row.IgnoresBody() {
		body := json.NewDecoder(http.MaxBytesReader(w, c.Body, wire.MaxBody))
		body.DisallowUnknownFields() // a misspelt field may be meant to narrow the prune
		if err := body.Decode(&asked); err != nil && c.ContentLength != 0 {
			return nil, wire.Invalid("read the request: %s", err)
		}
		if s.DryRun = asked.DryRun; s.DryRun {
			s.Without = setOf(asked.Without)
		} else {
			s.only = setOf(asked.Only)
		}
		c.Audit.With(map[string][]string{
			"filters": {f.String()}, "host": asked.Nodes, "dry-run": {strconv.FormatBool(asked.DryRun)},
			"mine": {strconv.FormatBool(asked.Mine)}, "all-users": {strconv.FormatBool(asked.AllUsers)},
		})
	}
	for _, value := range f.TakeLabel(protocol.LabelAllUsers) {
		isOn, _ := strconv.ParseBool(value) // anything else is no
		asked.AllUsers = asked.AllUsers || isOn || value == ""
	}
	switch isAdmin := a.Who(c).Admin(); {
	case asked.AllUsers && asked.Mine:
		return nil, wire.Invalid("choose either --mine or --all-users")
	case asked.AllUsers && !isAdmin:
		return nil, wire.Forbidden("only administrators can prune the things of all users")
	case asked.Mine, !isAdmin:
		s.reach = reachOwn
	case !asked.AllUsers:
		s.reach = reachOwnAndOwnerless
	default:
		s.reach = reachAll
	}
	filtered := f.TakeHosts()
	for _, name := range slices.Concat(asked.Nodes, filtered) {
		if !slices.ContainsFunc(s.hosts, func(h Host) bool { return h.Name == name }) {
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
	for _, h := range s.hosts {
		if len(names) > 0 && !slices.Contains(names, h.Name) {
			s.excluded[h.Name] = true
		}
	}
}

// TakeNodeLabel limits the prune to the hosts that its filters name.
func (s *PruneScope) TakeNodeLabel() { s.limitHosts(s.Filters.TakeLabel(protocol.LabelNode)) }

// Excludes reports whether the prune leaves the host with this name alone.
func (s *PruneScope) Excludes(host string) bool { return s.excluded[host] }

// TakesOwnerless reports whether the prune includes things without an owner.
func (s *PruneScope) TakesOwnerless() bool { return s.reach != reachOwn }

// Approves reports whether the dry run has shown the key, or there was no dry run. It is safe for concurrent use.
func (s *PruneScope) Approves(key string) bool { return s.only == nil || s.only[key] }

// Choose reports whether the prune takes an unused thing, and notes that for [PruneScope.ReplyPlan].
func (s *PruneScope) Choose(t protocol.Prunable) bool {
	switch {
	case slices.ContainsFunc(t.Hosts, s.Excludes), !s.Approves(t.Key):
	case s.reach == reachAll, t.Owner == s.caller, t.Owner == "" && s.TakesOwnerless():
		s.plan.Things = append(s.plan.Things, t)
		return true
	case s.reach == reachOwnAndOwnerless:
		s.plan.Spared++
	}
	return false
}

// Warn tells the caller once what the prune skips.
func (s *PruneScope) Warn(warning string) {
	if !slices.Contains(s.plan.Warnings, warning) {
		s.plan.Warnings = append(s.plan.Warnings, warning)
	}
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
	if !s.Excludes(host) && !slices.Contains(s.plan.Away, host) {
		s.plan.Away = append(s.plan.Away, host)
	}
}

// ReplyPlan answers a dry run.
func (s *PruneScope) ReplyPlan(w http.ResponseWriter) { wire.Reply(w, http.StatusOK, s.plan) }

// WarnOfUnpruned says what the prune has left out, unless a dry run has said so.
func (s *PruneScope) WarnOfUnpruned(w http.ResponseWriter) {
	if s.plan.Spared > 0 {
		wire.Warn(w.Header(), "what belongs to other users was kept: to list that, add --all-users --dry-run")
	}
	if len(s.plan.Warnings) > 0 && s.only == nil {
		wire.Warn(w.Header(), strings.Join(s.plan.Warnings, "; "))
	}
	if len(s.plan.Away) > 0 && s.only == nil {
		wire.Warn(w.Header(), fmt.Sprintf(`hosts that do not answer were skipped (%s): see "ddocker nodes"`, strings.Join(s.plan.Away, ", ")))
	}
}

// WarnOfLosses says what other users lose by the prune and what cannot start, unless a dry run has said so.
func (s *PruneScope) WarnOfLosses(w http.ResponseWriter, kind protocol.ItemKind) {
	const maxText = 4000 // characters; clients limit the size of a header

	plan := s.plan.Plan(kind)
	losses := plan.Select(func(e protocol.Effect) bool {
		isAnothers := e.Owner != "" && e.Owner != s.caller
		return isAnothers || e.Change == protocol.ChangeBlocked
	})
	if s.only == nil && losses.ChangesAnything() {
		wire.Warn(w.Header(), fmt.Sprintf("%.*s", maxText, strings.Join(losses.Sentences(), ". ")))
	}
}
