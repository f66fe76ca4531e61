package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/protocol"
)

// How long a node may take to answer about its copy of a dataset. A check may look at millions of files.
const (
	bringPatience = 3 * local.Heartbeat
	checkPatience = time.Minute
)

// noSpaceError is another node's [dataset.ErrNoSpace], in that node's words.
type noSpaceError struct{ error }

func (e noSpaceError) Unwrap() []error { return []error{e.error, dataset.ErrNoSpace} }

// BringDataset makes a node, also this one, fetch a version, and returns when this replica knows of the copy. The error wraps
// [dataset.ErrNoSpace] if the node's disk is too small.
func (a *Fleet) BringDataset(ctx context.Context, node, id string, purpose disk.Purpose) error {
	for isDone := false; !isDone; {
		answer, err := a.askAboutCopy(ctx, bringPatience, node, local.PathBringDataset, url.Values{"id": {id}, "purpose": {string(purpose)}})
		if err != nil {
			return err
		}
		isDone = len(answer) > 0 // the status 202 has no body
	}
	if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Dataset(id).IsOn(node) }) {
		return nil
	}
	return a.Cfg.Log.Read(ctx)
}

// CheckDataset returns an error unless a node confirms that its copy of a version is whole.
func (a *Fleet) CheckDataset(ctx context.Context, node, id string) error {
	_, err := a.askAboutCopy(ctx, checkPatience, node, local.PathCheckDataset, url.Values{"id": {id}})
	return err
}

func (a *Fleet) askAboutCopy(ctx context.Context, patience time.Duration, node, path string, query url.Values) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	answer, err := a.Hosts.Do(ctx, http.MethodPost, node, path, query)
	switch refusal, isRefusal := errors.AsType[*wire.StatusError](err); {
	case isRefusal && refusal.Status == http.StatusInsufficientStorage:
		return nil, noSpaceError{err}
	case err != nil && !isRefusal:
		return nil, fmt.Errorf(`host %s does not answer (%w): see "ddocker nodes"`, a.Hosts.Name(node), err)
	}
	return answer, err
}

// ListFetches asks all live hosts which datasets and images they fetch. It does not wait long for a host.
func (a *Fleet) ListFetches(ctx context.Context) (all []protocol.Fetch) {
	for _, answer := range a.Hosts.Each(ctx, local.PathFetches, nil) {
		var fetches []protocol.Fetch
		if answer.Err == nil && json.Unmarshal(answer.Body, &fetches) == nil {
			all = append(all, fetches...)
		}
	}
	return all
}

// CheckOwnDataset refuses a new version for a dataset that is named with another owner than the caller.
func CheckOwnDataset(caller Caller, ref protocol.DatasetRef) error {
	if ref.Owner != "" && ref.Owner != caller.Name {
		return wire.Invalid("only its owner can add a version to dataset %s: write %s for a dataset of your own", ref, ref.Name)
	}
	return nil
}
