package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"ddocker/protocol"
)

// check judges the facts of one host, or compares hosts, or does both.
type check struct {
	name    string // also in the API and in metrics, so it must not change
	host    func(*Facts) []complaint
	cluster func(*Cluster) []complaint
}

// checks has causes before their effects, because complaints are shown in this order.
var checks = []check{
	{"agent", agentDown, silentHosts},
	{"engine", engineFaults, nil},
	{"data", archiveFaults, missingData},
	{"backups", nil, faultyBackups},
	{"failover", nil, unprotectedContainers},
	{"driver", driverFaults, nil},
	{"driver-updates", driverUpdates, nil},
	{"cards", gpuFaultsAndDrains, nil},
	{"toolkit", toolkitOrSnapFaults, nil},
	{"runc", runcFaults, nil},
	{"card-access", lostAccess, nil},
	{"disk", diskFaults, nil},
	{"inodes", fewInodes, nil},
	{"copies", copiesOfHost, uncopiedDatasets},
	{"memory", memoryKills, nil},
	{"clock", wrongClock, nil},
	{"port", nil, closedPorts},
	{"relay-ports", blockedRelays, nil},
	{"relay-rules", relayRules, nil},
	{"mtu", nil, packetSizes},
	{checkSpreadHost, spreadFaults, plainPackets},
	{checkSpreadPort, spreadPort, silentTunnels},
	{"network-mtu", nil, spreadPacketSizes},
	{"network-subnets", overlaps, poolFaults},
	{"isolation", exposedContainers, nil},
	{"user-ids", nil, userNumbers},
	{"mounts", brokenMounts, differentMounts},
	{"docker-group", dockerGroup, nil},
	{"engine-tcp", openEngine, nil},
	{"user-rights", nil, riskySettings},
	{"settings", unappliedSettings, unmetSettings},
	{"python-options", nil, optionsThatBreakPython},
	{"leader", nil, noLeader},
	{"versions", nil, mixedVersions},
	{"zones", nil, votersInOneZone},
	{"certificate", oldCertificate, nil},
	{"expiry", nil, expiringKeys},
	{"limits", nil, nearLimits},
	{"notify", failingWebhooks, nil},
}

type complaint = protocol.Complaint

// maxComplaints bounds the complaints of one check about one host.
const maxComplaints = 20

// Names returns the names of all checks.
func Names() (names []string) {
	for _, c := range checks {
		names = append(names, c.name)
	}
	return names
}

// JudgeHost returns what is wrong with one host, and its notes. A fact that could not be read is a complaint, too.
func JudgeHost(f *Facts) (all []protocol.Complaint) {
	for _, c := range checks {
		var found []complaint
		if why := f.Unread[c.name]; why != "" {
			found = one("could not check "+c.name+": "+why, "", "fix that error, or try again when the host is less busy")
		}
		if c.host != nil {
			found = append(found, c.host(f)...)
		}
		complaints, notes := SplitNotes(found)
		for _, x := range append(limit(complaints), limit(notes)...) {
			x.Host, x.Check = f.Name, c.name
			all = append(all, plain(x))
		}
	}
	return all
}

// limit replaces what is beyond maxComplaints with its number.
func limit(found []complaint) []complaint {
	more := len(found) - maxComplaints
	if more <= 0 {
		return found
	}
	return append(found[:maxComplaints], complaint{Problem: fmt.Sprintf("%d more of this kind", more), Advice: `fix the problems above, and run "ddocker doctor" again`, Note: found[0].Note})
}

// SplitNotes separates the notes from the complaints. Complaints is not nil.
func SplitNotes(all []protocol.Complaint) (complaints, notes []protocol.Complaint) {
	complaints = []complaint{}
	for _, x := range all {
		if x.Note {
			notes = append(notes, x)
		} else {
			complaints = append(complaints, x)
		}
	}
	return complaints, notes
}

// JudgeCluster returns the hosts' own complaints, and those that come from comparing them.
func JudgeCluster(c *Cluster) protocol.Checks {
	result := protocol.Checks{Names: Names()}
	for _, h := range c.reporting() {
		result.Hosts++
		result.Complaints = append(append(result.Complaints, h.Complaints...), h.Notes...)
		if result.Looked.IsZero() || h.Looked.Before(result.Looked) {
			result.Looked = h.Looked
		}
	}
	for _, check := range checks {
		if check.cluster == nil {
			continue
		}
		for _, x := range check.cluster(c) {
			x.Check = check.name
			result.Complaints = append(result.Complaints, plain(x))
		}
	}
	slices.SortStableFunc(result.Complaints, func(a, b complaint) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), slices.Index(result.Names, a.Check)-slices.Index(result.Names, b.Check))
	})
	result.Complaints, result.Notes = SplitNotes(result.Complaints)
	return result
}
