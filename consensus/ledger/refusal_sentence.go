package ledger

import (
	"fmt"
	"slices"
	"strings"

	"ddocker/sched"
)

// Sentence is a message whose reader is not known yet. What belongs to a user is a phrase of its own,
// so that it can be left out for readers who may not see it.
type Sentence []Phrase

// Phrase is a part of a sentence.
type Phrase struct {
	Words string `json:"words"`
	// Instead replaces Words for readers who do not see the things of Owner. If it is empty, all may
	// read Words. An empty Owner means that only those who see everything may.
	Instead string `json:"instead,omitempty"`
	Owner   string `json:"owner,omitempty"`
}

// Words that stand for what the reader may not see.
const (
	HiddenContainer   = "a container of " + sched.Somebody
	HiddenObject      = "a network or volume of the container"
	SeveralContainers = "several containers"
	SeveralImages     = "one of several"
	AnotherContainer  = "another container"
	EngineFailed      = "the Docker Engine failed"
	AnotherImage      = "another image"
)

// NameUser returns the phrase for a user's name.
func NameUser(name string) Phrase { return Phrase{name, sched.Somebody, name} }

// NameContainer returns the phrase for words that name a container, such as "container web on host gpu1".
func NameContainer(words, owner string) Phrase { return Phrase{words, HiddenContainer, owner} }

// NameUnowned returns the phrase for words that only those who see everything may read.
func NameUnowned(words, instead string) Phrase {
	if words == instead {
		return Phrase{Words: words}
	}
	return Phrase{Words: words, Instead: instead}
}

// String returns the phrase for a reader who sees everything.
func (p Phrase) String() string { return p.Words }

// Sentencef is fmt.Sprintf for sentences. The format's only verb is %s. An argument that is a [Phrase] or a
// [Sentence] keeps its owners.
func Sentencef(format string, args ...any) (s Sentence) {
	for i, words := range strings.Split(format, "%s") {
		s = append(s, Phrase{Words: words})
		if i >= len(args) {
			continue
		}
		switch arg := args[i].(type) {
		case Phrase:
			s = append(s, arg)
		case Sentence:
			s = append(s, arg...)
		default:
			s = append(s, Phrase{Words: fmt.Sprint(arg)})
		}
	}
	return s
}

// joinPhrases is strings.Join for phrases.
func joinPhrases(list []Phrase, separator string) (s Sentence) {
	for i, p := range list {
		if i > 0 {
			s = append(s, Phrase{Words: separator})
		}
		s = append(s, p)
	}
	return s
}

// For returns the text for a reader. Sees reports whether the reader sees the things of an owner.
func (s Sentence) For(sees func(owner string) bool) string {
	var text strings.Builder
	for _, p := range s {
		if p.Instead != "" && !sees(p.Owner) {
			p.Words = p.Instead
		}
		text.WriteString(p.Words)
	}
	return text.String()
}

// String returns the text for a reader who sees everything.
func (s Sentence) String() string { return s.For(func(string) bool { return true }) }

// Nameless returns the text for a reader who sees no user's things.
func (s Sentence) Nameless() string { return s.For(func(string) bool { return false }) }

// Private reports whether some readers may not see a part of the sentence.
func (s Sentence) Private() bool {
	return slices.ContainsFunc(s, func(p Phrase) bool { return p.Instead != "" })
}

// Failure is an error that names things of users, and is no [Refusal]: another try may succeed.
type Failure struct {
	Sentence Sentence
	Cause    error
}

// Error returns the text for a reader who sees everything.
func (f *Failure) Error() string { return f.Sentence.String() }

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Cause }
