package notice

import (
	"cmp"
	"time"

	"ddocker/protocol"
	"ddocker/protocol/advice"
)

const (
	// downTime is how long a host must be silent to count as down. An upgrade or a lost packet takes less.
	downTime = 2 * time.Minute
	// calmTime is how long a host must be up again until its next failure is news after downTime. Before that, the
	// failure must last so long.
	calmTime = 30 * time.Minute
	// curedTime is how long a complaint must be gone until it is news again.
	curedTime = 24 * time.Hour
	// lookLife is how long the complaints of one look are listed.
	lookLife = 15 * time.Minute
)

// Troubles follows the hosts that do not answer, the checks that fail and the unprotected containers. Its zero value is ready, and its JSON lets a
// later run go on without repeating them.
type Troubles struct {
	Hosts     map[string]*episode `json:"hosts,omitempty"`     // by name
	Checks    map[string]*episode `json:"checks,omitempty"`    // by host and check
	Exposures map[string]*episode `json:"exposures,omitempty"` // by topic

	complaints map[string][]protocol.Complaint // of the last look, by the same keys
	looked     time.Time
}

// episode is a trouble, with its relapses.
type episode struct {
	Began time.Time `json:"began,omitzero"` // of the present relapse; zero between two
	Ended time.Time `json:"ended,omitzero"` // of the last one
	Told  time.Time `json:"told,omitzero"`  // when it last became news
}

// follow records which troubles are there now, and forgets those that have been gone for the time cured. Changed
// says that one that was told has ended, or is back.
func follow[T any](episodes map[string]*episode, present map[string]T, now time.Time, cured time.Duration) (next map[string]*episode, changed bool) {
	next = map[string]*episode{}
	for key, e := range episodes {
		if e.Began.IsZero() && now.Sub(e.Ended) >= cured {
			continue
		}
		_, is := present[key]
		changed = changed || !e.Told.IsZero() && is == e.Began.IsZero()
		if next[key] = e; !is && !e.Began.IsZero() {
			e.Began, e.Ended = time.Time{}, now
		}
	}
	for key := range present {
		if next[key] == nil {
			next[key] = &episode{}
		}
		if next[key].Began.IsZero() {
			next[key].Began = now
		}
	}
	return next, changed
}

// NoteHosts takes the names of the hosts that do not answer now. It reports whether a later run must know that.
func (t *Troubles) NoteHosts(silent map[string]bool, now time.Time) (changed bool) {
	t.Hosts, changed = follow(t.Hosts, silent, now, calmTime)
	for name := range silent {
		e, patience := t.Hosts[name], downTime
		if !e.Told.IsZero() {
			patience = calmTime
		}
		if e.Told.Before(e.Began) && now.Sub(e.Began) >= patience {
			e.Told, changed = now, true
		}
	}
	return changed
}

// NoteChecks takes what doctor finds now. It reports whether a later run must know that.
func (t *Troubles) NoteChecks(complaints []protocol.Complaint, now time.Time) (changed bool) {
	t.complaints, t.looked = map[string][]protocol.Complaint{}, now
	for _, c := range complaints {
		if e := t.Hosts[c.Host]; e == nil || e.Began.IsZero() { // a host that is down has its own notice
			key := c.Host + "/" + c.Check
			t.complaints[key] = append(t.complaints[key], c)
		}
	}
	t.Checks, changed = follow(t.Checks, t.complaints, now, curedTime)
	for key, found := range t.complaints {
		passes := found[0].Check == "agent" || found[0].Check == "leader" // a late answer or an election
		if e := t.Checks[key]; e.Told.IsZero() && (!passes || now.Sub(e.Began) >= downTime) {
			e.Told, changed = now, true
		}
	}
	return changed
}

// List returns the notices for the administrators, in no order.
func (t *Troubles) List(now time.Time) (list []Notice) {
	doctor := advice.Command("ddocker doctor")
	for name, e := range t.Hosts {
		if !e.Began.IsZero() && !e.Told.IsZero() && now.Sub(e.Began) >= downTime {
			text := say("host %s is down: it has not answered for %s. See %s", name, sayLength(now.Sub(e.Began)), doctor)
			list = append(list, Notice{Topic: "down/" + name, Event: protocol.NoticeHostDown, At: e.Told, Host: name, Text: text})
		}
	}
	for key, found := range t.complaints {
		if e := t.Checks[key]; !e.Told.IsZero() && now.Sub(t.looked) < lookLife {
			text := say("check %s fails on %s: %s", found[0].Check, cmp.Or(found[0].Host, "the cluster"), found[0].Problem)
			if len(found) > 1 {
				text = text.then(", and %d more", len(found)-1)
			}
			list = append(list, Notice{Topic: "doctor/" + key, Event: protocol.NoticeDoctor, At: e.Told, Host: found[0].Host, Text: text.then(". See %s", doctor)})
		}
	}
	return list
}
