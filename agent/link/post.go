package link

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"ddocker/consensus/ledger"
)

// MaxMessage limits the size of a message and of its reply, in bytes. See [Post].
const MaxMessage = 1 << 20

// Post sends a message to a node and decodes its reply, both in JSON. If the node answers with
// status 403, the error is a [*RefusedError].
func Post(ctx context.Context, to http.RoundTripper, url string, message, reply any) error {
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := to.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, MaxMessage))
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		var m RefusedError
		if json.Unmarshal(text, &m); m.Message == "" {
			m.Message = resp.Status
		}
		if resp.StatusCode == http.StatusForbidden {
			return &m
		}
		return errors.New(m.Message)
	}
	return json.Unmarshal(text, reply)
}

// NodeTransport sends every request to one node, whatever host its URL names.
type NodeTransport struct {
	Transport http.RoundTripper
	ID        string
}

// RoundTrip sends a request to the node.
func (t NodeTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	out := r.Clone(r.Context())
	out.URL.Scheme, out.URL.Host = "http", t.ID
	return t.Transport.RoundTrip(out)
}

// RefusedError is the error for a reply with status 403. As the reply to a hello it is final: this
// machine is not a node of the cluster, or may not use its name. Gone is set if the node was
// removed.
type RefusedError struct {
	Message string           `json:"message"`
	Gone    *ledger.Departed `json:",omitempty"`
}

// Error returns the message.
func (u *RefusedError) Error() string { return u.Message }
