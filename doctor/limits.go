package doctor

import (
	"fmt"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

const (
	// warnPercent is how full a limit is when doctor complains.
	warnPercent = 80
	// listRowSize is a generous size of a container's row in a list, in bytes.
	listRowSize = 2000
	// maxEnded is how many ended containers an engine lists in about five seconds.
	maxEnded = 1250

	listOldJobs = `"ddocker jobs prune --all-users --older 365d --dry-run" lists old jobs`
)

// Limit is a bound on things that accumulate.
type Limit struct {
	ledger.Fill
	things, consequence, cure string
}

// MeasureLimits returns the limits of the whole cluster. The manual lists the same in docs/admin/lab-settings.md.
func MeasureLimits(l *ledger.Ledger, self string, now time.Time) []Limit {
	containers := ledger.Fill{Max: protocol.MaxListSize / listRowSize}
	for _, node := range l.NodeIDs() {
		containers.Used += len(l.Live(node)) + l.CountDormant(node)
	}

	return []Limit{
		{l.DatasetFill(), "dataset versions", "new versions and jobs with --output are refused",
			`"ddocker dataset prune --all-users --older 30d --dry-run" lists the versions that could go, and says why others are kept`},
		{containers, "containers", `"ddocker ps -a" and snapshots may fail`, listOldJobs},
		{l.PortFill(), "host ports", "containers that publish ports may fail to start",
			`lower the first port with "ddocker config set start_port_num PORT". Stopped containers keep the ports that the cluster chose for them`},
		{l.SubnetFill(self), "subnets", "new networks are limited to one host",
			`"ddocker network prune --all-users --dry-run" lists unused networks; or ` + anotherPool},
		{l.ObjectFill(), "volumes and networks", "new volumes and networks are refused",
			`"ddocker volume prune --all-users --dry-run" lists unused anonymous volumes. Those of a job are unused once the job is removed: ` + listOldJobs},
		{l.UserFill(), "users", "new users are refused", `look for people who have left in "ddocker user ls"`},
		{l.KeyFill(now), "login files of one user", "each new file ends that user's oldest",
			`see "ddocker user keys", and add a separate user for each person or program`},
	}
}

func isNear(f ledger.Fill) bool { return f.Used > 0 && f.Used*100 >= f.Max*warnPercent }

func nearLimits(c *Cluster) (found []complaint) {
	for _, limit := range c.Limits {
		if isNear(limit.Fill) {
			problem := fmt.Sprintf("the cluster uses %d of at most %d %s; at the limit, %s", limit.Used, limit.Max, limit.things, limit.consequence)
			found = append(found, complaint{Problem: problem, Advice: limit.cure})
		}
	}

	for _, h := range c.Hosts {
		total, cures := 0, []string{}
		for cause, count := range h.Ended {
			total += count
			if count > 0 {
				cures = append(cures, fmt.Sprintf("%d %s", count, endedCause(cause).explain()))
			}
		}
		if isNear(ledger.Fill{Used: total, Max: maxEnded}) {
			problem := fmt.Sprintf("up to %d ended containers are not archived, which slows down the host's Docker Engine", total)
			found = append(found, complaint{Host: h.Name, Problem: problem, Advice: strings.Join(cures, ". ")})
		}
	}
	return found
}

// endedCause says why an ended container is still in its engine.
type endedCause int

const (
	causeNoJob endedCause = iota
	causeBackup
	causeOnHost // the ledger does not know more
)

// EndedContainers counts the ended containers of a host that are not archived, by cause.
type EndedContainers [causeOnHost + 1]int

// CountEnded returns the EndedContainers of a node.
func CountEnded(l *ledger.Ledger, node string) (ended EndedContainers) {
	for _, p := range l.Live(node) {
		// The ledger does not learn of the end of a container that has nothing to give back.
		mayHaveEnded := p.State() == ledger.StateHolding && p.Job == nil && !p.Occupies()
		switch {
		case p.State() != ledger.StateResting && !mayHaveEnded, p.Archive != nil:
		case p.Job == nil:
			ended[causeNoJob]++
		case p.Backup != nil:
			ended[causeBackup]++
		default:
			ended[causeOnHost]++
		}
	}
	return ended
}

func (c endedCause) explain() string {
	switch c {
	case causeNoJob:
		return `belong to no job: "ddocker container prune --all-users --dry-run" lists those that have ended`
	case causeBackup:
		return `have backups, which their owners can turn off: see "ddocker backup"`
	}
	return "are yet to be archived, or cannot be: if their number does not fall, " + listOldJobs
}
