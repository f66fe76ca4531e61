package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"syscall"
	"time"
)

const (
	// postTime bounds a request with its answer, and maxAnswer the bytes that are read of that.
	postTime  = 10 * time.Second
	maxAnswer = 16 << 10
	// maxWait bounds the pause that a receiver can ask for.
	maxWait = 6 * time.Hour
)

// NewTransport returns a transport for webhooks. It sends https through the proxy of the environment. Plain http is
// for addresses inside the site, and would show its secret to a proxy.
func NewTransport(dial func(ctx context.Context, address string) (net.Conn, error)) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, postTime) // a dial outlives its request
			defer cancel()
			return dial(ctx, address)
		},
		Proxy: func(r *http.Request) (*url.URL, error) {
			if r.URL.Scheme != "https" {
				return nil, nil
			}
			return http.ProxyFromEnvironment(r)
		},
		TLSHandshakeTimeout: postTime, MaxResponseHeaderBytes: 64 << 10, DisableKeepAlives: true,
	}
}

// outcome is what has become of a message.
type outcome struct {
	failure string        // empty if the receiver has it
	final   bool          // it would fail again
	wait    time.Duration // the pause that the receiver asks for
}

// post sends one message. It follows no redirect.
func post(ctx context.Context, transport http.RoundTripper, address string, body []byte) outcome {
	ctx, cancel := context.WithTimeout(ctx, postTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return outcome{failure: "its address is not valid", final: true}
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "ddocker")
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return outcome{failure: describeError(err)}
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, maxAnswer)) // the status counts
	o, status := outcome{wait: readWait(answer.Header, text, retryUnit(address), time.Now())}, answer.StatusCode
	if status/100 != 2 {
		o.failure = fmt.Sprintf("it answers %d %s", status, http.StatusText(status))
		o.final = status < 500 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
	}
	return o
}

// describeError says why there was no answer. It uses none of the error's words, which may have parts of the address.
func describeError(err error) string {
	var name *net.DNSError
	var certificate *tls.CertificateVerificationError
	var late net.Error
	var errno syscall.Errno
	var op *net.OpError
	prefix := ""
	if errors.As(err, &op) && op.Op == "proxyconnect" {
		prefix = "the proxy: "
	}
	switch {
	case errors.As(err, &name):
		return prefix + "the name of its host is not found"
	case errors.As(err, &certificate):
		return prefix + "its certificate is not trusted"
	case errors.As(err, &late) && late.Timeout():
		return prefix + fmt.Sprintf("it does not answer within %v", postTime)
	case errors.As(err, &errno):
		return prefix + errno.Error()
	}
	return prefix + "the connection breaks off, or does not speak the protocol"
}

// oldDiscordPath matches the addresses that get a version of Discord's API below 8. The address that Discord hands out
// is one of them: it names no version.
var oldDiscordPath = regexp.MustCompile(`^[^?]*/api(/v[67])?/webhooks/\d+/`)

// retryUnit returns the seconds that the receiver at an address means by 1 in Retry-After and retry_after.
func retryUnit(address string) float64 {
	if oldDiscordPath.MatchString(address) {
		return 0.001
	}
	return 1
}

// readWait returns how long a receiver wants no message, or 0.
func readWait(h http.Header, body []byte, unit float64, now time.Time) time.Duration {
	var wait time.Duration
	var discord struct {
		RetryAfter float64 `json:"retry_after"`
	}
	if after := h.Get("Retry-After"); after == "" {
		json.Unmarshal(body, &discord) // other bodies ask for nothing
		wait = toDuration(discord.RetryAfter * unit)
	} else if at, err := http.ParseTime(after); err != nil {
		wait = toDuration(parseNumber(after) * unit)
	} else if theirs, err := http.ParseTime(h.Get("Date")); err == nil {
		wait = at.Sub(theirs)
	} else {
		wait = at.Sub(now)
	}
	if h.Get("X-RateLimit-Remaining") == "0" {
		reset := parseNumber(cmp.Or(h.Get("X-RateLimit-Reset-After"), h.Get("X-RateLimit-Reset")))
		if reset > 1e9 { // Mattermost gives seconds, others the time
			reset -= float64(now.Unix())
		}
		wait = max(wait, toDuration(reset))
	}
	return min(max(wait, 0), maxWait)
}

func parseNumber(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64) // 0 asks for nothing
	return n
}

func toDuration(seconds float64) time.Duration {
	if seconds > 0 { // and a number
		return time.Duration(min(seconds, maxWait.Seconds()) * float64(time.Second))
	}
	return 0
}
