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

// WarnOfLaterVersions returns a warning if a later version than the one that a name has led to has failed or is pending. Otherwise
// it returns "". Chosen may be nil.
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
		return ""
	}

	job := "another user's job"
	if a.SeesOf(c, later.Owner) {
		job = "job " + later.Output.Job
	}
	warning := fmt.Sprintf("dataset %s is not the latest: %s, the output of %s,", chosen.Ref(), later.Ref(), job)
	switch {
	case hasFailed:
		return warning + " has failed"
	case later.Owner != a.Who(c).Name: // a job follows only the outputs of its owner's jobs
		return warning + " is not ready yet"
	}
	return fmt.Sprintf(`%s is not ready yet: wait with "ddocker jobs wait %s", or submit with --after %[2]s`, warning, later.Output.Job)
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
