package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ddocker/sched"
)

func stages() []MigrationStage {
	return []MigrationStage{MigrationCopying, MigrationCopied, MigrationStopping, MigrationStopped, MigrationSwitched, MigrationArrived, MigrationDone}
}

// nextStep returns the command that takes a placement's migration one stage further.
func nextStep(p *Placement) *Proceed {
	c := &Proceed{Placement: p.ID, Migration: p.Migration.ID, Node: p.Target(), To: stages()[slices.Index(stages(), p.Migration.Stage)+1]}
	switch c.To {
	case MigrationStopping, MigrationStopped:
		c.Node, c.Started = p.Source(), "noon"
	case MigrationArrived:
		c.Container = fmt.Sprint("new", p.Migration.ID)
	}
	return c
}

// runMigration carries out a command of a script about migrations.
func (s *script) runMigration(verb string, a args) string {
	apply := func(c Command) string {
		data, err := Encode(c)
		if err != nil {
			s.t.Fatal(err)
		}
		return s.apply(data)
	}
	p, id := s.ledger.Placement(a.word(0)), uint64(a.number(a.key("migration")))
	step := func() *Proceed {
		c := nextStep(s.ledger.Placement(p.ID))
		c.Migration, c.Node, c.Ran, c.Restart = cmp.Or(id, c.Migration), cmp.Or(a.key("on"), c.Node), a.has("ran"), a.key("restart")
		c.Container = cmp.Or(a.key("new"), c.Container)
		return c
	}
	switch verb {
	case "migrate":
		c := &Migrate{Placement: p.ID, Container: p.Container, Candidates: strings.Split(a.key("to"), ","), Request: a.sizeOf(p), Start: a.has("start")}
		for _, name := range a.keys["vol"] {
			c.Volumes = append(c.Volumes, MountedVolume{Name: name, At: "/" + name})
		}
		return apply(Command{Migrate: c})
	case "proceed":
		c := step()
		c.To = MigrationStage(a.word(1))
		return apply(Command{Proceed: c})
	case "advanceto":
		for now := p; now.IsMigrating() && now.Migration.Stage != MigrationStage(a.word(1)); now = s.ledger.Placement(p.ID) {
			if result := apply(Command{Proceed: step()}); result != "ok" {
				return result
			}
			consistent(s.t, s.ledger)
			s.ledger = s.restarted()
		}
		return "ok"
	case "abort":
		if id == 0 {
			id = p.Migration.ID
		}
		return apply(Command{Abort: &Abort{Placement: p.ID, Migration: id, Why: a.key("why"), Cancel: a.has("cancel")}})
	}
	return apply(Command{Sweep: &Sweep{Node: a.word(0), Migration: s.ledger.Remnants(a.word(0))[0].Migration, Kept: a.has("kept")}})
}

// sizeOf returns the size that the arguments ask for, and the placement's own if they ask for none.
func (a args) sizeOf(p *Placement) sched.Request {
	if slices.ContainsFunc([]string{"cpu", "cores", "memory", "gpu"}, func(key string) bool { return a.keys[key] != nil }) {
		return a.request()
	}
	return p.Request
}

func migrationState(b *strings.Builder, l *Ledger) {
	for _, id := range l.NodeIDs() {
		for _, p := range l.Placed(id) {
			if m := p.Migration; m != nil {
				fmt.Fprintf(b, "%s moves from %s to %s: %s", p.Name, l.NodeName(p.Source()), l.NodeName(p.Target()), m.Stage)
				for i, is := range []bool{m.Start, m.Ran, m.Halted} {
					if is {
						b.WriteString([]string{", is to start", ", has run", ", was stopped by a user"}[i])
					}
				}
				b.WriteString("\n")
			} else if end := p.Migrated; end != nil {
				fmt.Fprintf(b, "the move of %s from %s to %s has ended: %s\n", p.Name, end.From, end.To, cmp.Or(end.Why, "it has arrived"))
			}
			if p.Job != nil && (p.IsMigrating() || p.Migrated != nil) {
				fmt.Fprintf(b, "job %s was retried %d times, has succeeded: %t\n", p.Name, p.Job.Retried, p.Succeeded())
			}
		}
	}
	for _, r := range l.remnants {
		fmt.Fprintf(b, "%s must remove %s of %s, with the volumes %v\n", l.NodeName(r.Node), cmp.Or(r.Container, "the new container"), r.Name, r.Volumes)
	}
}
