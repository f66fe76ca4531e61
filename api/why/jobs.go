package why

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// inspectJob answers with one job and its members.
func (a *Explainer) inspectJob(w http.ResponseWriter, c *fleet.Call) error {
	isCurrent := a.ReadSoon(c.Context())
	reader, running := a.readerOf(c), status.Runs(nil)
	if wire.ParseBool(c.URL.Query().Get("standing")) {
		members := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Members(c.Ref) })
		running = a.containers.AskHolders(c.Context(), members)
	}
	var notes inputNotes
	wantsDetails := wire.ParseBool(c.URL.Query().Get(protocol.QueryDetails))
	if wantsDetails {
		notes = a.explainInputs(c.Context(), func(p *ledger.Placement) bool { return p.Job != nil && p.Job.Name == c.Ref && reader.sees(p) })
	}
	impasses := a.FindImpasses(c.Context(), func(p *ledger.Placement) bool { return p.Job != nil && p.Job.Name == c.Ref })
	wantsRuns, wantsResults := wire.ParseBool(c.URL.Query().Get(protocol.QueryRuns)), wire.ParseBool(c.URL.Query().Get(protocol.QueryResults))
	var placements []*ledger.Placement
	job := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) protocol.Job {
		view := a.viewJobsAs(l, reader)
		placements = view.membersOf(c.Ref)
		view.standings, view.inputs, view.impasses = status.NewStandings(l, running, time.Now()), notes, impasses
		job, members := view.describe(c.Ref)
		job.Members, job.Outdated, job.Code = members, !isCurrent, ledger.NewestCode(view.membersOf(c.Ref))
		view.describeDatasets(&job, reader.Caller)
		if wantsRuns {
			for i, p := range view.membersOf(c.Ref) {
				members[i].Run = describeRun(l, p, reader.Caller.Name)
			}
		}
		return job
	})
	if len(job.Members) == 0 {
		return refuseUnknownJob(c.Ref)
	}
	if wantsRuns || wantsResults {
		if err := a.checkReadable(c, placements); err != nil {
			return err
		}
	}
	if wantsDetails || wantsResults {
		a.addDetails(c, job.Members, wantsResults)
	}
	job.Own = new(job.User == a.Who(c).Name)
	wire.Reply(w, http.StatusOK, job)
	return nil
}

// jobsView is the jobs as one reader sees them. It is valid as long as its ledger does not change.
type jobsView struct {
	ledger    *ledger.Ledger
	gate      *ledger.Gate
	sees      func(owner string) bool
	reader    *fleet.Caller // see viewJobsAs
	answers   func(node string) bool
	progress  *ledger.Progress
	awaiting  map[ledger.JobKey][]string     // see [ledger.Ledger.Awaiting]
	members   map[string][]*ledger.Placement // see membersOf
	lostOf    map[string][]*ledger.Placement // by job
	lost      map[*ledger.Placement]*ledger.Record
	standings *status.Standings
	inputs    inputNotes
	impasses  map[string]*status.Impasse
}

func (a *Explainer) viewJobs(l *ledger.Ledger, sees func(owner string) bool) *jobsView {
	v := &jobsView{
		ledger: l, gate: l.GateAt(time.Now()), sees: sees, answers: a.Cfg.Alive, awaiting: l.Awaiting(),
		progress: l.Progress(time.Now(), a.IsMachineSilent), standings: status.NewStandings(l, nil, time.Now()),
		members: map[string][]*ledger.Placement{}, lostOf: map[string][]*ledger.Placement{}, lost: map[*ledger.Placement]*ledger.Record{},
	}
	lost := l.Records(ledger.Lost)
	for i := range lost {
		if p := lost[i].Placement; p.Job != nil {
			v.lostOf[p.Job.Name], v.lost[p] = append(v.lostOf[p.Job.Name], p), &lost[i]
		}
	}
	return v
}

// viewJobsAs is viewJobs for an answer that has whole jobs. It adds the shared ones, and leaves out what the reader may not read.
func (a *Explainer) viewJobsAs(l *ledger.Ledger, reader JobReader) *jobsView {
	v := a.viewJobs(l, reader.Sees)
	v.reader = &reader.Caller
	return v
}

// membersOf returns the members of a job that the reader sees, also lost ones, sorted by index. It reads each job only once.
func (v *jobsView) membersOf(name string) []*ledger.Placement {
	if members, isRead := v.members[name]; isRead {
		return members
	}

	members := v.ledger.Members(name)
	for _, p := range v.lostOf[name] {
		at, again := slices.BinarySearchFunc(members, p.Job.Index, func(m *ledger.Placement, index int) int { return m.Job.Index - index })
		if !again && (len(members) == 0 || members[0].Owner == p.Owner) {
			members = slices.Insert(members, at, p)
		}
	}
	v.members[name] = slices.DeleteFunc(members, func(p *ledger.Placement) bool { return !v.shows(p) })
	return v.members[name]
}

// describe sums up a job, and returns its members beside it.
func (v *jobsView) describe(name string) (job protocol.Job, members []protocol.Member) {
	job.Name = name
	counts := map[protocol.JobState]*int{protocol.JobWaits: &job.Waits, protocol.JobRuns: &job.Runs, protocol.JobDone: &job.Done, protocol.JobFailed: &job.Failed, protocol.JobStopped: &job.Stopped}
	var starved, unreachable, data string // notes about the first such member
	for _, p := range v.membersOf(name) {
		s := v.statusOf(p)
		s.Conditions = v.inputs.refine(p, s.Conditions)
		m := v.describeMember(&s)
		if m.Blocked == nil {
			data = cmp.Or(data, s.Text(protocol.ConditionAwaitsData))
		}
		switch isOpen := m.State == protocol.JobRuns || m.State == protocol.JobWaits; {
		case m.State == protocol.JobDone && m.OutOfMemory:
			starved = cmp.Or(starved, m.Name+": "+m.Why)
		case isOpen && s.Has(protocol.ConditionUnreachable):
			unreachable = cmp.Or(unreachable, m.Name+": "+m.Why)
		}
		if members = append(members, m); m.Blocked != nil {
			job.Blocked, job.BlockedMembers = cmp.Or(job.Blocked, m.Blocked), job.BlockedMembers+1
		}
		if *counts[m.State]++; m.State == protocol.JobFailed && job.Failed == 1 {
			job.Note = m.Name + ": " + m.Why
		} else if job.Note == "" && m.State == protocol.JobWaits && len(p.Job.After) > 0 {
			job.Note = m.Why
		}
		if m.Standing != nil && (m.State == protocol.JobRuns || m.State == protocol.JobWaits) && rankStop(m.Standing.Stop) > rankStop(job.Stop) {
			if job.Stop = m.Standing.Stop; p.Gang() == nil {
				job.StopOf = m.Name
			}
		}
		if job.Created.IsZero() || p.Created.Before(job.Created) {
			job.Created, job.User, job.Account, job.TimeLimit = p.Created, p.Owner, p.Account, int64(p.TimeLimit()/time.Second)
		}
		job.Shared = job.Shared || p.IsShared()
		job.Ended = slices.MaxFunc([]time.Time{job.Ended, m.Ended, p.Created}, time.Time.Compare)
	}
	if !job.HasEnded() {
		job.RunLimit = status.NextLimit(v.membersOf(name)...)
	}
	if len(members) > 0 {
		v.describeGang(&job, members)
		v.describeAbsent(&job)
	}
	if job.Blocked != nil && !strings.Contains(job.Note, job.Blocked.String()) {
		job.Note = strings.TrimPrefix(job.Note+"; "+job.Blocked.String(), "; ")
	}
	if at := slices.IndexFunc(members, func(m protocol.Member) bool { return m.NeedsHelp }); at >= 0 {
		job.NeedsHelp, job.Note = true, joinNotes(strings.TrimSuffix(job.Note, members[at].Why), members[at].Why)
	}
	if v.sees(job.User) { // those jobs are not shared with this one
		job.AwaitedBy = v.awaiting[ledger.JobKey{Name: name, Owner: job.User}]
	}
	job.Note = cmp.Or(job.Note, starved, data, unreachable)
	v.describePipeline(&job)
	if !job.HasEnded() {
		job.Ended = time.Time{}
	}
	job.State = job.Verdict()
	return job, members
}

// describeAbsent counts the members that a job lacks, and says how it gets them.
func (v *jobsView) describeAbsent(job *protocol.Job) {
	absent := v.progress.FindAbsent(v.membersOf(job.Name))
	job.Missing, job.MayGrow = absent.CountMissing(), absent.MayGrow

	var unfinished string // about the first such member
	for _, index := range slices.Sorted(maps.Keys(absent.Removed)) {
		m := protocol.RemovedMember{Name: protocol.MemberName(job.Name, index), Index: index, Succeeded: absent.Removed[index]}
		if job.Nodes > 0 {
			m.Name = protocol.RankName(job.Name, index-1)
		}
		job.Removed = append(job.Removed, m)
		if m.Succeeded {
			job.Done++
			continue
		}
		job.Failed++
		if unfinished == "" {
			unfinished = v.explainRemoved(job, m.Name, absent.Fates[index])
		}
	}

	switch size := job.Size(); {
	case job.Missing == 0:
		job.Note = joinNotes(job.Note, unfinished)
	case job.MayGrow:
		job.Note = joinNotes(job.Note, fmt.Sprintf("not all of its %d members have been submitted yet", size))
	default:
		job.Note = joinNotes(job.Note, fmt.Sprintf("only %d of %d members were submitted: the same submit with --name %s adds the others", size-job.Missing, size, job.Name))
	}
}

// explainRemoved says what has become of a member that is gone without a success.
func (v *jobsView) explainRemoved(job *protocol.Job, member string, fate protocol.Fate) string {
	text := fmt.Sprintf("%s %s: the same submit with --name %s adds it again", member, (&protocol.Blocked{Fate: fate}).DescribeFate(), job.Name)
	if copies := v.ledger.LastCopiesNamed(member); len(copies) > 0 && copies[0].Placement.Owner == job.User {
		text += ` without its files; it has a backup: see "ddocker backup ` + v.ledger.CopyRef(copies[0].Placement) + `"`
	}
	return text
}

// rankStop returns how urgent a stop is, which may be nil.
func rankStop(s *protocol.Stop) int {
	if s == nil {
		return 0
	}
	return 1 + slices.Index([]protocol.StopStage{protocol.StopStopped, protocol.StopStopping, protocol.StopNoticed}, s.Stage)
}

// statusOf returns the status of a member, without asking its host.
func (v *jobsView) statusOf(p *ledger.Placement) status.Status {
	if lost := v.lost[p]; lost != nil {
		return status.Of(v.ledger, status.Facts{Record: *lost})
	}
	facts := status.Facts{Record: v.ledger.Record(ledger.TargetOf(p))}
	if !v.answers(p.Node) {
		facts.Reach = status.HostDown
	}
	return status.Of(v.ledger, facts)
}

func (v *jobsView) describeMember(s *status.Status) protocol.Member {
	p := s.Placement
	m := protocol.Member{
		Name: p.Name, ID: p.Container, Host: s.Host, Index: p.Job.Index, Retried: p.Job.Retried,
		State: v.progress.StateOf(p), Blocked: v.progress.Blocked(p), HasRun: p.HasRun(), FailedOver: status.LastFailover(p),
		Attempts: v.ledger.AttemptsOf(p), Unlisted: p.Job.Unlisted,
	}
	if v.reads(p) { // they are the member's variables
		m.Values = p.Job.Values
	}
	m.TimedOut = m.State == protocol.JobFailed && p.HasTimedOut()
	if s.Phase != status.Lost {
		m.RunLimit = status.NextLimit(p)
		m.Standing = status.HideStanding(v.standings.Of(p), v.sees)
	}
	isRequeuedRank := m.State == protocol.JobWaits && p.Gang() != nil && p.Gang().Bound // a queued gang has no End
	switch end := s.End; {
	case end != nil:
		m.Started, m.Ended = p.Woke, end.At
		m.PeakMemory, m.PeakGPUMemory = end.Peak.Memory, end.Peak.GPUMemory
		setWork(&m, end.Work)
		if end.Work != nil && v.reads(p) {
			m.Limit = end.Work.Limit
		}
		m.OutOfMemory = end.Starved || s.Has(protocol.ConditionOutOfMemory)
		m.Interrupted = s.Has(protocol.ConditionInterrupted)
		if !s.Has(protocol.ConditionPreempted) {
			m.ExitCode = &end.Code
		}
	case s.Phase == status.Lost && p.State() == ledger.StateHolding: // it ran until then
		m.Started, m.Ended = p.Woke, s.Since
	case m.State == protocol.JobRuns, isRequeuedRank:
		m.Started = p.Woke
	}
	if p.Gang() != nil {
		m.Why = v.explainInGang(p, m.State)
	} else if m.State == protocol.JobRuns && !p.IsMade() && !m.HasRun { // its create may have died with its host's agent
		m.State, m.Started, m.Why = protocol.JobWaits, time.Time{}, "its container is being created on "+m.Host
	}
	if i := v.impasses[p.ID]; i != nil && p.Waits() && m.Blocked == nil {
		m.NeedsHelp, m.Why = true, joinNotes(i.For(v.sees).String(), s.Text(protocol.ConditionForbidden))
	}
	m.Why = cmp.Or(m.Why, v.explainMember(s, m.State))
	return m
}

// explainMember says why a member is in its state, or returns "".
func (v *jobsView) explainMember(s *status.Status, state protocol.JobState) string {
	p, notes := s.Placement, strings.Join(protocol.ListNotes(s.Conditions), "; ")
	switch state {
	case protocol.JobRuns:
		return cmp.Or(s.Text(protocol.ConditionMoving, protocol.ConditionUnreachable), notes)
	case protocol.JobDone:
		return s.Text(protocol.ConditionStarved)
	case protocol.JobStopped:
		return s.Text(protocol.ConditionOldVolume)
	case protocol.JobFailed:
		return v.explainFailure(s)
	}
	why := cmp.Or(s.Text(protocol.ConditionMoving, protocol.ConditionAwaitsFiles), v.explainBlocker(p), s.Text(protocol.ConditionUnreachable))
	if why == "" && p.Waits() {
		why = joinNotes(s.Text(protocol.ConditionAwaitsData), describeLeave(v.ledger, p, v.answers))
	}
	if full := s.Text(protocol.ConditionDiskFull); full != "" && why != "" {
		return full + "; " + why
	}
	return cmp.Or(why, notes)
}

func (v *jobsView) explainFailure(s *status.Status) string {
	p := s.Placement
	hadEnded := p.State() == ledger.StateResting && p.Gang() == nil
	if lost := s.Text(protocol.ConditionLost); lost != "" && !hadEnded {
		if v.ledger.CopyOf(p) != nil {
			lost += `; it has a backup: see "ddocker backup ` + v.ledger.CopyRef(p) + `"`
		}
		return lost
	}
	if why := s.StartFailure(); why != "" {
		if !v.reads(p) {
			why = status.HideReason(why)
		}
		return "could not start: " + fleet.ParseSentence(v.ledger, why).For(v.sees)
	}
	return cmp.Or(s.Failure(), s.Text(protocol.ConditionPreempted, protocol.ConditionDiskFull, protocol.ConditionExitCode))
}

// explainBlocker says which other jobs a container waits for, or returns "" if it waits only for capacity.
func (v *jobsView) explainBlocker(p *ledger.Placement) string {
	if b := v.progress.Blocked(p); b != nil {
		return b.String()
	}
	if d := v.ledger.PartialInput(p); d != nil {
		return status.DescribePartialInput(p, d)
	}
	switch v.gate.Blocker(p) {
	case ledger.QueueBlockerNone:
		return ""
	case ledger.QueueBlockerPeers:
		return v.explainPeers(p)
	case ledger.QueueBlockerParallel:
		return fmt.Sprintf("job %s runs only %d at a time", p.Job.Name, p.Job.Parallel)
	}
	var names []string
	awaited := v.gate.Awaited(p)
	for _, d := range p.Job.After {
		if name := v.nameDependency(d); slices.Contains(awaited, d.Job) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "runs after " + strings.Join(names, ", ")
}

// nameDependency returns the name of a job, or that of its member if the job's name would promise a wait for others.
func (v *jobsView) nameDependency(d ledger.Dependency) string {
	name := d.Job
	isLeftOut := func(p *ledger.Placement) bool {
		return p.Gang() == nil && p.Job.Index != d.Indexes[0] && !p.Succeeded()
	}
	if len(d.Indexes) == 1 && d.Indexes[0] != ledger.OutputIndex && slices.ContainsFunc(v.membersOf(d.Job), isLeftOut) {
		name = protocol.MemberName(d.Job, d.Indexes[0])
	}
	if d.Any {
		name += " (even if it fails)"
	}
	return name
}
