package wire

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"ddocker/consensus/ledger"
)

// HeaderNameless comes with a refusal that names things of users. It has the message for a reader who sees
// none of them, escaped like a query.
const HeaderNameless = "Ddocker-Nameless"

// Audience is a ResponseWriter whose client may not see everything.
type Audience interface {
	// Tell returns the text that the client may read.
	Tell(ledger.Sentence) string
	// Refuse answers with a status and that text.
	Refuse(status int, s ledger.Sentence)
}

// Tell returns the text of an error for the client of w.
func Tell(w http.ResponseWriter, err error) string {
	if reader, ok := w.(Audience); ok {
		return reader.Tell(SentenceOf(err))
	}
	return err.Error()
}

// SentenceOf returns the text of an error, with the owners that an error in it knows of.
func SentenceOf(err error) ledger.Sentence {
	var inner ledger.Sentence
	if refusal := ledger.RefusalIn(err); refusal != nil {
		inner = refusal.Sentence
	} else if refused, ok := errors.AsType[*StatusError](err); ok {
		inner = refused.Sentence
	} else if failure, ok := errors.AsType[*ledger.Failure](err); ok {
		inner = failure.Sentence
	}
	before, after, found := strings.Cut(err.Error(), inner.String())
	if !found || !inner.Private() {
		return ledger.Sentence{{Words: err.Error()}}
	}
	return ledger.Sentencef("%s%s%s", before, inner, after)
}

// ReadSentence returns the sentence of a refusal that came with these headers.
func ReadSentence(h http.Header, message string) ledger.Sentence {
	nameless, _ := url.QueryUnescape(h.Get(HeaderNameless)) // empty after an error
	return ledger.Sentence{ledger.NameUnowned(message, cmp.Or(nameless, message))}
}
