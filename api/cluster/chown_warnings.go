package cluster

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// A container starts only with what its owner may use. Things are given away one kind at a time, so a change
// that keeps a container from starting is not refused, but reported.

// splitWarnings names the containers that have another owner than a network or volume of theirs, because one of
// the two is among the things, and the jobs that have several owners.
func (a *Cluster) splitWarnings(owner string, things []ledger.Belonging) (warnings []string) {
	isShared := a.findShared(owner)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		called := map[ledger.Kind]ledger.VolumeNames{ledger.Volume: l.AdminVolumeNames()}
		check := func(p *ledger.Placement, o *ledger.Object) {
			if o != nil && o.Owner != "" && o.Owner != p.Owner && !fleet.Common(l, p.Owner) && !isShared(l, o.Kind, o.Name) {
				warnings = append(warnings, fmt.Sprintf("container %s of %s uses %s %s of %s, and cannot start again until both have one owner: see \"ddocker chown --help\"",
					p.Name, p.Owner, o.Kind, called[o.Kind].Of(o.Name), o.Owner))
			}
		}
		for _, d := range l.PendingOutputs() {
			if members := l.Members(d.Output.Job); len(members) > 0 && members[0].Owner != d.Owner {
				warnings = append(warnings, fmt.Sprintf(`job %s of %s cannot write its output to dataset %s of %s until both have one owner: see "ddocker chown --help"`,
					d.Output.Job, members[0].Owner, d.Name, d.Owner))
			}
		}
		for _, b := range things {
			if o := l.Object(b.Kind, b.Key); o != nil {
				for _, p := range l.UsersOf(o) {
					check(p, o)
				}
			} else if p := l.Placement(b.Key); p != nil && b.Kind == ledger.KindContainer {
				warnings = append(warnings, listJobSplits(l, p)...)
				for _, name := range p.Volumes {
					check(p, l.Object(ledger.Volume, name))
				}
				for _, name := range p.Networks {
					check(p, l.Object(ledger.Network, name))
				}
			}
		}
	})
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// listJobSplits returns warnings if a container's job, or a job that it runs after, has a member of another user.
func listJobSplits(l *ledger.Ledger, p *ledger.Placement) (warnings []string) {
	if p.Job == nil {
		return nil
	}
	check := func(job, problem string) {
		if slices.ContainsFunc(l.Members(job), func(m *ledger.Placement) bool { return m.Owner != p.Owner }) {
			warnings = append(warnings, fmt.Sprintf(`job %s %s: "ddocker chown %s container %s" gives all of job %[4]s`, p.Job.Name, problem, p.Owner, job))
		}
	}
	check(p.Job.Name, "now has members of several users")
	for _, d := range p.Job.After {
		check(d.Job, "cannot wait for another user's job")
	}
	return warnings
}

// containerWarnings names the containers among the things that have secrets, or mount a path which their new owner
// may not, as far as their hosts answer.
func (a *Cluster) containerWarnings(c *fleet.Call, owner string, things []ledger.Belonging) (warnings []string) {
	names := map[string]string{} // by the containers' IDs
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, b := range things {
			if p := l.Placement(b.Key); p != nil && b.Kind == ledger.KindContainer && l.RoleOf(owner) != ledger.Admin {
				names[p.Container] = p.Name
			}
		}
	})
	if len(names) == 0 {
		return nil
	}
	set := ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings)
	allowed := set.Roots(owner)
	if shared, err := a.Local.SharedRequest(set, owner); err == nil {
		allowed = append(allowed, shared.Sources()...)
	}
	for _, one := range a.Hosts.Each(c.Context(), wire.PathContainers, url.Values{"all": {"1"}}) {
		var list []struct {
			ID     string
			Labels map[string]string
			Mounts []struct{ Type, Source string }
		}
		json.Unmarshal(one.Body, &list) // a host that does not answer has none
		for _, r := range list {
			if secrets := engine.SecretNames(r.Labels[protocol.LabelSecrets]); names[r.ID] != "" && len(secrets) > 0 {
				warnings = append(warnings, fmt.Sprintf("container %s has the secrets %.200q, which %s can now read: its previous owner may want to revoke them", names[r.ID], strings.Join(secrets, ","), owner))
			}
			for _, m := range r.Mounts {
				isHostPath := m.Type == admission.MountBind && m.Source != a.Cfg.Socket && !engine.IsDataLink(m.Source)
				if names[r.ID] != "" && isHostPath && !request.BelowAny(m.Source, allowed) {
					warnings = append(warnings, fmt.Sprintf("container %s mounts %s, which is not in \"bind_roots\" for %s: it cannot start again; see \"ddocker config show\"", names[r.ID], m.Source, owner))
				}
			}
		}
	}
	return warnings
}
