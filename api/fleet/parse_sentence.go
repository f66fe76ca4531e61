package fleet

import (
	"regexp"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// naming finds the words by which a message names things of users. Each group of its pattern has a name,
// which says what the words in it are: see phraseOf.
var naming = regexp.MustCompile(`(?s)` + strings.Join([]string{
	// Who has an unavailable GPU.
	`used by (?P<somebody>container [\w.-]+, (?:which was not granted it|which the cluster does not know|made outside the cluster, though [\w.-]+ was granted it))`,
	`used by (?P<somebody>.*? \(pid \d+, .*?\)), outside any container`,
	`parts of it are held by (?P<somebody>[\w.-]+)`,
	`held by (?P<somebody>[\w.-]+)(?: as a whole| on host )`,
	// Containers in the way, in Docker's words and in the cluster's.
	`(?:is (?:already )?in use by|is already allocated, for|is used by|is being used by|\(must (?:force|be forced)\) -) (?P<container>(?:running |stopped )?container "?[\w.-]+"?(?: on host [\w.-]*\w)?)`,
	`volume is in use - \[(?P<containers>[^]]+)`,
	`has active endpoints \((?P<endpoints>name:.*")`,
	`is one of (?P<matches>[\w.-]+/[\w.-]+(?:, [\w.-]+/[\w.-]+)+)`,
	`move (?P<moved>[\w.-]+) to cores [\d,-]+: (?P<failure>.*)`,
	// Networks in the way, in Docker's words.
	`conflicts with (?P<network>network \w+ \([^)]*\))`,
	`(?P<network>network [\w-]+) is already using parent interface`,
	// Images.
	`is ambiguous: it may be (?P<images>.*?): choose one`,
	`already exists (?:on host [^:]+|\(on no known host\)), as (?P<image>\w+): choose`,
	// Owners.
	`belongs to (?P<user>[\w.-]+)(?:: only|, and only) (?P<user>[\w.-]+) and admins`,
	`belongs to (?P<user>[\w.-]+) and is private: (?P<user>[\w.-]+) can share`,
	`belongs to (?P<user>[\w.-]+): choose another name, or ask (?P<user>[\w.-]+) to run`,
	`(?P<object>(?:network|volume) \S+) belongs to (?P<user>[\w.-]+)$`,
	`It belongs to (?P<user>[^,]+), and all users share`,
	`is still being made by (?P<user>[\w.-]+) on host`,
}, "|"))

// ParseSentence finds the things of users in a message that comes as plain text: from an engine,
// or from the log, which stores text. No other function reads such messages for
// names. Containers and images are looked up in l; if that is nil, they have no owner.
func ParseSentence(l *ledger.Ledger, message string) ledger.Sentence {
	return splitMessage(message).lookUpOwners(l)
}

// A message may repeat what a user has sent, and searching it takes more than linear time. So it is cut
// after maxMessage bytes. The last cutMargin of them may have the start of a phrase with a name.
const (
	maxMessage = 16 << 10
	cutMargin  = 1 << 10
)

// piece is a part of a message. Group is that of naming, and empty for words that name nothing.
type piece struct{ group, words string }

type pieces []piece

// splitMessage is the part of [ParseSentence] that needs no ledger.
func splitMessage(whole string) (list pieces) {
	message, done := whole[:min(len(whole), maxMessage)], 0
	for _, match := range naming.FindAllStringSubmatchIndex(message, -1) {
		for i, group := range naming.SubexpNames() {
			if from, to := match[2*i], match[2*i+1]; group != "" && from >= 0 {
				list, done = append(list, piece{"", message[done:from]}, piece{group, message[from:to]}), to
			}
		}
	}
	rest := message[done:]
	if len(message) < len(whole) {
		rest = strings.ToValidUTF8(rest[:max(0, len(rest)-cutMargin)], "") + "…"
	}
	return append(list, piece{"", rest})
}

func (list pieces) lookUpOwners(l *ledger.Ledger) (s ledger.Sentence) {
	for _, p := range list {
		s = append(s, phraseOf(l, p.group, p.words))
	}
	return s
}

// Nameless returns a stored message without the things of any user.
func Nameless(message string) string {
	if message == "" {
		return ""
	}
	return ParseSentence(nil, message).Nameless()
}

// endpointName matches a container in Docker's list of a network's endpoints.
var endpointName = regexp.MustCompile(`name:"([^"]*)"`)

// phraseOf returns the phrase for the words in a group of naming.
func phraseOf(l *ledger.Ledger, kind, words string) ledger.Phrase {
	const others = "containers of " + sched.Somebody
	switch kind {
	case "":
		return ledger.Phrase{Words: words}
	case "user":
		return ledger.NameUser(words)
	case "container":
		_, ref, _ := strings.Cut(words, "container ")
		return ledger.NameContainer(words, commonOwner(l, strings.Trim(strings.Fields(ref)[0], `"`)))
	case "containers":
		return ledger.Phrase{Words: words, Instead: others, Owner: commonOwner(l, strings.Split(words, ", ")...)}
	case "endpoints":
		var names []string
		for _, match := range endpointName.FindAllStringSubmatch(words, -1) {
			names = append(names, match[1])
		}
		return ledger.Phrase{Words: words, Instead: others, Owner: commonOwner(l, names...)}
	case "matches":
		return ledger.NameUnowned(words, ledger.SeveralContainers)
	case "moved":
		return ledger.NameUnowned(words, ledger.AnotherContainer)
	case "failure":
		return ledger.NameUnowned(words, ledger.EngineFailed)
	case "object":
		return ledger.NameUnowned(words, ledger.HiddenObject)
	case "network":
		return ledger.NameUnowned(words, "another network")
	case "images":
		return ledger.NameUnowned(words, ledger.SeveralImages)
	case "image":
		if l != nil {
			if found, refusal := l.FindImage(words); refusal == nil && len(l.ImageNames(found.ID)) > 0 {
				return l.NameImageID(l.Image(l.ImageNames(found.ID)[0]))
			}
		}
		return ledger.NameUnowned(words, ledger.AnotherImage)
	}
	return ledger.NameUnowned(words, sched.Somebody)
}

// commonOwner returns the user who owns all of these containers, or "".
func commonOwner(l *ledger.Ledger, refs ...string) (owner string) {
	if l == nil {
		return ""
	}
	for i, ref := range refs {
		t, refusal := l.Resolve(ref)
		if refusal != nil || i > 0 && t.Owner() != owner {
			return ""
		}
		owner = t.Owner()
	}
	return owner
}
