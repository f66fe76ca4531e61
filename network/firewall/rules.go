package firewall

import (
	"maps"
	"slices"
	"strings"

	"github.com/google/shlex"
)

// userChain is where Docker's manual puts the rules for published ports.
const userChain = "DOCKER-USER"

// earlyChain stands for the rules of FORWARD before its jump to DOCKER-USER, where "iptables -I FORWARD" puts
// them. It exists only if they can drop a packet. No real chain has a space in its name.
const earlyChain = "early FORWARD"

// Rules are the chains of one table. The zero value has none.
type Rules struct{ chains map[string]*chain }

type chain struct {
	policy string // of a built-in chain; else "-"
	rules  []rule
}

type rule struct {
	text       string
	conditions []condition
	opaque     bool   // it has further conditions, which cannot be judged
	target     string // empty if it only counts
	goTo       bool   // -g instead of -j
}

// maxComment is the longest text that a rule can quote, with its escapes, in bytes.
const maxComment = 512

// statements splits the output of iptables-save into lines, except inside of quotes, and calls each with
// a line and its words. Words is nil if a quote is not closed.
func statements(text string, each func(line string, words []string)) {
	for text != "" {
		line, rest, _ := strings.Cut(text, "\n")
		words := strings.Fields(line)
		if strings.HasPrefix(line, "-A ") && strings.Contains(line, `"`) {
			words = nil
			for end := len(line); end <= min(len(text), len(line)+maxComment); end++ {
				if end < len(text) && text[end] != '\n' {
					continue
				}
				if split, err := shlex.Split(text[:end]); err == nil {
					line, words, rest = text[:end], split, text[min(end+1, len(text)):]
					break
				}
			}
		}
		each(line, words)
		text = rest
	}
}

// ParseRules reads the table filter from the output of iptables-save. What it does not understand
// makes verdicts [Unsure].
func ParseRules(saved string) Rules {
	r, table := Rules{map[string]*chain{}}, "*filter"
	add := func(name string) *chain {
		if r.chains[name] == nil {
			r.chains[name] = &chain{policy: "-"}
		}
		return r.chains[name]
	}
	statements(saved, func(line string, words []string) {
		switch {
		case strings.HasPrefix(line, "*"):
			table = line
		case table != "*filter":
		case strings.HasPrefix(line, ":") && len(words) >= 2:
			add(words[0][1:]).policy = words[1]
		case strings.HasPrefix(line, "-A "):
			if head := strings.Fields(line); len(head) >= 2 {
				c := add(head[1])
				c.rules = append(c.rules, parseRule(line, words))
			}
		}
	})
	r.addEarlyChain()
	return r
}

func (r Rules) addEarlyChain() {
	forward := r.chains["FORWARD"]
	if forward == nil {
		return
	}
	jump := slices.IndexFunc(forward.rules, func(x rule) bool { return x.target == userChain })
	r.chains[earlyChain] = &chain{policy: "-", rules: forward.rules[:max(jump, 0)]}
	for _, c := range r.reachable(earlyChain) {
		if slices.ContainsFunc(c.rules, func(x rule) bool { return x.target == "DROP" || x.target == "REJECT" }) {
			return
		}
	}
	delete(r.chains, earlyChain)
}

// parseRule relies on the order in which iptables prints: matches, each after its -m, then the target.
func parseRule(line string, words []string) rule {
	r := rule{text: line}
	if len(words) < 2 {
		r.opaque, r.target = true, "DROP"
		return r
	}
	known, negated := true, false
	for words = words[2:]; len(words) > 0; {
		option := words[0]
		words = words[1:]
		switch named := len(words) > 0 && !strings.HasPrefix(words[0], "-"); {
		case (option == "-j" || option == "-g") && named:
			r.target, r.goTo = words[0], option == "-g"
			return r
		case option == "-m" && named:
			known, words = isKnownMatch(words[0]), words[1:]
			r.opaque = r.opaque || !known
		case !known:
		case option == "!":
			negated = true
			continue
		default:
			c, used := parseCondition(option, words)
			if words = words[used:]; c == nil {
				r.opaque, known = true, false
			} else if negated {
				r.conditions = append(r.conditions, func(p *packet) truth { return c(p).not() })
			} else {
				r.conditions = append(r.conditions, c)
			}
		}
		negated = false
	}
	return r
}

// reachable returns the chain of that name, and those to which it leads.
func (r Rules) reachable(name string) map[string]*chain {
	found := map[string]*chain{}
	for todo := []string{name}; len(todo) > 0; todo = todo[1:] {
		if c := r.chains[todo[0]]; c != nil && found[todo[0]] == nil {
			found[todo[0]] = c
			for _, x := range c.rules {
				todo = append(todo, x.target)
			}
		}
	}
	return found
}

// hasUserRules reports whether DOCKER-USER has more than the RETURN that engines before 28 put there.
func (r Rules) hasUserRules() bool {
	c := r.chains[userChain]
	return c != nil && slices.ContainsFunc(c.rules, func(x rule) bool { return x.opaque || len(x.conditions) > 0 || x.target != "RETURN" })
}

// limitsClients reports whether there are rules for published ports, in DOCKER-USER or before it.
func (r Rules) limitsClients() bool { return r.hasUserRules() || r.chains[earlyChain] != nil }

// format returns DOCKER-USER, the rules before it and the chains to which they lead, as iptables-save prints them.
func (r Rules) format() string {
	var text []byte
	chains := r.reachable(userChain)
	maps.Copy(chains, r.reachable(earlyChain))
	for _, name := range slices.Sorted(maps.Keys(chains)) {
		if name != earlyChain {
			text = append(text, ":"+name+" -\n"...)
		}
		for _, x := range chains[name].rules {
			text = append(append(text, x.text...), '\n')
		}
	}
	if chains[earlyChain] != nil {
		text = append(text, "-A FORWARD -j "+userChain+"\n"...)
	}
	return string(text)
}

// MarshalText returns the chains that other hosts need.
func (r Rules) MarshalText() ([]byte, error) { return []byte(r.format()), nil }

// UnmarshalText is [ParseRules].
func (r *Rules) UnmarshalText(text []byte) error {
	*r = ParseRules(string(text))
	return nil
}
