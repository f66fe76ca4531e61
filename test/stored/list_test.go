package stored

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
)

// listing collects the facts of a ledger in the words of the step "list" of test/release/story.sh.
type listing struct {
	*ledger.Ledger
	level int // of the release: what it could not list is left out
	facts strings.Builder
}

func list(l *ledger.Ledger, level int, now time.Time) string {
	s := &listing{Ledger: l, level: level}
	s.hosts()
	s.settingsAndUsers()
	s.containers(now)
	s.objects()
	s.jobs()
	s.backups()
	s.datasets()
	return s.facts.String()
}

func (s *listing) add(words ...any) {
	s.facts.WriteString(strings.TrimSpace(fmt.Sprintln(words...)) + "\n")
}

func (s *listing) hosts() {
	for _, n := range s.Nodes() {
		state := "alive"
		if n.Drained != "" {
			state = "drained"
		}
		var labels []string
		for _, key := range slices.Sorted(maps.Keys(n.Labels)) {
			labels = append(labels, fmt.Sprintf("%q:%q", key, n.Labels[key]))
		}
		s.add("host", n.Name, n.Node, state, "{"+strings.Join(labels, ",")+"}")

		if n.DrainReason != "" {
			s.add("drain", n.Name, n.DrainReason)
		}
		for _, d := range n.DrainedGPUs {
			s.add("drain", n.Name, d.UUID, d.Reason)
		}
	}

	for _, h := range s.Hosts() {
		s.add("free", h.Name, h.FreeMilliCPU(), h.FreeMemory())
	}
}

func (s *listing) settingsAndUsers() {
	for line := range strings.Lines(string(s.Settings().Format())) {
		// Level 6 had no setting "stopped", and always held.
		if strings.Contains(line, `"`) && !strings.Contains(line, `"stopped": "hold"`) {
			s.add("setting", strings.Trim(line, " ,\n"))
		}
	}
	for _, u := range s.Users() {
		s.add("user", u.Name, u.Role, len(u.Keys))
	}
	for _, token := range s.Tokens() {
		s.add("token", token.Hash[:12], token.Uses)
	}
}

func (s *listing) containers(now time.Time) {
	for _, n := range s.Nodes() {
		for _, c := range n.Observed.Containers {
			s.add("container", c.Name, n.Name, "-", c.ID)
		}
		for _, p := range s.Placed(n.Node) {
			s.add("container", p.Name, n.Name, p.Owner, p.Container)
			s.grant(p, n)
			if p.Failover != 0 {
				s.add("failover", p.Name, p.Failover)
			}
			if p.Archive != nil {
				s.add("archived", p.Name)
			}
		}
	}

	for _, p := range s.Queue(now) {
		s.add("queued", p.Name)
	}
}

func (s *listing) grant(p *ledger.Placement, n *ledger.Node) {
	for _, port := range p.Grant.Ports {
		s.add("port", p.Name, fmt.Sprintf("%d->%d/%s", port.Host, port.Container, port.Proto))
	}
	for _, gpu := range n.Capacity.GPUs {
		if slices.Contains(p.Grant.GPUs, gpu.UUID) {
			s.add("gpu", p.Name, gpu.Index)
		}
	}
}

func (s *listing) objects() {
	for _, o := range s.Objects(ledger.Volume) {
		s.add("volume", o.Name, s.NodeName(o.Holder()), o.Owner)
	}
	for _, o := range s.Objects(ledger.Network) {
		s.add("network", o.Name, o.ID, o.Owner)
	}
	for _, image := range s.Images() {
		if !strings.HasPrefix(image.Name, "code.ddocker/archive/") {
			s.add("image", image.Name, image.ID, image.Owner)
		}
	}
}

func (s *listing) jobs() {
	for name, members := range s.Jobs() {
		var waits, runs, done, failed int
		for _, p := range members {
			switch {
			case p.HasQueueEntry():
				waits++
			case p.End == nil:
				runs++
			case p.End.Code == 0:
				done++
			default:
				failed++
			}
		}
		s.add("job", name, waits, runs, done, failed)
	}
}

func (s *listing) backups() {
	for _, subject := range s.AllBackedUp() {
		thing, backup, points := subject.Thing(), subject.BackupRecord(), s.PointsOf(subject)
		// The rise gives each volume of a container with a backup one of its own.
		if s.level < 30 && backup.ForContainers {
			continue
		}

		every, host := "off", ""
		if backup.Every > 0 && !backup.Removed {
			every = fmt.Sprint(backup.Every.Hours(), "h")
		}
		if len(points) > 0 {
			host = s.NodeName(points[0].Node)
		}

		if thing.Kind == ledger.Volume {
			s.add("volume-backup", thing.Name, thing.Owner, every, host)
		} else {
			s.add("backup", thing.Name, every, host)
		}
		if s.level >= 30 {
			for _, point := range points {
				s.add("point", thing.Name, point.Index, s.NodeName(point.Node))
			}
		}
	}
}

func (s *listing) datasets() {
	for _, d := range s.Datasets() {
		version := fmt.Sprint(d.Name, "@", d.Number)
		s.add("dataset", version, d.Owner, d.ID)
		if s.level >= 35 {
			s.add("sharing", version, d.Sharing)
		}
	}
}
