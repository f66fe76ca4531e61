package status

import (
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/protocol/advice"
)

// The ways out for a container or volume whose host is away. Explanations and refusals append these words to their sentences.

// AdviseRestore names the restore of a container's backup, or returns "" if no other host has one.
func (v View) AdviseRestore(l *ledger.Ledger, r ledger.Record) string {
	p, isPresent := r.Placement, r.Is(ledger.Present)
	if c := l.CopyOf(p); c == nil || isPresent && c.Node == r.Node {
		return ""
	}
	words := "; "
	if isPresent && v.Machines.Of(r.Node).State == silence.AgentAway {
		words += "if the host stays away, "
	}
	if p.IsMigrating() && !p.IsRestoring() {
		words += `after "ddocker move --cancel ` + p.Name + `", `
	}
	return words + l.AdviseRestore(p)
}

// AdviseGiveUp says how to get rid of a container whose host does not answer, or why that is not possible. It may return "".
func (v View) AdviseGiveUp(l *ledger.Ledger, t ledger.Target) string {
	p := t.Placement
	machine, isHung := v.Machines.Of(t.Node).State, v.IsHung(l, t.Node)
	switch {
	case p == nil, machine == silence.Answers && !isHung:
		return ""
	case machine == silence.AgentAway && !isHung:
		return fmt.Sprintf("; only its agent is away, so the container may be running: try again when the agent is back, or has been away for %.0f minutes", HungAfter.Minutes())
	case v.WhyNoQuorum(p) != "":
		return "; it can only be stopped or removed without its host while most voters are up"
	}
	if is := v.Failover(l, p); is != nil && !is.Due.IsZero() {
		return "; it will fail over by itself, or " + NameGiveUp(p)
	}
	words := "; "
	if machine != silence.Silent {
		words += "its machine still answers, so the container may be running. If the machine hangs, "
		if l.EstimateProtection(p, v.Now).Blocker == ledger.FailoverBlockerNone {
			words += fmt.Sprintf(`"ddocker start --failover %s" starts it on its standby host, or `, p.Name)
		}
	}
	return words + NameGiveUp(p) + adviseVolumeRestores(l, p)
}

// adviseVolumeRestores names the restores of those volumes on a container's host that have backups of their own.
func adviseVolumeRestores(l *ledger.Ledger, p *ledger.Placement) (words string) {
	all := ""
	for _, name := range p.Volumes {
		o := l.Object(ledger.Volume, name)
		if c := l.CopyOf(o); c != nil && c.Node != p.Node && o.Home == p.Node && o.Owner == p.Owner {
			ref := o.Name
			if o.Public {
				ref = string(o.Called())
			} else if o.Alias != "" { // that name may mean another volume to the reader
				ref = ledger.Short(o.Backup.Copy.ID())
			}
			words += fmt.Sprintf("; if that host is dead, %s restores the volume from its backup", advice.RestoreVolume(ref))
			all = l.AdviseHostRestore(o)
		}
	}
	return words + all
}

// NameGiveUp returns the words that name the command which gives a container up.
func NameGiveUp(p *ledger.Placement) string {
	if ledger.ServiceOf(p.Labels) == "" || p.Displaced {
		return fmt.Sprintf(`"ddocker rm -f %s" gives it up without deleting files`, p.Name)
	}
	return fmt.Sprintf(`"ddocker rm -f %s" or "docker compose down" gives it up without deleting files, and "docker compose up -d" can then replace it unless it has a local volume`, p.Name)
}

func adviseLost(l *ledger.Ledger, lost ledger.Record, ref string) string {
	p := lost.Placement
	if restore := l.AdviseRestore(p); restore != "" {
		return "; " + restore
	}
	if peer := l.FindCopyInProject(p); peer != nil { // compose shows only its first error
		return fmt.Sprintf(`; container %s of its project has a backup: %s. This container has no backup: "ddocker rm %s" forgets it`, peer.Name, l.AdviseRestore(peer), ref)
	}
	if ledger.ServiceOf(p.Labels) != "" && lost.Loss != ledger.MissingFromEngine {
		return "; " + NameGiveUp(p)
	}
	return ` ("ddocker rm ` + ref + `" forgets it)`
}

// AdviseVolume says how a container gets on without a volume whose host does not answer, or returns "". Only the owner's containers
// get the restored volume.
func AdviseVolume(l *ledger.Ledger, p *ledger.Placement, o *ledger.Object) string {
	again := "create the container again under a new name"
	if p.Job != nil {
		again = "submit the job again under a new name"
	}
	if o.IsLeft() {
		return ". To use the volume that has replaced it, " + again
	}
	restore := l.AdviseVolumeRestore(o.Name)
	if restore == "" || p.Name == "" || (p.Owner == o.Owner && l.CopyOf(o) != nil) {
		return restore
	}
	return restore + ". After that, " + again
}
