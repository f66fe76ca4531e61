package setup

import (
	"fmt"
	"slices"
	"strings"
)

// action is what setup does with a host.
type action int

const (
	keep      action = iota // nothing, and that is as wanted
	refuse                  // nothing, because something is in the way
	found                   // found the cluster
	join                    // join it
	start                   // start the agent of a member
	upgrade                 // restart it with this release
	leave                   // let it leave
	forget                  // have another host remove it
	uninstall               // stop its agent, and remove the program
)

// target is a host with all that one run knows of it.
type target struct {
	Host
	facts
	*session
	unseen error // why there are no facts

	action action
	will   string // the action in words
	kind   string // what to install first; empty: nothing
	// clientKind is the kind of the clients for laptops to install last; empty: none.
	clientKind string
	warnings   []string // what the action will break
	admins     []string // its accounts that get the admin role
	seesMoves  bool     // containers or volumes are moving in its cluster

	did    string // the result in words
	failed bool
}

func (t *target) String() string { return t.Host.Host }

func (t *target) plan(a action, format string, args ...any) {
	t.action, t.will = a, fmt.Sprintf(format, args...)
}

// is reports whether a node stands for this host, or did before the host was reinstalled.
func (t *target) is(n node) bool {
	switch {
	case t.id != "":
		return n.ID == t.id
	case t.unseen == nil:
		return n.Name == t.name && n.State == "down"
	}
	short, _, _ := strings.Cut(t.machine(), ".")
	return n.Name == t.machine() || n.Name == short || withoutPort(n.Address) == t.machine()
}

func (t *target) sameMachine(o *target) bool { return t.mark != "" && t.mark == o.mark }

func first(all []*target, wanted func(*target) bool) *target {
	if i := slices.IndexFunc(all, wanted); i >= 0 {
		return all[i]
	}
	return nil
}

func those(all []*target, actions ...action) []*target {
	return slices.DeleteFunc(slices.Clone(all), func(t *target) bool { return !slices.Contains(actions, t.action) })
}

// findSponsor returns the member through which setup speaks to the cluster of the file: the one to
// which its first host belongs. It returns nil and no error only if it is sure that no host of the
// file is in any cluster.
func findSponsor(all []*target) (*target, error) {
	master := all[0]
	if t := first(all, func(t *target) bool { return slices.ContainsFunc(t.nodes, master.is) }); t != nil {
		return t, nil
	}
	if master.cluster != "" {
		return master, nil
	}
	if t := first(all, func(t *target) bool { return t.cluster != "" }); t != nil {
		return nil, fmt.Errorf("%s is in a cluster, and the file's first host, %s, is not known to be in it. If you mean that cluster, make %[1]s the \"master\" of the file; if not, take %[1]s out of the file", t, master)
	}
	if t := first(all, func(t *target) bool { return t.unseen != nil || t.listening }); t != nil {
		return nil, fmt.Errorf("no cluster was created, because %s may already be in one: fix the problem that the table shows, or remove that host from the file", t)
	}
	return nil, nil
}

// decide gives each host its action, and returns the sponsor, which may be the founder. After an
// error nothing may be done.
func decide(all []*target, r *release, upgrading bool) (*target, error) {
	sponsor, err := findSponsor(all)
	for i, t := range all {
		same := first(all[:i], t.sameMachine)
		twin := first(all[:i], func(o *target) bool { return o.name == t.name && (t.id == "" || o.id == t.id) })
		switch {
		case t.unseen != nil:
			t.plan(refuse, "be left out: %v", t.unseen)
		case same != nil:
			t.plan(keep, "be left out: it is the same machine as %s", same)
		case twin != nil:
			t.plan(refuse, "stay out: it calls itself %s, as %s does. To rename it: %s", t.name, twin, renameCommand)
		case t.cluster == "" && upgrading:
			t.plan(keep, "stay out: it joins when setup runs without --upgrade")
		case t.cluster == "":
			t.planEntry(r, sponsor)
		case sponsor == nil:
			t.plan(keep, "stay in its cluster")
		case t.cluster != sponsor.cluster:
			t.plan(refuse, "stay out: it is in another cluster than %s. To remove it from that cluster: %s", all[0], t.leaveCommand())
		default:
			t.planMember(r, upgrading)
		}
	}
	if err == nil && sponsor == nil {
		sponsor, err = all[0], all[0].planFounding(upgrading)
	}
	if err != nil {
		for _, t := range those(all, join) {
			t.plan(keep, "wait")
		}
	}
	return sponsor, err
}

func (t *target) leaveCommand() string {
	if len(t.nodes) == 1 { // the last host cannot leave
		return fmt.Sprintf("sudo systemctl stop 'ddocker.*' && sudo ddocker dismantle && %s", t.setAsideCommand())
	}
	return "sudo ddocker leave"
}

// setAsideCommand empties the data directory, which may be a mount point.
func (t *target) setAsideCommand() string {
	return fmt.Sprintf("sudo sh -c 'mv %s/* $(mktemp -d %[1]s.old-XXX)'", t.data)
}

// planFounding is for the file's first host alone, so that all runs choose the same.
func (t *target) planFounding(upgrading bool) error {
	switch {
	case upgrading:
		return fmt.Errorf("%s is in no cluster: run setup without --upgrade", t)
	case t.action != join:
		return fmt.Errorf("%s cannot create the cluster: fix the problem that the table shows, or make another host the \"master\" of the file", t)
	case t.parted:
		return fmt.Errorf("%s was in a cluster: make a host of that cluster the \"master\" of the file. To create a new cluster instead, run there: %s", t, t.setAsideCommand())
	case t.joins != "":
		return fmt.Errorf("%s is set to join %s: make that host the \"master\" of the file. To create a new cluster instead, delete DDOCKER_JOIN in its /etc/default/ddocker", t, t.joins)
	}
	t.plan(found, "found the cluster")
	return nil
}

func (t *target) planEntry(r *release, sponsor *target) {
	kind, obstacle := r.kindFor(t.facts)
	switch {
	case t.lacks() != "":
		t.plan(refuse, "stay out: %s", t.lacks())
	case obstacle != "":
		t.plan(refuse, "stay out: %s", obstacle)
	case sponsor != nil && slices.ContainsFunc(sponsor.nodes, func(n node) bool { return n.Name == t.name }):
		t.plan(refuse, "stay out: the cluster has a host %s. If that was this machine, run setup with --remove %[1]s first; if not, rename it: %s", t.name, renameCommand)
	case sponsor != nil && len(sponsor.nodes) > 0 && !slices.ContainsFunc(sponsor.nodes, node.isInUpgradedCluster):
		t.plan(refuse, "stay out: the cluster has an earlier release. Run setup with --upgrade first")
	case t.parted:
		t.plan(join, "join again")
	default:
		t.plan(join, "join")
	}
	t.kind = kind
}

func (t *target) planMember(r *release, upgrading bool) {
	kind, obstacle := r.kindFor(t.facts)
	byHand := t.running == "" && t.listening
	stopped := len(t.nodes) == 0 && !byHand
	current := r.isOn(t.facts) && (t.running == "" || t.running == t.installed)
	switch install := upgrading && !current || stopped && t.installed == ""; {
	case install && obstacle != "":
		t.plan(refuse, "stay as it is: %s", obstacle)
	case install && byHand:
		t.plan(refuse, "stay as it is: its agent was not started by ddocker.service. Stop the agent, and run setup again")
	case install && stopped:
		t.kind = kind
		t.plan(start, "start its agent, with %s", r.version)
	case install:
		t.kind = kind
		t.plan(upgrade, "upgrade from %s to %s", t.runs(), r.version)
	case stopped:
		t.plan(start, "start its agent")
	case !t.enabled && !byHand:
		t.plan(start, "start its agent at every boot")
	case !current:
		t.plan(keep, "stay a member, with %s; --upgrade installs %s", t.runs(), r.version)
	default:
		t.plan(keep, "stay a member")
	}
}

// runs returns the version of the agent, which may not be that on the disk.
func (t *target) runs() string {
	if i := slices.IndexFunc(t.nodes, t.is); i >= 0 {
		return t.nodes[i].Version
	}
	return t.version
}
