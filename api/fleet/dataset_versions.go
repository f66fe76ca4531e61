package fleet

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// A name alone means the newest version that has files. After a job has failed, that is the result of an earlier run.

// WarnOfLaterVersions returns a warning if a later version than the one that a name has led to has failed or is pending, or if
// a later job has made another. Otherwise it returns "". Chosen may be nil.
func (a *Fleet) WarnOfLaterVersions(c *Call, chosen *ledger.Dataset) string {
	return a.warnOfLaterThan(c, chosen, nil)
}

// warnOfLaterThan is WarnOfLaterVersions for a container of a job, which may be nil. The job's own output does not count.
func (a *Fleet) warnOfLaterThan(c *Call, chosen *ledger.Dataset, reader *ledger.Job) string {
	if chosen == nil {
		return ""
	}

	var later *ledger.Dataset
	hasFailed := false
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, d := range l.VersionsOf(chosen.Owner, chosen.Name) {
			isUnmade := d.IsPending() && d.Output != nil
			isReadersOwn := isUnmade && reader != nil && reader.Output != nil && d.Output.Job == reader.Name
			if d.Number > chosen.Number && isUnmade && !isReadersOwn {
				later = d
			}
		}
		if later != nil { // the failure is recorded only some seconds after the job's end
			hasFailed = later.Output.Failure != "" || l.Progress(time.Now(), nil).PlanCollection(later).Failure != ""
		}
	})
	if later == nil {
		return a.warnOfLaterJob(c, chosen, reader)
	}

	warning := fmt.Sprintf("dataset %s is not the latest: %s,", chosen.Ref(), a.describeOutput(c, later))
	switch {
	case hasFailed:
		return warning + " has failed"
	case later.Owner != a.Who(c).Name: // a job follows only the outputs of its owner's jobs
		return warning + " is not ready yet"
	}
	return fmt.Sprintf(`%s is not ready yet: wait with "ddocker jobs wait %s", or submit with --after %[2]s`, warning, later.Output.Job)
}

// warnOfLaterJob warns of an output that has the highest number only because its job was retried or collected after a later job.
// A reader that runs after that job means its output. The reader may be nil.
func (a *Fleet) warnOfLaterJob(c *Call, chosen *ledger.Dataset, reader *ledger.Job) string {
	if chosen.Output == nil || reader.RunsAfter(chosen.Output.Job) {
		return ""
	}

	var overtaken *ledger.Dataset
	hasBegun := false // the job's first version has been passed
	for _, d := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Dataset { return l.VersionsOf(chosen.Owner, chosen.Name) }) {
		switch {
		case d.Output == nil || d.Number >= chosen.Number:
		case d.Output.Job == chosen.Output.Job && d.Output.Submit == chosen.Output.Submit:
			hasBegun = true
		case hasBegun && !d.IsPending():
			overtaken = d
		}
	}
	if overtaken == nil {
		return ""
	}
	return fmt.Sprintf("dataset %s, is from an earlier submit than %s: name the version that you mean", a.describeOutput(c, chosen), a.describeOutput(c, overtaken))
}

// describeOutput names a version, and its job if the caller may see that.
func (a *Fleet) describeOutput(c *Call, d *ledger.Dataset) string {
	if !a.SeesOf(c, d.Owner) {
		return fmt.Sprintf("%s, the output of another user's job", d.Ref())
	}
	return fmt.Sprintf("%s, the output of job %s", d.Ref(), d.Output.Job)
}

// WarnOfChosenData returns the warnings of [Fleet.WarnOfLaterVersions] for the mounts of a container. Its job may be nil.
func (a *Fleet) WarnOfChosenData(c *Call, chosen []ledger.DataMount, job *ledger.Job) (warnings []string) {
	for _, m := range chosen {
		d := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Dataset { return l.Dataset(m.ID) })
		if warning := a.warnOfLaterThan(c, d, job); warning != "" && !slices.Contains(warnings, warning) {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// TellChosenData sets the headers about those mounts of a new container whose version the user has not named, and returns their
// warnings. The job may be nil.
func (a *Fleet) TellChosenData(h http.Header, c *Call, mounts []ledger.DataMount, job *ledger.Job) (warnings []string) {
	chosen := slices.DeleteFunc(slices.Clone(mounts), func(m ledger.DataMount) bool { return m.Pinned })
	if len(chosen) == 0 {
		return nil
	}

	h.Set(protocol.HeaderChosenData, url.PathEscape(ledger.FormatData(chosen)))
	warnings = a.WarnOfChosenData(c, chosen, job)
	for _, warning := range warnings {
		h.Add(protocol.HeaderDataWarning, url.PathEscape(warning))
	}
	return warnings
}
