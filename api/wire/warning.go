package wire

import (
	"net/http"
	"net/url"

	"ddocker/protocol"
)

// Warn puts a warning before those that the headers of an answer have.
func Warn(h http.Header, warning string) {
	if other, _ := url.PathUnescape(h.Get(protocol.HeaderWarning)); other != "" {
		warning += "; " + other
	}
	h.Set(protocol.HeaderWarning, url.PathEscape(warning))
}
