package why

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// setWork gives a member the figures of a run, which may be nil. All who see the member get what "stats" would tell them.
func setWork(m *protocol.Member, work *ledger.Work) {
	if work != nil {
		m.GPUWorkedRatio, m.CPUSeconds = work.GPUs, work.CPU.Seconds()
	}
}

// explainWork returns sentences about how much the GPUs of a member have worked, and what holds them back, or "".
func (a *Explainer) explainWork(c *fleet.Call, s *status.Status) string {
	p := s.Placement
	if p.Job == nil || p.Waits() {
		return ""
	}

	var work *ledger.Work
	span := "its run"
	if s.End != nil {
		work = s.End.Work
	} else if !p.Rests() && p.WantsGPUs() && a.Hosts.Answers(p.Node) {
		ctx, cancel := context.WithTimeout(c.Context(), fleet.Patience)
		defer cancel()
		if told := a.askMembers(ctx, p.Node, []local.MemberDetails{{Container: p.Container}}, false); told != nil && told[0].Recent != nil {
			work = told[0].Recent
			span = "the last " + formatSpan(work.Watched)
		}
	}
	if work == nil {
		return ""
	}

	var reads, mountsShared bool
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		reads = c.Caller.Reads(l.ContentsOf(ledger.TargetOf(p)))
		if mounts := l.SharedMounts()[p.Node]; mounts != nil && c.Caller.Manages(p.Owner) {
			mountsShared = slices.ContainsFunc(p.Privileges.Paths, func(path string) bool { return mounts.MountOf(path) != nil })
		}
	})
	says := describeWorked(work.GPUs, span)
	if reads {
		says = status.Join(says, explainLimit(work, mountsShared))
	}
	return says
}

func formatSpan(d time.Duration) string {
	if d >= time.Minute {
		d = d.Round(time.Minute)
	}
	return protocol.FormatDuration(d)
}

func describeWorked(ratios protocol.WorkedRatios, span string) string {
	switch _, known := ratios.Mean(); {
	case !known:
		return ""
	case len(ratios) == 1:
		return fmt.Sprintf("Its GPU has worked %s of %s.", ratios.Percent(), span)
	}
	return fmt.Sprintf("Its %d GPUs have worked %s of %s, on average.", len(ratios), ratios.Percent(), span)
}

// explainLimit names the limit, and what helps against it. The sentences suit a run that has ended, too.
func explainLimit(w *ledger.Work, mountsShared bool) string {
	switch w.Limit {
	case protocol.LimitUnused:
		if w.Unused < len(w.GPUs) {
			return fmt.Sprintf("No process has used %d of them: ask for --gpus %d, or start a process for each GPU, as torchrun does.", w.Unused, len(w.GPUs)-w.Unused)
		}
		return "No process has used a GPU: check that the program moves its model there, and that its library is no CPU build, or leave out --gpus."

	case protocol.LimitFiles:
		if mountsShared {
			return `The limit is the wait for files. If they are on the network file system, "ddocker dataset create" brings them to the host's own disk.`
		}
		return "The limit is the wait for files: read fewer and larger ones, or read ahead in more workers."

	case protocol.LimitCores:
		if w.Cores == 0 {
			return fmt.Sprintf("The limit is a lack of cores: its threads have wanted %.1f, and the host was too busy for that. Reserve cores with --cpus.", w.Wanted)
		}
		return fmt.Sprintf("The limit is a lack of cores: its threads have wanted %.1f, with --cpus %g. Ask for more.", w.Wanted, w.Cores)

	case protocol.LimitThread:
		if w.Cores > 0 && w.Cores < w.Wanted+0.25 {
			return "The limit is one thread that is always busy: load the data in more workers, with more --cpus for them, or use larger batches."
		}
		return "The limit is one thread that is always busy: load the data in more workers, or use larger batches."

	case protocol.LimitWaiting:
		return "The limit is neither cores nor files: its threads mostly wait, as for a network, a lock or another rank."
	}
	return ""
}
