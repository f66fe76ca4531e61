package fleet

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Caller is the user who sent a request.
type Caller struct {
	Name string
	Role ledger.Role
	// From says where the request came from, in words for people: "unix socket", or an address.
	From  string
	Proof Proof
	// Key is the hash of the key with which a user has connected to this node, if any.
	Key string
}

// Proof says how a caller was identified.
type Proof uint8

// The proofs.
const (
	ByCertificate Proof = iota
	ByAccount           // at the socket, and the host has that account
	ByNumber            // at the socket, but the host only remembers the account, or has none
)

// Admin reports whether the caller may do everything.
func (c Caller) Admin() bool { return c.Role == ledger.Admin }

// Manages reports whether the caller is that owner, or an administrator.
func (c Caller) Manages(owner string) bool { return c.Admin() || owner != "" && owner == c.Name }

// Reads reports whether the caller may read the contents.
func (c Caller) Reads(contents ledger.Contents) bool { return contents.IsReadBy(c.Name, c.Role) }

// Thing is what a request is about, as far as it matters for the caller's rights.
type Thing struct {
	Name     string   // for people: "container web"
	Owners   []string // if there is none, or one is empty, only admins may touch it
	Identity string   // see [ledger.Object.Identity]
	Shared   bool     // every user sees and reads it, whatever the settings say
	Share    string   // the command with which its owner shares it, if there is one
	Free     bool     // every user may use it, such as the network "bridge"
	Unknown  error    // the answer to users who may not see it
}

// Call is a request from a client, with what the API has found out about it.
type Call struct {
	*http.Request
	Version string // "1.41", or "" where the client names none
	Row     *Route
	Ref     string // what stands in the path for {}
	Caller  Caller
	// Identify has found Caller, and a stream asks it again while it lasts. The request alone does not tell the caller: the
	// agent's own requests have no connection, and those that were handed over come with a node's certificate.
	Identify func(*http.Request) (Caller, error)
	// Container, Volume or Datasets is what the route is about. The router has checked the caller's right to that very thing, so a verb
	// must not look up Ref again: the name may mean something else by then.
	Container ledger.Record
	Volume    ledger.VolumeRecord
	Datasets  []*ledger.Dataset // the versions that Ref means, oldest first
	checked   []string          // IDs of the containers to which the caller's right was checked
	Audit     *witness          // writes its entry in the audit log

	// Expects is what a DELETE says about its subject.
	Expects Expectation
	// Earlier has, in a plan, the effects of the requests that come before this one.
	Earlier []protocol.Effect

	BodyUnread bool // the connection still has a body that was dropped: see DropIgnoredBody
	// HandedOver says that the client has asked another node: see [Fleet.HandOver].
	HandedOver bool
}

// EnginePath returns the path of the call's route on an engine, with ref in the place of {}.
func (c *Call) EnginePath(ref string) string {
	path := strings.Replace(c.Row.Path, "{}", ref, 1)
	if c.Version != "" {
		path = "/v" + c.Version + path
	}
	return path
}

// VersionedPath returns the path with the client's API version in front.
func (c *Call) VersionedPath(path string) string {
	if c.Version == "" {
		return path
	}
	return "/v" + c.Version + path
}

// WithBody returns the call with a body of these fields, or without a body if fields is nil.
func (c *Call) WithBody(fields map[string]json.RawMessage) *Call {
	out := *c
	out.Request = c.Request.Clone(c.Context())
	out.Header.Del("Content-Type")
	out.Body, out.ContentLength, out.TransferEncoding = http.NoBody, 0, nil
	if fields != nil {
		body := wire.Raw(fields)
		out.Header.Set("Content-Type", wire.TypeJSON)
		out.Body, out.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	}
	return &out
}

// WithQuery returns the call with another query.
func (c *Call) WithQuery(query url.Values) *Call {
	out := *c
	out.Request = c.Request.Clone(c.Context())
	out.URL = &url.URL{RawQuery: query.Encode()}
	return &out
}

// WithoutForm returns the call without its body, unless that is a tar to import. An engine would
// read a form in the body and prefer it to the query, so it could name other images.
func (c *Call) WithoutForm() *Call {
	out := *c
	out.Request = c.Request.Clone(c.Context())
	out.Header.Set("Content-Type", wire.TypeTar)
	if c.URL.Query().Get("fromSrc") != "-" {
		out.Header.Del("Content-Type")
		out.Body, out.ContentLength, out.TransferEncoding = http.NoBody, 0, nil
	}
	return &out
}
