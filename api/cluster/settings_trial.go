package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

const (
	// maxTrialSteps is how many of the leader's commands a trial plays.
	maxTrialSteps = 256
	// maxStrangers is how many unknown users of the limits are named.
	maxStrangers = 10
)

// trySettings checks settings, and says which containers their limits would touch now. It plays the leader's part on a copy of the ledger.
func (a *Cluster) trySettings(w http.ResponseWriter, c *fleet.Call) error {
	s, err := readSettings(w, c)
	if err != nil {
		return err
	}
	a.ReadSoon(c.Context())
	trial := protocol.Trial{Limited: s.Limits != nil, Touched: []protocol.Touched{}, UnknownUsers: a.findStrangers(s.Limits)}
	if trial.Plan, err = a.planSettings(s.Settings); err != nil {
		return err
	}
	if wire.ParseBool(c.URL.Query().Get(protocol.QueryPlanOnly)) {
		wire.Reply(w, http.StatusOK, trial)
		return nil
	}

	trial.Warnings = slices.Concat(a.warnOfSettings(s), trial.Plan.Sentences(), trial.Plan.Warnings, a.warnOfSkipped(c.Context(), &s.Settings))
	l, err := ledger.See(a.Cfg.Log, (*ledger.Ledger).Fork).Open()
	if err != nil {
		return err
	}
	seen, running := map[string]map[string]protocol.Activity{}, status.Runs{}
	a.AskActivities(c.Context(), func(string) bool { return trial.Limited }, func(node string, activities map[string]protocol.Activity) {
		seen[node] = activities
		running.Add(activities, time.Now())
	})
	now := time.Now()
	if err := play(l, ledger.Command{Configure: &s.Settings}, now); err != nil {
		return err
	}
	trial.Warnings = append(trial.Warnings, warnOfHardLimits(l)...)
	for range maxTrialSteps {
		if next, due := a.Cfg.PlanPreemption(l, now, seen); !due || play(l, next, now) != nil {
			break
		}
	}
	view := status.NewStandings(l, running, now)
	for _, h := range l.Hosts() {
		if _, answered := seen[h.ID]; !answered && trial.Limited && h.Held.Containers > 0 {
			trial.Silent = append(trial.Silent, h.Name)
		}
		for _, p := range l.Live(h.ID) {
			if is := view.Of(p); is != nil && !p.Rests() && (len(is.Reasons) > 0 || is.Stop != nil && is.Stop.Stage == protocol.StopNoticed) {
				trial.Touched = append(trial.Touched, protocol.Touched{Name: p.Name, User: p.CountsFor(), Host: h.Name, Standing: *is})
			}
		}
	}
	slices.SortFunc(trial.Touched, func(x, y protocol.Touched) int {
		return cmp.Or(cmp.Compare(x.User, y.User), cmp.Compare(x.Name, y.Name))
	})
	wire.Reply(w, http.StatusOK, trial)
	return nil
}

// play carries out a command on a copy of the ledger.
func play(l *ledger.Ledger, c ledger.Command, at time.Time) error {
	data, err := ledger.Encode(c)
	if err != nil {
		return err
	}
	if refusal := l.Apply(l.Index()+1, at, data).Refusal; refusal != nil {
		return refusal
	}
	return nil
}

// warnOfSettings returns the warnings of a file, and of what does not fit this cluster.
func (a *Cluster) warnOfSettings(s *request.SettingsFile) []string {
	unmet := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) request.UnmetSettings { return request.FindUnmetSettings(l, s.Settings) })
	warnings := slices.Concat(s.Warnings, unmet.Warnings(), a.warnOfDiskBuffer(s.Buffer.Disk))
	for _, tie := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []request.OptionTie { return request.FindOptionTies(l, s.Settings) }) {
		warnings = append(warnings, tie.Problem+": "+tie.Advice)
	}
	for _, user := range a.findStrangers(s.Limits) {
		warnings = append(warnings, fmt.Sprintf(`"limits" has an entry for %q, but neither the cluster nor host %s knows a user of that name, and no container has that account: see "ddocker user ls"`, user, a.Cfg.Name))
	}
	if s.Limits != nil && s.Stopped != settings.StoppedRests {
		warnings = append(warnings, `stopped containers keep their GPUs and are never preempted, whatever "limits" says: "ddocker config set stopped rest" makes them release their resources`)
	}
	return append(warnings, a.warnOfUsersVolumes(s.Shared.Volumes())...)
}

// findStrangers returns the first names in the limits that are probably mistyped. Names that the present limits lack come first.
func (a *Cluster) findStrangers(limits settings.Limits) (strangers []string) {
	accounts, present := ledger.See(a.Cfg.Log, (*ledger.Ledger).Accounts), ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings).Limits
	var added, kept []string
	for _, user := range slices.Sorted(maps.Keys(limits)) {
		switch _, isPresent := present[user]; {
		case user == settings.Everybody || accounts[user]:
		case isPresent:
			kept = append(kept, user)
		default:
			added = append(added, user)
		}
	}

	for _, user := range append(added, kept...) {
		if err := a.checkKnown(user); wire.IsUnknown(err) || wire.IsRefused(err, ledger.Invalid) {
			strangers = append(strangers, user)
		}
		if len(strangers) == maxStrangers {
			break
		}
	}
	return strangers
}

// warnOfUsersVolumes names the volumes of ordinary users that additional_options give to everybody.
func (a *Cluster) warnOfUsersVolumes(names []string) (warnings []string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range names {
			if o := l.VolumeNamed(l.FindVolume(l.AdminVolumeNames(), ledger.VolumeName(name))); o != nil && !fleet.Common(l, o.Owner) {
				warnings = append(warnings, fmt.Sprintf(`"additional_options" give volume %s to all users, but it belongs to %s, who can change and remove it: `+
					`choose another name, or make it the lab's with "ddocker chown root volume %[1]s"`, name, o.Owner))
			}
		}
	})
	return warnings
}

// warnOfHardLimits names the containers of each account that is beyond its hard limit.
func warnOfHardLimits(l *ledger.Ledger) (warnings []string) {
	names := map[string][]string{} // by account
	for _, node := range l.NodeIDs() {
		for _, p := range l.SelectOn(node, l.IsBeyondHardLimit) {
			names[p.CountsFor()] = append(names[p.CountsFor()], p.Name)
		}
	}
	for _, account := range slices.Sorted(maps.Keys(names)) {
		warnings = append(warnings, fmt.Sprintf(`the --rm and compose containers of %s are on more GPUs than "hard_gpus" allows, and are never preempted: ask their owner to stop some of %s`,
			account, strings.Join(slices.Sorted(slices.Values(names[account])), ", ")))
	}
	return warnings
}
