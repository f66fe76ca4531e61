package agent

import (
	"context"
	"errors"
	"net/http"

	"ddocker/api/objects"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// formerHosts is how package node asks the host from which a container was dispatched: see [host.Formers].
type formerHosts struct{ *agent }

// Answers reports whether a node and its engine are expected to answer.
func (f formerHosts) Answers(node string) bool { return f.api.Hosts.Answers(node) }

// InspectUnused returns the inspection of a container that has nothing of its own.
func (f formerHosts) InspectUnused(ctx context.Context, name string, was ledger.Instance) ([]byte, error) {
	inspection, err := f.api.Containers.InspectUnused(ctx, name, was)
	if missing, ok := errors.AsType[*wire.StatusError](err); ok && missing.Status == http.StatusNotFound {
		return nil, err // its engine may have started without its data: that host finds out whether it is gone
	}
	return inspection, asRefusal(err)
}

// RemoveUnused removes such a container, unless it was used meanwhile.
func (f formerHosts) RemoveUnused(ctx context.Context, was ledger.Instance) (used bool, err error) {
	err = f.api.Containers.RemoveUnused(ctx, was)
	return errors.Is(err, objects.ErrNotEmpty), err
}

func (a *agent) admit(ctx context.Context, p *ledger.Placement, body []byte) ([]byte, error) {
	body, err := a.api.Local.AdmitCreate(ctx, p, body)
	return body, asRefusal(err)
}

// asRefusal turns an error with a status into a refusal, unless it comes from a host or an engine that does not answer.
func asRefusal(err error) error {
	if refused, ok := errors.AsType[*wire.StatusError](err); ok && refused.Status < http.StatusBadGateway {
		return &ledger.Refusal{Code: ledger.Conflict, Message: err.Error()}
	}
	return err
}
