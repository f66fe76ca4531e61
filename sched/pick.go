package sched

// Load is the last known load of a host, from gossip. It is a hint: it may be old or missing.
type Load struct {
	// CPU and Memory are the usage in percent of the whole host, 0 to 100.
	CPU, Memory int
	// Wait is how many seconds a container must wait on this host until its image has arrived.
	Wait int
	// FreeDisk is how many bytes are free on its fullest disk; 0: not known.
	FreeDisk int64
}

// Pick returns at most n hosts that fit the request, best first. If none fits, it returns what each
// host lacks. These criteria count, in this order:
//
//   - hosts that meet more of the rules that the request prefers
//   - for a share, hosts on which it joins a fuller shared GPU
//   - hosts on which it gets smaller GPUs
//   - hosts with fewer free GPUs: idle GPUs stay free for requests that need them, and
//     large free groups of GPUs for requests that need many
//   - emptier hosts, so that containers spread; a second of waiting for the image counts
//     like one percent of load
//   - the order in hosts
//
// Pick calls load with the ID of each host that fits; load may be nil. It costs one Fit per host.
func Pick(hosts []*Host, load func(id string) Load, r *Request, n int) ([]*Host, *NoFit) {
	best := make([]ranked, 0, n+1)
	noFit := &NoFit{Request: r}
	for _, h := range hosts {
		if shortage, ok := Fit(h, r); !ok {
			noFit.Shortages = append(noFit.Shortages, shortage)
			continue
		}
		c := ranked{host: h, unmet: r.CountUnmet(h, true), slack: h.Slack(r)}
		if c.slack == NoSlack {
			c.size, c.spare = h.GPUSize(r), h.FreeGPUs("")
		}
		var known Load
		if load != nil {
			known = load(h.ID)
		}
		// Each container counts as one percent. Even a container that asks for nothing uses
		// something, and the known load is some seconds old.
		c.full = max(known.percent(), h.percent()) + h.Held.Containers + known.Wait
		best = insert(best, c, n)
	}
	if len(best) == 0 {
		return nil, noFit
	}
	picked := make([]*Host, len(best))
	for i := range best {
		picked[i] = best[i].host
	}
	return picked, nil
}

// CountUnmet returns how many of the request's preferred rules the host does not meet.
func (r *Request) CountUnmet(h *Host, withWeak bool) (n int) {
	for i := range r.Prefer {
		if rule := &r.Prefer[i]; (withWeak || !rule.Weak) && !rule.meets(h) {
			n++
		}
	}
	return n
}

type ranked struct {
	host  *Host
	unmet int   // preferred rules that the host does not meet
	slack int64 // see Host.Slack
	size  int   // see Host.GPUSize
	spare int   // free GPUs, which the request would block or split up
	full  int   // percent
}

// insert keeps best sorted and at most n long.
func insert(best []ranked, c ranked, n int) []ranked {
	i := len(best)
	for i > 0 && c.before(&best[i-1]) {
		i--
	}
	if i == n {
		return best
	}
	best = append(best, ranked{})
	copy(best[i+1:], best[i:])
	best[i] = c
	return best[:min(len(best), n)]
}

func (c *ranked) before(d *ranked) bool {
	if c.unmet != d.unmet {
		return c.unmet < d.unmet
	}
	if c.slack != d.slack {
		return c.slack < d.slack
	}
	if c.size != d.size {
		return c.size < d.size
	}
	if c.spare != d.spare {
		return c.spare < d.spare
	}
	return c.full < d.full
}

// percent returns how full the host is: the held share of CPU or memory, whichever is higher.
func (h *Host) percent() int {
	full := 0
	if all := int64(h.Cores.Count()) * Core; all > 0 {
		full = int((int64(h.Held.Cores.Count())*Core + min(h.Held.MilliCPU, all)) * 100 / all)
	}
	if h.Memory > 0 {
		full = max(full, int(min(h.Held.Memory, h.Memory)*100/h.Memory))
	}
	return full
}

// percent returns the higher usage, rounded down to tens. Smaller differences are noise and must
// not outweigh what is held for certain.
func (l Load) percent() int { return max(l.CPU, l.Memory) / 10 * 10 }
