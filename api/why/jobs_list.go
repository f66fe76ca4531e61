package why

import (
	"bufio"
	"cmp"
	"context"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// membersPerView is after how many members a list releases the ledger's lock, so that the log can be applied.
const membersPerView = 500

// JobReader is somebody who asks for jobs.
type JobReader struct {
	fleet.Caller
	Sees func(owner string) bool
}

func (a *Explainer) readerOf(c *fleet.Call) JobReader { return JobReader{a.Who(c), a.Visibility(c)} }

func (r JobReader) sees(p *ledger.Placement) bool { return r.Sees(p.Owner) || p.IsShared() }

// listJobs lists the jobs that the caller sees and asks for.
func (a *Explainer) listJobs(w http.ResponseWriter, c *fleet.Call) error {
	q, err := protocol.ParseJobQuery(c.URL.Query())
	if err != nil {
		return wire.Invalid("%s", err)
	}
	a.ReadSoon(c.Context()) // the caller may just have submitted a job

	reader := a.readerOf(c)
	notes := a.explainInputs(c.Context(), reader.selectMembers(q))
	jobs, older := a.findJobs(c.Context(), q, reader, notes)
	if !q.ByName {
		jobs = slices.Values(slices.SortedFunc(jobs, oldestFirst))
	}

	w.Header().Set("Content-Type", wire.TypeJSON)
	if older > 0 {
		w.Header().Set(protocol.HeaderOlderJobs, strconv.Itoa(older))
	}
	out, comma := bufio.NewWriter(w), ""
	out.WriteString("[")
	for job := range jobs {
		job.Own = new(job.User == reader.Name)
		out.WriteString(comma)
		out.Write(wire.Raw(job))
		comma = ","
	}
	if c.Context().Err() == nil { // a list that was cut short must not look complete
		out.WriteString("]\n")
	}
	_ = out.Flush() // an error means that the client has gone
	return nil
}

// Jobs returns the selected jobs, oldest first, and the count of [protocol.HeaderOlderJobs].
func (a *Explainer) Jobs(q protocol.JobQuery, reader JobReader) (list []protocol.Job, older int) {
	jobs, older := a.findJobs(context.Background(), q, reader, nil)
	for _, job := range slices.SortedFunc(jobs, oldestFirst) {
		list = append(list, *job)
	}
	return list, older
}

func oldestFirst(x, y *protocol.Job) int {
	return cmp.Or(x.Created.Compare(y.Created), cmp.Compare(x.Name, y.Name))
}

func (r JobReader) selectMembers(q protocol.JobQuery) func(*ledger.Placement) bool {
	return func(p *ledger.Placement) bool { return p.Job != nil && r.sees(p) && q.SelectsName(p.Job.Name) }
}

// findJobs returns the selected jobs by name. It describes them a few at a time, so a long list is not of one moment.
func (a *Explainer) findJobs(ctx context.Context, q protocol.JobQuery, reader JobReader, notes inputNotes) (jobs iter.Seq[*protocol.Job], older int) {
	names, older := a.findNames(q, reader)
	impasses := a.FindImpasses(ctx, reader.selectMembers(q))

	describeNext := func(l *ledger.Ledger) (batch []*protocol.Job) {
		view := a.viewJobsAs(l, reader)
		view.inputs, view.impasses = notes, impasses
		for read := 0; len(names) > 0 && read < membersPerView; names = names[1:] {
			job, members := view.describe(names[0])
			read += len(members)
			if q.Members {
				job.Members = members
			}
			if len(members) > 0 && q.Selects(&job) {
				batch = append(batch, &job)
			}
		}
		return batch
	}
	return func(yield func(*protocol.Job) bool) {
		for len(names) > 0 && ctx.Err() == nil {
			for _, job := range ledger.See(a.Cfg.Log, describeNext) {
				if !yield(job) {
					return
				}
			}
		}
	}, older
}

// jobHead is what is known about a job without decoding its dormant members.
type jobHead struct {
	name                     string
	ended                    time.Time
	isOpen, isBlocked, isOwn bool
}

// add takes in what other members say.
func (h *jobHead) add(other jobHead) {
	h.name = other.name
	h.isOpen, h.isBlocked, h.isOwn = h.isOpen || other.isOpen, h.isBlocked || other.isBlocked, h.isOwn || other.isOwn
	if other.ended.After(h.ended) {
		h.ended = other.ended
	}
}

// findNames returns the sorted names of the jobs that may pass a query, and counts those that its Last leaves out.
func (a *Explainer) findNames(q protocol.JobQuery, reader JobReader) (names []string, older int) {
	if len(q.Names) > 0 && q.Last == 0 && !slices.ContainsFunc(q.Names, protocol.IsPattern) {
		return slices.Compact(slices.Sorted(slices.Values(q.Names))), 0
	}

	var parts []jobHead
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		parts, older = a.viewJobsAs(l, reader).listHeads(q, reader.Name)
	})

	slices.SortFunc(parts, func(x, y jobHead) int { return cmp.Compare(x.name, y.name) })
	heads := parts[:0]
	for _, part := range parts {
		if last := len(heads) - 1; last >= 0 && heads[last].name == part.name {
			heads[last].add(part)
		} else {
			heads = append(heads, part)
		}
	}

	older += len(heads)
	if q.Last > 0 {
		heads = protocol.KeepRecent(heads, q.Last, func(h *jobHead) (time.Time, bool) {
			if h.isOpen {
				return time.Time{}, h.isOwn
			}
			return h.ended, h.isOwn
		})
	}
	for _, h := range heads {
		names = append(names, h.name)
	}

	if len(q.Names) > 0 || !q.Since.IsZero() || q.Live {
		return names, 0
	}
	return names, older - len(names)
}

// listHeads returns enough heads to answer a query, some jobs more than once, and counts the other jobs.
func (v *jobsView) listHeads(q protocol.JobQuery, reader string) (heads []jobHead, others int) {
	unread, shared := v.countShown()
	isOfOwner := func(owner string) bool { return cmp.Or(q.Owner, owner) == owner }
	maps.DeleteFunc(unread, func(owner string, _ int) bool { return !isOfOwner(owner) })

	live := v.surveyLive()
	maps.DeleteFunc(live, func(key ledger.JobKey, _ jobHead) bool { return !isOfOwner(key.Owner) })
	for key, head := range live {
		if v.ledger.HasJob(key.Name) { // otherwise its members are all lost, and the ledger has not counted it
			unread[key.Owner]--
		}
		head.isOwn = key.Owner == reader
		if isWanted := head.isOpen || !q.Live; isWanted && q.SelectsName(key.Name) {
			heads = append(heads, head)
		}
	}
	if q.Live {
		return heads, 0
	}
	for _, n := range unread {
		others += n
	}

	ended, ownMissing := 0, min(unread[reader], protocol.RecentOwnJobs)
	hasEnough := func() bool { return q.Last > 0 && (ended >= q.Last || others <= 0) }
	isNeeded := func(job ledger.JobKey) bool {
		isSurplus := hasEnough() && job.Owner != reader
		return !isSurplus && q.SelectsName(job.Name) && isOfOwner(job.Owner) && (v.sees(job.Owner) || shared[job])
	}
	if hasEnough() && ownMissing <= 0 {
		return heads, others
	}

	for job := range v.ledger.SelectEndedJobs(q.Since, isNeeded) {
		isOwn := job.Owner == reader
		heads = append(heads, jobHead{name: job.Name, ended: job.At, isOwn: isOwn})
		if _, isCounted := live[job.JobKey]; isCounted {
			continue
		}
		ended, others = ended+1, others-1
		if isOwn {
			ownMissing--
		}
		if hasEnough() && ownMissing <= 0 {
			break
		}
	}
	return heads, others
}

// countShown returns how many jobs of each owner the view has, and those that it has only because they are shared.
func (v *jobsView) countShown() (counts map[string]int, shared map[ledger.JobKey]bool) {
	counts = v.ledger.CountJobs()
	owners := len(counts)
	maps.DeleteFunc(counts, func(owner string, _ int) bool { return !v.sees(owner) })
	if len(counts) == owners {
		return counts, nil
	}

	shared = v.ledger.SharedJobs()
	maps.DeleteFunc(shared, func(job ledger.JobKey, _ bool) bool { return v.sees(job.Owner) || !v.ledger.HasJob(job.Name) })
	for job := range shared {
		counts[job.Owner]++
	}
	return counts, shared
}

// surveyLive returns the heads of the jobs with members that are not dormant. Lost members are among those.
func (v *jobsView) surveyLive() map[ledger.JobKey]jobHead {
	placements := slices.Collect(maps.Keys(v.lost))
	for _, node := range v.ledger.NodeIDs() {
		placements = append(placements, v.ledger.Live(node)...)
	}

	heads := map[ledger.JobKey]jobHead{}
	for _, p := range placements {
		if p.Job == nil || !v.shows(p) {
			continue
		}
		state := v.progress.StateOf(p)
		part := jobHead{name: p.Job.Name, ended: p.Created, isOpen: state == protocol.JobWaits || state == protocol.JobRuns, isBlocked: v.progress.Blocked(p) != nil}
		if end := cmp.Or(p.End, p.EndBeforeMove()); end != nil {
			part.ended = cmp.Or(end.At, p.Created)
		} else if lost := v.lost[p]; lost != nil {
			part.ended = lost.Since
		}

		key := ledger.JobKey{Name: p.Job.Name, Owner: p.Owner}
		head := heads[key]
		head.add(part)
		heads[key] = head
	}
	return heads
}

// EndedJobs returns the jobs of the owners that one sees in which no member waits or runs, and those that are blocked, with
// their members. A job whose members are all dormant is only returned if it has ended since the time, and wants agrees.
// Wants is asked about the newest job first.
func (a *Explainer) EndedJobs(l *ledger.Ledger, sees func(owner string) bool, since time.Time, wants func(ledger.EndedJob) bool) (jobs []protocol.Job) {
	view, isWanted := a.viewJobs(l, sees), map[string]bool{}
	for key, head := range view.surveyLive() {
		isLongLost := head.ended.Before(since) && !l.HasJob(key.Name) // a removed host may have had years of jobs
		isWanted[key.Name] = isWanted[key.Name] || !head.isOpen && !isLongLost || head.isBlocked
	}
	for job := range l.SelectEndedJobs(since, func(job ledger.JobKey) bool { return sees(job.Owner) }) {
		if _, isKnown := isWanted[job.Name]; !isKnown && wants(job) {
			isWanted[job.Name] = true
		}
	}

	for name := range isWanted {
		if !isWanted[name] {
			continue
		}
		job, members := view.describe(name)
		job.Members = members
		if isNews := job.HasEnded() || job.Blocked != nil; isNews && len(members) > 0 {
			jobs = append(jobs, job)
		}
	}
	return jobs
}
