package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// Impasse puts a [ledger.Impasse] into words for the owner of Entry, with only the names that this user may see.
type Impasse struct {
	*ledger.Impasse
	Entry            *ledger.Placement
	Reason, Advice   string
	isAdmin, seesAll bool     // of that user
	forAdmins        *Impasse // nil if that user sees all names
}

// For returns the impasse as the reader may see it. A reader who sees what has no owner sees all names.
func (i *Impasse) For(sees func(owner string) bool) *Impasse {
	if i.forAdmins != nil && sees("") {
		return i.forAdmins
	}
	return i
}

// String returns the note of lists.
func (i *Impasse) String() string { return "blocked: " + i.Reason + ": " + i.Advice }

// ListImpasses returns the impasses of the wanted queue entries and their gangs, by placement. IsSeen is as in [ledger.Impasses].
func ListImpasses(l *ledger.Ledger, now time.Time, wanted func(*ledger.Placement) bool, isSeen func(*ledger.Placement, bool) bool) map[string]*Impasse {
	if !l.HasQueue() {
		return nil
	}
	all, judge := map[string]*Impasse{}, l.Impasses(now, isSeen)
	for _, w := range slices.DeleteFunc(l.Queue(now), func(w *ledger.Placement) bool { return !slices.ContainsFunc(l.Entrants(w), wanted) }) {
		i := &Impasse{Impasse: judge.Of(w), Entry: w, isAdmin: w.Owner == "" || l.RoleOf(w.Owner) == ledger.Admin}
		if i.Impasse == nil {
			continue
		}
		i.seesAll = i.isAdmin || l.Settings().Visibility != "own"
		admins := Impasse{Impasse: i.Impasse, Entry: w, isAdmin: true, seesAll: true}
		if !i.seesAll {
			admins.Reason, admins.Advice = admins.write(l)
			i.forAdmins = &admins
		}
		if i.Reason, i.Advice = i.write(l); i.CouldMove {
			i.Advice = fmt.Sprintf(`run "ddocker start --wait --move %s" to use another host, or %s`, w.Name, i.Advice)
		}
		for _, p := range l.Entrants(w) {
			all[p.ID] = i
		}
	}
	return all
}

func (i *Impasse) write(l *ledger.Ledger) (reason, advice string) {
	host, free := l.NodeName(i.Node), "ddocker stop %s"
	if !l.Rests() { // a stop frees nothing
		free = map[sched.Kind]string{sched.NoCores: "ddocker move --cpus 0 %s", sched.NoMemory: "ddocker move -m 0 %s", sched.NoPort: "ddocker move %s"}[i.Shortage.Kind]
		free = cmp.Or(free, "ddocker move --gpus 0 %s")
	}
	if i.Shortage.Kind == sched.NoShared { // a stopped container without limits keeps its claim
		free = "ddocker move %s"
	}
	switch i.Kind {
	case ledger.ImpasseDrained:
		return i.writeDrain(l.Node(i.Node))
	case ledger.ImpasseAntiAffinity:
		reason, advice = i.blame("host "+i.Shortage.String()+" because of ", "ddocker move %s")
		if p := i.Holders[0]; l.NodeCount() == 1 || p.StaysApart() || l.WhyTied(p) != "" { // a move may find no host
			advice = "run it without that rule"
		}
		return reason, advice
	case ledger.ImpasseResources:
		return i.blame(fmt.Sprintf("no host becomes free by itself, and %s lacks %s because of ", host, i.Shortage.Missing()), free)
	case ledger.ImpasseHardLimit:
		if len(i.Holders) == 0 {
			return "it asks for more GPUs than the hard limit allows", "run it without --rm and compose, or ask an administrator to raise hard_gpus"
		}
		return i.blame("the hard limit for GPUs of "+i.Entry.CountsFor()+" is used up by ", free)
	case ledger.ImpasseVolumeStays, ledger.ImpasseVolumeInUse:
		return i.writeVolume(l, host)
	}
	reason, advice = "no host could run it, even if the host were empty", `see "ddocker nodes", and ask an administrator`
	if g := i.Entry.Gang(); g != nil && g.Size > 1 {
		reason = fmt.Sprintf("fewer than %d hosts could run its members", g.Size)
	} else if job := i.Entry.Job; job != nil && i.Shortage.Kind == sched.TooSmall {
		advice = fmt.Sprintf(`ask for less with "ddocker jobs update %s" and --gpus, --cpus or -m`, job.Name)
	}
	if i.Node != "" {
		reason += " (" + i.Shortage.Nameless().String() + ")"
	}
	return reason, advice
}

func (i *Impasse) writeDrain(n *ledger.Node) (reason, advice string) {
	command := "ddocker node activate " + n.Name
	if d := i.GPU; d != nil {
		reason = fmt.Sprintf("it needs %s of host %s, which is %s", protocol.NameGPU(n.IndexOf(d.UUID), d.UUID), n.Name, d.Unavailability())
		return reason, i.advise("", command+" --gpu "+n.GPURef(d.UUID))
	}

	reason = "it needs host " + n.Name + ", which is drained"
	if n.DrainReason != "" {
		reason += " (" + n.DrainReason + ")"
	}
	return reason, i.advise("", command)
}

func (i *Impasse) writeVolume(l *ledger.Ledger, host string) (reason, advice string) {
	o, p := i.Volume, cmp.Or(i.Holders...)
	name, command := cmp.Or(string(l.VolumeNames(i.Entry.Owner)[o.Name]), o.Name), "ddocker stop %s"
	reason = fmt.Sprintf("it cannot run on host %s, where volume %s ", l.NodeName(o.Home), name)
	if i.Kind == ledger.ImpasseVolumeStays {
		return reason + "stays until a user moves it", i.advise(o.Owner, "ddocker volume move "+name+" "+host)
	}
	if _, fits := sched.Fit(l.Host(i.Node), &p.Request); fits && len(i.Holders) == 1 && p.Owner == o.Owner && l.WhyTied(p) == "" {
		command = "ddocker move %s " + host
	}
	return i.blame(reason+"is in use by ", command)
}

// blame ends a reason with the holders, and advises a command for each, in which %s is the holder's name.
func (i *Impasse) blame(head, command string) (reason, advice string) {
	var names, steps []string
	for _, p := range i.Holders {
		name, step := p.Name, i.advise(p.Owner, fmt.Sprintf(command, p.Name))
		switch {
		case !i.seesAll && p.Owner != i.Entry.Owner:
			name, step = ledger.HiddenContainer, "ask an administrator"
		case p.ID == "" && (i.Shortage.Kind == sched.NoMemory || i.Shortage.Kind == sched.NoCores): // these count after a stop, too
			step = "ask the owner of " + name + " (not managed by ddocker) to lower its --memory or --cpus"
		case p.ID == "":
			step = "ask the owner of " + name + " (not managed by ddocker) to stop it"
		case p.AutoRemove:
			step = fmt.Sprintf("%s must save the files of %s, which has --rm, and end it", cmp.Or(p.Owner, "an administrator"), name)
		}
		names, steps = append(names, name), append(steps, step)
	}
	join := func(list []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(list))), " and ")
	}
	return head + join(names), join(steps)
}

// advise says who can run a command on a thing of this owner.
func (i *Impasse) advise(owner, command string) string {
	switch {
	case i.isAdmin || owner == i.Entry.Owner:
		return `run "` + command + `"`
	case owner == "" || !i.seesAll:
		owner = "an administrator"
	}
	return "ask " + owner + ` to run "` + command + `"`
}
