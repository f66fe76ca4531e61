package firewall

import "cmp"

// Verdict is what rules do with a client. Of several verdicts, the largest counts.
type Verdict int

// The verdicts.
const (
	Pass Verdict = iota
	Unsure
	Drop
)

// fates is the set of what may become of a packet in a chain.
type fates uint8

const (
	accepted fates = 1 << iota
	dropped
	returned // to the chain that has jumped here
	passed   // on to the next rule
)

// outcome is the result of a chain or a target.
type outcome struct {
	fates fates
	// doubt is the first rule that may decide and cannot be judged.
	doubt string
}

// walk follows one packet through the chains, along all branches that it may take.
type walk struct {
	Rules
	packet *packet
	done   map[string]outcome // so that the work is linear, however the chains jump
}

// judge returns what a chain does with a packet. If that is Unsure because of a rule and not for lack of
// facts about the packet, doubt is that rule.
func (r Rules) judge(name string, p *packet) (_ Verdict, doubt string) {
	c := r.chains[name]
	if c == nil {
		return Pass, ""
	}
	o := (&walk{r, p, map[string]outcome{}}).followChain(name)
	if o.fates&returned != 0 && c.policy == "DROP" {
		o.fates = o.fates&^returned | dropped
	}
	switch {
	case o.fates == dropped:
		return Drop, ""
	case o.fates&dropped != 0:
		return Unsure, o.doubt
	}
	return Pass, ""
}

// judgeEarly returns what the rules before DOCKER-USER do with a packet. Only a certain drop counts: VPNs and
// other programs put chains there whose marks cannot be judged, and which are not meant for published ports.
func (r Rules) judgeEarly(p *packet) Verdict {
	if got, _ := r.judge(earlyChain, p); got == Drop {
		return Drop
	}
	return Pass
}

// judgeForwarded returns what DOCKER-USER and the rules before it do with a packet.
func (r Rules) judgeForwarded(p *packet) Verdict {
	got, _ := r.judge(userChain, p)
	return max(got, r.judgeEarly(p))
}

func (w *walk) followChain(name string) (o outcome) {
	if o, ok := w.done[name]; ok {
		return o
	}
	w.done[name] = outcome{fates: accepted | dropped} // for a loop, which the kernel would refuse
	defer func() { w.done[name] = o }()
	for i := range w.chains[name].rules {
		r := &w.chains[name].rules[i]
		applies := yes
		for _, c := range r.conditions {
			if applies = min(applies, c(w.packet)); applies == no {
				break
			}
		}
		if applies == no {
			continue
		}
		then := w.followTarget(r)
		if then.fates == passed {
			continue
		}
		if r.opaque {
			applies, then.doubt = maybe, r.text
		}
		o.fates, o.doubt = o.fates|then.fates&^passed, cmp.Or(o.doubt, then.doubt)
		if applies == yes && then.fates&passed == 0 {
			return o
		}
	}
	o.fates |= returned
	return o
}

func (w *walk) followTarget(r *rule) outcome {
	if w.chains[r.target] != nil {
		o := w.followChain(r.target)
		if !r.goTo && o.fates&returned != 0 {
			o.fates = o.fates&^returned | passed
		}
		return o
	}
	switch r.target {
	case "ACCEPT":
		return outcome{fates: accepted}
	case "DROP", "REJECT":
		return outcome{fates: dropped}
	case "RETURN":
		return outcome{fates: returned}
	case "", "LOG", "NFLOG", "AUDIT", "TRACE", "MARK", "CONNMARK", "CLASSIFY", "TCPMSS", "SET":
		return outcome{fates: passed}
	}
	return outcome{accepted | dropped | passed, r.text}
}
