package agent

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/sched"
)

const (
	// agreeWithin is how soon after the last fault all machines must agree.
	agreeWithin = time.Minute
	// leftWithin is how soon leftovers of a crash must be gone.
	leftWithin = time.Minute
	// settledWithin is how soon everything unfinished must be gone. That takes longer if a slow
	// engine may still finish it. Judges that wait with await or awaitNone give this time to all leftovers.
	settledWithin = 200 * time.Second
	// agreeFor is how long all machines must then continue to agree. Earlier misunderstandings may
	// only show now, and an agent may end because its disk was full.
	agreeFor = 5 * time.Second
	// startWithin is how soon after its start an agent must serve clients.
	startWithin = 5 * time.Second
	// listWithin is how long a list may take, whichever hosts do not answer.
	listWithin = 1100 * time.Millisecond
)

// heal ends all faults, waits until the cluster has been whole for a while, and reports whether it is.
func (s *simulation) heal(agreeFor time.Duration) bool {
	s.note(-1, "all is mended")
	began := time.Now()
	s.net.Heal()
	s.setWeather(weather{Delay: 200 * time.Microsecond, Jitter: 500 * time.Microsecond})
	for _, m := range s.everyone() {
		m.arm(nil)
		m.disk.Fill(false)
		m.disk.SetClock(0)
		m.twin.Unhang()
		s.slow(m, 0)
		s.wake(m)
	}
	for _, name := range s.drains {
		s.insist(nil, http.MethodPost, "/ddocker/nodes/"+name+"/activate")
	}
	since := time.Now()
	for now := began; now.Sub(since) < agreeFor; now = time.Now() {
		if now.Sub(began) > 5*time.Minute {
			s.wrong("the machines do not agree five minutes after the last fault\n%s", s)
			return false
		}
		for _, m := range s.everyone() {
			s.wake(m) // it may have ended: it has to restart after its disk was full
		}
		if !s.agreed() {
			since = time.Now().Add(time.Second) // the time of the next check
		}
		time.Sleep(time.Second)
	}
	took := since.Sub(began)
	s.note(-1, "they agree after %v", took)
	s.outcome.Agree = took.Seconds()
	if took > agreeWithin {
		s.wrong("they agree %v after the last fault", took)
	}
	return true
}

// agreed reports whether all machines are up, know each other, have the same ledger, and list the
// same containers, all of them reachable.
func (s *simulation) agreed() bool {
	all := s.everyone()
	s.hosts = s.hosts[:0]
	for _, m := range all {
		s.hosts = append(s.hosts, m.member)
	}
	if slices.ContainsFunc(all, func(m *simHost) bool { return m.lifeNow() == nil }) {
		return false
	}
	for _, m := range all {
		if !m.agrees(len(all)) {
			return false
		}
	}
	var first string
	for i, m := range all {
		rows, err := m.docker().ContainerList(s.soon(), container.ListOptions{All: true})
		if err != nil {
			return false
		}
		var lines []string
		for _, r := range rows {
			if r.State == "unreachable" {
				return false
			}
			lines = append(lines, fmt.Sprint(r.ID, r.Names, r.State))
		}
		slices.Sort(lines)
		if i == 0 {
			first = fmt.Sprint(lines)
		} else if fmt.Sprint(lines) != first {
			return false
		}
	}
	return true
}

// judgeAll waits until nothing is unfinished, and reports what is wrong.
func (s *simulation) judgeAll() {
	s.forgiveStayed()
	s.countLies()
	s.judgePlaces()
	for _, w := range slices.Concat(s.history.judge(), s.judgeWorks(), s.wrongOwners(), s.wrongCores()) {
		s.wrong("%s", w)
	}
	for _, w := range slices.Concat(s.judgeJobs(), s.judgeQueue()) {
		s.wrong("%s", w)
	}
	for end := time.Now().Add(2 * leftWithin); len(s.leftOfGangs()) > 0 && time.Now().Before(end); {
		time.Sleep(2 * time.Second)
	}
	for _, w := range s.leftOfGangs() {
		s.wrong("%s", w)
	}
	s.judgeReplicas()
	s.outcome.Created = len(s.works)
}

// judgePlaces waits until nothing is unfinished, and reports what is left, and who waits although there is free capacity.
func (s *simulation) judgePlaces() {
	began := time.Now()
	wrong := s.left()
	for ; len(wrong) > 0 && time.Since(began) < settledWithin; wrong = s.left() {
		if late := slices.DeleteFunc(slices.Clone(wrong), waitedFor); time.Since(began) > leftWithin && len(late) > 0 {
			time.Sleep(10 * time.Second) // it may just have begun, after something was released late
			if wrong = slices.DeleteFunc(s.left(), waitedFor); len(wrong) > 0 {
				break
			}
		}
		time.Sleep(5 * time.Second)
	}
	s.outcome.Orphans = time.Since(began).Seconds()
	for end := time.Now().Add(10 * time.Second); len(s.idle()) > 0 && time.Now().Before(end); {
		time.Sleep(time.Second) // the leader looks every second
	}
	for _, w := range slices.Concat(wrong, s.idle()) {
		s.wrong("%s", w)
	}
}

// judgeReplicas reports ledgers that differ, what engines have given twice, and what a restore has brought back.
func (s *simulation) judgeReplicas() {
	for end := time.Now().Add(10 * time.Second); s.differ() != "" && time.Now().Before(end); {
		time.Sleep(200 * time.Millisecond) // the last commands may still be on their way
	}
	if differ := s.differ(); differ != "" {
		s.wrong("%s", differ)
	}
	for _, w := range slices.Concat(s.violations(), s.restored()) {
		s.wrong("%s", w)
	}
}

// differ returns a message that names two machines with different ledgers, or "".
func (s *simulation) differ() string {
	first := s.hosts[0].replica()
	for _, h := range s.hosts[1:] {
		if string(h.replica()) != string(first) {
			return fmt.Sprintf("the ledger of %s is not that of %s", h.name, s.hosts[0].name)
		}
	}
	return ""
}

// left returns what is wrong with containers and images: resources that are held twice, or without
// a container, and containers that hold nothing.
func (s *simulation) left() []string {
	placed := s.hosts[0].placements()
	removed := s.noImages
	if len(s.reborn) > 0 {
		removed = nil // a machine that joins brings its image names back
	}
	return slices.Concat(doubleGrants(placed), s.mismatches(placed, s.excused()), slices.DeleteFunc(s.wrongImages(s.images, removed, s.reinstalls), s.aboutDiscarded), s.halfLeft(), s.wrongNetworks())
}

// waitedFor reports whether the problem may still go away, because an engine may still finish
// something, or the log may still have a command about a name.
func waitedFor(wrong string) bool {
	return strings.HasSuffix(wrong, " is reserved and was never made") || strings.Contains(wrong, engine.LabelTrial) ||
		strings.HasPrefix(wrong, "image ") && strings.Contains(wrong, ` is "", of which `) ||
		strings.HasPrefix(wrong, "the engine of ") && strings.Contains(wrong, " calls ")
}

// glance checks the ledgers of all agents while things are broken: even an old state must grant
// nothing twice.
func (s *simulation) glance() {
	for _, m := range s.up() {
		a := m.inside()
		if a == nil {
			continue
		}
		for _, w := range slices.Concat(doubleGrants(placedBy(a)), wrongAddresses(placedBy(a))) {
			s.wrong("in the ledger of %s %s", m.name, w)
		}
	}
}

// halfLeft returns the machines that are still drained or without a vote, as after a failed leave
// that was not undone, and GPUs that are out of order.
func (s *simulation) halfLeft() (wrong []string) {
	s.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
		for _, n := range l.Nodes() {
			if n.Drained != "" || n.Vote != "" {
				wrong = append(wrong, fmt.Sprintf("%s is drained by %q, and its vote is %q", n.Name, n.Drained, n.Vote))
			}
			for _, c := range n.Observed.GPUs {
				wrong = append(wrong, fmt.Sprintf("on %s card %s is %s", n.Name, c.UUID, c.Why))
			}
		}
	})
	return wrong
}

// excused returns the containers on machines that were reinstalled, or that left and came back.
// They now count as made outside the cluster, like those whose backups have taken their places.
func (s *simulation) excused() map[string]bool {
	known := map[string]bool{}
	s.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
		for _, n := range l.Nodes() {
			for _, c := range n.Observed.Containers {
				known[c.ID] = s.reborn[n.Name] || l.DisplacedAs(c.ID) != nil
			}
		}
	})
	return known
}

// wrongCores returns the cores that were granted to one container, and on which another one may
// run, too.
func (s *simulation) wrongCores() (wrong []string) {
	for _, h := range s.hosts {
		alone := map[int]*ledger.Placement{}
		s.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
			n := l.NodeNamed(h.name)
			if n == nil {
				return // reported elsewhere
			}
			for _, p := range l.Placed(n.Node) {
				for _, core := range p.Grant.Cores.List() {
					alone[core] = p
				}
			}
		})
		rows, err := h.engine().ContainerList(s.soon(), container.ListOptions{})
		if err != nil {
			s.wrong("ps of the engine of %s: %v", h.name, err)
		}
		for _, r := range rows {
			in, err := h.engine().ContainerInspect(s.soon(), r.ID)
			if err != nil || in.HostConfig.CpusetCpus == "" {
				continue
			}
			cores, err := sched.ParseCPUSet(in.HostConfig.CpusetCpus)
			if err != nil {
				s.wrong("%s runs on cores %s: %v", in.Name, in.HostConfig.CpusetCpus, err)
			}
			for _, core := range cores.List() {
				if p := alone[core]; p != nil && p.Container != r.ID {
					wrong = append(wrong, fmt.Sprintf("%s runs on core %d of %s, which is %s's alone", in.Name, core, h.name, p.Name))
				}
			}
		}
	}
	return wrong
}

// judgeWorks compares the answers that clients got with the state of the cluster.
func (s *simulation) judgeWorks() (wrong []string) {
	held, givenUp, lost := map[string]string{}, map[string]bool{}, s.losts()
	for _, p := range s.hosts[0].placements() {
		held[p.Container], givenUp[p.Container] = p.Name, p.Displaced && p.Rests()
		for _, was := range p.Was { // it was recreated
			held[was.ID] = p.Name
		}
	}
	for _, w := range s.works {
		name, there := held[w.id]
		switch {
		case w.gone && givenUp[w.id]: // its machine was silent
		case w.gone && there && !w.out: // otherwise only its record as a lost one was removed
			wrong = append(wrong, fmt.Sprintf("%s (%.12s) was removed, and is held", w.name, w.id))
		case w.going || w.gone || s.wasDiscarded(w):
		case w.out && !there && !lost[w.id] && !lost[w.name] && len(s.having(w.id)) == 0 && (!w.waits || len(s.having(w.name)) == 0):
			wrong = append(wrong, fmt.Sprintf("%s (%.12s) was acknowledged, its machine was out of the cluster, and it is nowhere", w.name, w.id))
		case w.out:
		case !there && !lost[w.id] && !lost[w.name]:
			wrong = append(wrong, fmt.Sprintf("%s (%.12s) was acknowledged, and is not held: %s", w.name, w.id, strings.Join(append(s.having(w.id), "no other engine has it"), ", ")))
		case there && !slices.Contains(strings.Split(w.name, " or "), name):
			wrong = append(wrong, fmt.Sprintf("%s (%.12s) is called %s", w.name, w.id, name))
		}
		if there && (w.running != "" || w.halted) && !w.going && !w.out {
			wrong = append(wrong, s.judgeLife(w)...)
		}
	}
	return wrong
}

// having returns the engines that have a container, with its state there.
func (s *simulation) having(id string) (has []string) {
	for _, h := range s.hosts {
		if in, err := h.engine().ContainerInspect(s.soon(), id); err == nil {
			has = append(has, h.name+" has it "+in.State.Status)
		}
	}
	return has
}

// countLies records which faults of lying engines have taken effect.
func (s *simulation) countLies() {
	rest := 0
	for _, m := range s.machines {
		rest += m.twin.Lies()
	}
	for i := range s.plan.Faults {
		if f := &s.plan.Faults[i]; f.Kind == lying {
			if rest--; rest < 0 {
				s.tookEffect(f)
			}
		}
	}
}

// judgeLife reports whether a container has run, or was stopped, for as long as it should.
func (s *simulation) judgeLife(w *work) []string {
	in, err := s.hosts[0].docker().ContainerInspect(s.soon(), w.id)
	switch {
	case err != nil:
		return []string{fmt.Sprintf("inspect %s: %v", w.name, err)}
	case w.halted && in.State.Running:
		return []string{fmt.Sprintf("%s was stopped, was started by nobody, and runs", w.name)}
	case w.halted:
		return nil
	case !in.State.Running:
		return []string{fmt.Sprintf("%s ran since %s, was stopped by nobody, and is %s", w.name, w.running, in.State.Status)}
	case in.State.StartedAt != w.running:
		return []string{fmt.Sprintf("%s ran since %s, and was started again at %s by nobody", w.name, w.running, in.State.StartedAt)}
	}
	return nil
}

// losts returns the containers that are listed as lost, by ID, or by name if the ledger has no ID.
func (s *simulation) losts() map[string]bool {
	rows, err := s.hosts[0].docker().ContainerList(s.soon(), container.ListOptions{All: true})
	if err != nil {
		s.wrong("ps after all: %v", err)
	}
	lost := map[string]bool{}
	for _, r := range rows {
		if r.State == "lost" {
			lost[r.ID] = true
			if strings.HasSuffix(r.Status, "may not have been made") {
				lost[strings.TrimPrefix(r.Names[0], "/")] = true
			}
		}
	}
	return lost
}

// awaitNone reports the faults that last for settledWithin.
func (s *simulation) awaitNone(listFaults func() []string) {
	faults := listFaults()
	for began := time.Now(); len(faults) > 0 && time.Since(began) < settledWithin; faults = listFaults() {
		time.Sleep(300*time.Millisecond + time.Since(began)/4)
	}
	for _, fault := range faults {
		s.wrong("%s", fault)
	}
}

func (s *simulation) removeContainers(isMeant func(name string) bool) (wrong []string) {
	for _, p := range s.machines[0].placements() {
		if !isMeant(p.Name) {
			continue
		}
		if err := s.try(s.machines[0], http.MethodDelete, "/containers/"+cmp.Or(p.Container, p.Name)+"?force=1"); err != nil {
			wrong = append(wrong, fmt.Sprintf("%s cannot be removed: %v", p.Name, err))
		}
	}
	return wrong
}
