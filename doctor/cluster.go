package doctor

import (
	"fmt"
	"slices"
	"strings"

	"ddocker/consensus"
	"ddocker/consensus/ledger"
)

const (
	restartAgent = "systemctl restart ddocker"
	// restartIfEnabled does not found a second cluster on a host that was reinstalled.
	restartIfEnabled = "systemctl is-enabled ddocker && " + restartAgent
	// MachineUp begins the Silence of a host that refuses connections.
	MachineUp = "the machine is up"
)

func agentDown(f *Facts) []complaint {
	if f.AgentDown == "" {
		return nil
	}
	if f.NonMember != "" { // an agent that starts here may found a second cluster
		return one(f.AgentDown+"; "+f.NonMember, "", `to check an existing cluster, run "ddocker -H ssh://HOST doctor"; `+
			`to create a cluster or add this machine to one, run "ddocker setup info.json"`)
	}
	return one(f.AgentDown+"; only this machine was checked, without its GPUs", restartAgent,
		`containers keep running; "journalctl -u ddocker" says what happened; to check the rest of the cluster, run "ddocker -H ssh://HOST doctor"`)
}

func silentHosts(c *Cluster) (found []complaint) {
	barred := map[*Host]bool{}
	for _, r := range c.routes() {
		barred[r.to] = barred[r.to] || r.from == c.Self && (!r.TCP || r.Stalls && r.UDP)
	}
	cutOff := !slices.ContainsFunc(c.Hosts, func(h *Host) bool { return h != c.Self && (h.Silence == "" || strings.HasPrefix(h.Silence, MachineUp)) })
	for _, h := range c.Hosts {
		x := complaint{Host: h.Name, Problem: "the host does not answer, and was not checked: " + h.Silence}
		switch {
		case h.Silence == "":
			continue
		case barred[h]:
			x.Problem, x.Advice = "its agent runs, but "+c.Self.Name+" cannot reach it, so the host was not checked", "fix the network between the two hosts"
		case strings.Contains(h.Silence, "certificate"):
			x.Command, x.Advice = setClock, "check the clock of "+c.Self.Name+", too"
		case strings.HasPrefix(h.Silence, MachineUp):
			x.Command, x.Advice = restartIfEnabled, `"journalctl -u ddocker" says what happened; if the machine was reinstalled, use "ddocker setup"`
		case cutOff:
			x.Advice = "no other host answers, so check the network of " + c.Self.Name + ` first; then run "ddocker doctor" on ` + h.Name
		default:
			x.Command = restartIfEnabled
			x.Advice = fmt.Sprintf(`also check its power, its cable and port %d; if the host is permanently gone, run "ddocker node rm %s". `+
				`Users need not wait for that: "ddocker why NAME" tells them how to restore a container elsewhere or give it up`, h.Address.Port(), h.Name)
		}
		found = append(found, x)
	}
	return found
}

func noLeader(c *Cluster) []complaint {
	if c.Leader {
		return nil
	}
	var why consensus.NoLeaderError
	for _, h := range c.Hosts {
		if !h.Voter {
			continue
		}
		if why.Voters++; !h.Alive || h.Silence != "" {
			why.Down = append(why.Down, h.Name)
		}
	}
	advice := `bring the voters back; if their addresses have changed, restart the agents with DDOCKER_JOIN set to another host's new address; ` +
		`if most are permanently lost, see "ddocker raft recover --help"`
	if !why.LacksQuorum() {
		advice = "try again in a few seconds: an election may be under way"
	}
	return []complaint{{Host: c.Self.Name, Problem: why.Error(), Advice: advice}}
}

// compareVersions orders hosts by the age of their programs, as far as that shows. Builds without a
// release number have no order.
func compareVersions(a, b *Host) int {
	numbers := func(h *Host) []int {
		n := make([]int, 4) // as in v1.2.3-4-gabcdef
		if read, _ := fmt.Sscanf(strings.TrimPrefix(h.Version, "v"), "%d.%d.%d-%d", &n[0], &n[1], &n[2], &n[3]); read < 2 {
			return nil
		}
		return n
	}
	return slices.Compare(numbers(a), numbers(b))
}

func mixedVersions(c *Cluster) (found []complaint) {
	hosts := c.reporting()
	if len(hosts) == 0 {
		return nil
	}
	newest := slices.MaxFunc(hosts, compareVersions)
	hosts = slices.DeleteFunc(hosts, func(h *Host) bool { return compareVersions(h, newest) < 0 })
	version, on := commonest(hosts, func(h *Host) string { return h.Version })
	for _, h := range c.Hosts {
		x := complaint{
			Host: h.Name, Problem: fmt.Sprintf("its ddocker has version %s, but the version on %s is %s", h.Version, some(on), version),
			Advice: `run "ddocker setup --upgrade info.json" with the newest ddocker`,
		}
		switch {
		case h.Report == nil || h.Version == version:
			continue
		case h.Replaced:
			x.Command, x.Advice = restartAgent, "another version is already installed there and only needs this restart; containers keep running"
		}
		found = append(found, x)
	}
	return found
}

// votersInOneZone complains if one zone has most votes although they could be spread better. The
// cluster spreads them by itself, unless administrators have said who votes.
func votersInOneZone(c *Cluster) []complaint {
	voters := slices.DeleteFunc(slices.Clone(c.Hosts), func(h *Host) bool { return !h.Voter })
	zone, names := commonest(voters, func(h *Host) string { return h.Zone })
	if zone == "" || 2*len(names) <= len(voters) {
		return nil
	}
	votes := map[string]int{}
	for _, h := range voters {
		votes[h.Zone]++
	}
	var others, commands []string
	for _, h := range c.Hosts {
		better := !h.Voter && h.Alive && h.Zone != "" && votes[h.Zone]+1 < len(names)
		if better {
			others = append(others, h.Name)
		}
		if better && h.Vote == ledger.Never && len(others) <= len(voters) || h.Zone == zone && h.Vote == ledger.Always {
			commands = append(commands, "ddocker raft demote --auto -y "+h.Name)
		}
	}
	if len(others) == 0 {
		return nil
	}
	return []complaint{{
		Host: names[0], Problem: fmt.Sprintf("%d of %d voters are in zone %s (%s), so the cluster stops if that zone fails; %s could vote instead", len(names), len(voters), zone, some(names), some(others)),
		Command: strings.Join(commands, " && "), Advice: `the cluster rebalances the votes by itself: watch "ddocker raft peers"`,
	}}
}

// oldCertificate complains in the last sixth of a certificate's life. It is renewed before the last
// fifth.
func oldCertificate(f *Facts) []complaint {
	if f.CertificateEnd.IsZero() || f.CertificateEnd.Sub(f.Now) > f.CertificateLife/6 {
		return nil
	}
	return one("its certificate was not renewed: other hosts will refuse it after "+f.CertificateEnd.Local().Format("Jan 2 15:04 MST"), "",
		`bring back a host that can sign certificates (see "ddocker ca ls"); "journalctl -u ddocker" says why the renewal fails`)
}
