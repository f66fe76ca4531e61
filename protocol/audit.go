package protocol

import "time"

// ClusterUser stands in the audit log for what the cluster does by itself. No user can have this name.
const ClusterUser = "(cluster)"

// AuditEntry is one request and its result. Refused requests are recorded too. Hosts store these lines
// as they send them.
type AuditEntry struct {
	Time time.Time `json:"time"` // when the request arrived
	Node string    `json:"node"` // name of the host that received the request
	User string    `json:"user"` // empty if the user is unknown
	Role string    `json:"role,omitempty"`
	From string    `json:"from"` // an address, or "socket" for this machine

	Method string `json:"method"`
	Route  string `json:"route"`            // the path, with {} in place of Object
	Object string `json:"object,omitempty"` // the container, image or other object that the request is about
	Args   string `json:"args,omitempty"`   // further arguments, as a query string: "force=1"
	Made   string `json:"made,omitempty"`   // ID or name of the object that was created
	// Owner is set if [ClusterUser] has stopped a container of that user, who may read the entry. Args then has "reason",
	// and "for" and "user" of the container that waited if the reader may see that.
	Owner string `json:"owner,omitempty"`

	// Status is that of the reply. Open marks a request that goes on after its reply, as attach
	// does: a second entry with the same values follows at its end, and has the time that the
	// request took.
	Status int    `json:"status"`
	Open   bool   `json:"open,omitempty"`
	Error  string `json:"error,omitempty"` // the reply's message, if the request was refused
	Millis int64  `json:"ms"`              // duration of the request

	// Lost counts the entries directly before this one that are missing, because they could not be
	// written or exceeded the limit for unknown users.
	Lost int `json:"lost,omitempty"`
}
