package agent

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"ddocker/agent/membership"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/trust/identity"
)

// Directories in the data directory that stay when the host leaves its cluster.
const (
	dirAudit    = "audit"
	dirUsage    = "usage"
	dirAdmitted = "admitted"
)

// recordPreemption writes to the audit log that a container is stopped by a preemption.
func (a *agent) recordPreemption(p *ledger.Placement) {
	args := url.Values{"reason": {string(p.Preemption.Reason)}, "owner": {p.Owner}, "for": {p.Preemption.Name}, "user": {p.Preemption.Owner}}
	a.recordStop(p, "limits", args)
}

// recordExpiry writes to the audit log that a job's member is stopped at its time limit.
func (a *agent) recordExpiry(p *ledger.Placement) {
	a.recordStop(p, protocol.FromTimeLimit, url.Values{"limit": {protocol.FormatDuration(p.TimeLimit())}, "owner": {p.Owner}})
}

func (a *agent) recordStop(p *ledger.Placement, from string, args url.Values) {
	e := protocol.AuditEntry{
		Time: time.Now().UTC(), Node: a.Cfg.Name, User: protocol.ClusterUser, From: from, Method: http.MethodPost, Route: "/containers/{}/stop",
		Object: p.Name, Owner: p.Owner, Args: args.Encode(), Status: http.StatusNoContent,
	}
	if err := a.audit.Append(e); err != nil {
		a.Cfg.Logger.Error("cannot write a stop to the audit log", "container", p.Name, "err", err)
	}
}

// recordFailover writes to the audit log that this host takes over a container whose machine is silent.
func (a *agent) recordFailover(p *ledger.Placement) {
	args := url.Values{"from": {p.LastFailover().From}, "user": {p.Owner}}
	e := protocol.AuditEntry{
		Time: time.Now().UTC(), Node: a.Cfg.Name, User: protocol.ClusterUser, From: protocol.FromFailover, Method: http.MethodPost, Route: protocol.PathRestoreContainer,
		Object: p.Name, Owner: p.Owner, Args: args.Encode(), Status: http.StatusOK,
	}
	if err := a.audit.Append(e); err != nil {
		a.Cfg.Logger.Error("cannot write a failover to the audit log", "container", p.Name, "err", err)
	}
}

// recordedJoin serves requests to join, and writes each to the audit log. The user in the entry is
// the start of the token's ID, as the client has no name.
func (a *agent) recordedJoin(admit func(context.Context, membership.JoinRequest) (*membership.JoinReply, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		serveJSON(func(ctx context.Context, request membership.JoinRequest) (*membership.JoinReply, error) {
			reply, err := admit(ctx, request)
			e := protocol.AuditEntry{
				Time: began.UTC(), Node: a.Cfg.Name, From: r.RemoteAddr, Method: r.Method, Route: r.URL.Path, Object: request.Name,
				Status: http.StatusOK, Millis: time.Since(began).Milliseconds(),
			}
			if err != nil {
				e.Status, e.Error = http.StatusForbidden, err.Error()
			} else if token, err := identity.ParseToken(request.Token); err == nil {
				e.User = "token " + token.Hash()[:6] // the start of the ID in "ddocker token ls"
			}
			if err := a.audit.Append(e); err != nil {
				a.Cfg.Logger.Error("cannot write a join to the audit log", "node", request.Name, "from", r.RemoteAddr, "err", err)
			}
			return reply, err
		})(w, r)
	}
}
