package request

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ddocker/api/wire"
	"ddocker/protocol"
)

// Labels with rules in the format of the old Docker Swarm: JSON lists. The environment may have
// rules, too.
const (
	labelConstraints = "com.docker.swarm.constraints"
	labelAffinities  = "com.docker.swarm.affinities"
)

const (
	Constraint = "constraint" // a demand on the host itself
	Affinity   = "affinity"   // a demand on the containers and images of the host
	maxRules   = 64           // of one container
	MaxRule    = 1000         // bytes of one rule
)

// Rule is a rule for a container's host, in the syntax of the old Docker Swarm:
// "constraint:node==gpu*", "affinity:container!=~/web-[0-9]/".
type Rule struct {
	Text      string
	Kind, Key string
	Not       bool // the operator is != instead of ==
	Soft      bool // a "~" follows the operator: the rule is only a preference
	Value     string
	pattern   *regexp.Regexp
}

var ruleText = regexp.MustCompile(`^(constraint|affinity):([^=!~\s]+)(==|!=)(~?)([^~].*)$`)

// ParseRule reads a rule. A value between slashes is a regular expression. In other values, * and ?
// are wildcards.
func ParseRule(text string) (Rule, error) {
	m := ruleText.FindStringSubmatch(text)
	if m == nil || len(text) > MaxRule {
		return Rule{}, fmt.Errorf("%.100q is not a rule for a host: write one such as constraint:node==gpu1, with != to exclude hosts, and ==~ or !=~ for a preference", text)
	}
	r := Rule{Text: text, Kind: m[1], Key: m[2], Not: m[3] == "!=", Soft: m[4] != "", Value: m[5]}
	pattern := ""
	if n := len(r.Value); n > 2 && r.Value[0] == '/' && r.Value[n-1] == '/' {
		pattern = r.Value[1 : n-1]
	} else {
		pattern = "^" + strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(r.Value)) + "$"
	}
	var err error
	if r.pattern, err = regexp.Compile(pattern); err != nil {
		return Rule{}, fmt.Errorf("%s: %w", text, err)
	}
	return r, nil
}

// Exact reports whether the rule asks for one thing by its exact name.
func (r *Rule) Exact() bool { return !r.Not && !r.Soft && !strings.ContainsAny(r.Value, "*?/") }

// NamesHost reports whether the rule asks for one host by its exact name.
func (r *Rule) NamesHost() bool { return r.Kind == Constraint && r.Key == "node" && r.Exact() }

// hostList matches the value that --node sends for several hosts.
var hostList = regexp.MustCompile(`^/\^\(([\w|-]|\\.)+\)\$/$`)

// ListsHosts reports whether the rule asks for any of several hosts by their exact names.
func (r *Rule) ListsHosts() bool {
	return r.Kind == Constraint && r.Key == "node" && !r.Not && !r.Soft && hostList.MatchString(r.Value)
}

// Matches reports whether the rule's value matches one of the words.
func (r *Rule) Matches(words ...string) bool {
	return slices.ContainsFunc(words, r.pattern.MatchString)
}

// TakeRules returns the rules for the host in the body of a create. It moves rules from the
// environment to labels, as the old Docker Swarm did: so a container that is made again from its
// labels keeps them.
func TakeRules(body map[string]json.RawMessage) (rules []Rule, err error) {
	var env []string
	var labels map[string]string
	if err := DecodeField(body, "Env", &env); err != nil {
		return nil, err
	}
	if err := DecodeField(body, "Labels", &labels); err != nil {
		return nil, err
	}
	kept := slices.DeleteFunc(slices.Clone(env), isRule)
	for _, of := range [...]struct{ kind, label string }{{Constraint, labelConstraints}, {Affinity, labelAffinities}} {
		texts, err := labelRules(labels, of.label)
		if err != nil {
			return nil, err
		}
		known := len(texts)
		for _, e := range env {
			if text, ok := strings.CutPrefix(e, of.kind+":"); ok && !slices.Contains(texts, text) {
				texts = append(texts, text)
			}
		}
		if len(texts) > known {
			labels = maps.Clone(labels)
			if labels == nil {
				labels = map[string]string{}
			}
			labels[of.label] = string(wire.Raw(texts))
		}
		for _, text := range texts {
			r, err := ParseRule(of.kind + ":" + text)
			if err != nil {
				return nil, err
			}
			rules = append(rules, r)
		}
	}
	if len(kept) < len(env) {
		body["Env"], body["Labels"] = wire.Raw(kept), wire.Raw(labels)
	}
	more, err := nodeRules(labels)
	if rules = append(rules, more...); len(rules) > maxRules {
		return nil, fmt.Errorf("more than %d rules for a host", maxRules)
	}
	return rules, err
}

func isRule(env string) bool {
	return strings.HasPrefix(env, Constraint+":") || strings.HasPrefix(env, Affinity+":")
}

// labelRules returns the rules in a label.
func labelRules(labels map[string]string, label string) (texts []string, err error) {
	if text := labels[label]; text != "" && json.Unmarshal([]byte(text), &texts) != nil {
		return nil, fmt.Errorf(`label %s is not a JSON list such as ["node==gpu1"]`, label)
	}
	return texts, nil
}

// nodeRules returns the rules in the label ddocker.node: a host's name, or an expression such as
// "gpu*" in "ddocker.node=gpu*", "ddocker.node==~gpu1" and "ddocker.node!=gpu1".
func nodeRules(labels map[string]string) (rules []Rule, err error) {
	for _, not := range []bool{false, true} {
		key, operator := protocol.LabelNode, "=="
		if not {
			key, operator = protocol.LabelNode+"!", "!="
		}
		value, given := labels[key]
		if !given || value == "" {
			continue
		}
		name := strings.TrimPrefix(value, "=")
		if rest, ok := strings.CutPrefix(value, "!="); ok && !not {
			operator, name = "!=", rest
		}
		r, err := ParseRule(Constraint + ":node" + operator + name)
		if err != nil {
			return nil, fmt.Errorf("label %s: %w", key, err)
		}
		r.Text = "label " + key + "=" + value
		rules = append(rules, r)
	}
	return rules, nil
}

// DecodeField decodes one field of a body. If the field is absent, into stays as it is.
func DecodeField(body map[string]json.RawMessage, key string, into any) error {
	if body[key] == nil {
		return nil
	}
	if err := json.Unmarshal(body[key], into); err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	return nil
}
