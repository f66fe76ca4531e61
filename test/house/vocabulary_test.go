package house

import (
	"go/ast"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// avoidedWords maps words that no name may contain to the words that the manual or the field has for the same thing.
var avoidedWords = map[string]string{
	`cards?`:                   "GPU",
	`(in|join|leave) line`:     "queue",
	`wish(es|ed)?`:             "request",
	`misfits?`:                 "no fit",
	`anew|remake|remade`:       "recreate",
	`reviv(e|es|ed|ing|al)`:    "restore",
	`shelved?`:                 "retire",
	`sightings?`:               "state report",
	`kept hosts?`:              "reserved host",
	`(makes?|made|making) way`: "preempt",
	`asleep`:                   "idle",
	`furnish(ed|ing)?`:         "prepare",
	`keepers?`:                 "backup host",
	`holdups?`:                 "blocker",
	`outsiders?`:               "unmanaged",
	`mates?`:                   "peer",
	`roam(s|ing)?`:             "relocate",
}

// templateNames stay as they were released, because users' --format templates can name them.
var templateNames = []string{"Asleep", "AsleepHours", "CardHolder", "CardShares", "Cards"}

var (
	nameWord       = regexp.MustCompile(`[A-Z]?[a-z]+`)
	anyAvoidedWord = matchWords(strings.Join(slices.Sorted(maps.Keys(avoidedWords)), "|"))
)

func matchWords(pattern string) *regexp.Regexp { return regexp.MustCompile(`\b(` + pattern + `)\b`) }

// suggestWord returns the word that a name should use instead of an avoided word, or "" if the name is fine.
func suggestWord(name string) string {
	words := strings.ToLower(strings.Join(nameWord.FindAllString(name, -1), " "))
	if !anyAvoidedWord.MatchString(words) || slices.Contains(templateNames, name) {
		return ""
	}
	for avoided, usual := range avoidedWords {
		if matchWords(avoided).MatchString(words) {
			return usual
		}
	}
	return ""
}

func TestHouseNamesUseTheUsualWords(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range sources(t) {
		for n := range ast.Preorder(s.file) {
			id, ok := n.(*ast.Ident)
			if !ok || seen[id.Name] {
				continue
			}
			seen[id.Name] = true
			if usual := suggestWord(id.Name); usual != "" {
				t.Error(s.at(id, "%s: the usual word is %q", id.Name, usual))
			}
		}
	}
}

func TestHouseNamesRuleCanFail(t *testing.T) {
	for name, want := range map[string]string{
		"freeCards":   "GPU",
		"GPUWish":     "request",
		"mustMakeWay": "preempt",
		"Discard":     "",
		"estimate":    "",
		"AsleepHours": "",
	} {
		if got := suggestWord(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
