package images

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/disk"
	"ddocker/machine/image"
)

// BringSilence is how long a node may report nothing while it fetches an image: six heartbeats.
const BringSilence = 30 * time.Second

// errBrokeOff means that a node's report ended before the image was there.
var errBrokeOff = errors.New("the connection ended")

// CopyImage makes a node fetch the image with the cluster's ID from another host. If name is not
// empty, the image gets that name there. CopyImage returns when the image is there, however long
// that takes, but gives up if the node reports nothing for BringSilence.
func (a *Images) CopyImage(ctx context.Context, node, id, name string) error {
	return a.CopyImageFor(ctx, node, id, name, disk.ForImage)
}

// CopyImageFor is CopyImage for any purpose. The error wraps an *image.NoSpaceError if the node has no room for that purpose.
func (a *Images) CopyImageFor(ctx context.Context, node, id, name string, purpose disk.Purpose) error {
	return a.bring(ctx, node, id, name, purpose, func(image.Progress) {})
}

// bring is CopyImageFor with reports of its progress.
func (a *Images) bring(ctx context.Context, node, id, name string, purpose disk.Purpose, report func(image.Progress)) error {
	if err := a.awaitEngine(ctx, node); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() { a.watchEngine(ctx, node, cancel) })
	var err error
	if node == a.Cfg.Self {
		err = a.Cfg.Images.Bring(ctx, id, name, purpose, report)
	} else {
		watchdog := time.AfterFunc(BringSilence, func() {
			cancel(fmt.Errorf("host %s stopped responding while it fetched image %s", a.Hosts.Name(node), ledger.Short(id)))
		})
		defer watchdog.Stop()
		err = a.bringThere(ctx, node, a.bringQuery(id, name, purpose), func(p image.Progress) {
			watchdog.Reset(BringSilence)
			if p.Status != "" {
				report(p)
			}
		})
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// bringQuery returns the query that asks a node to fetch an image. It contains the index of the
// log, because the node's own ledger may not know the image yet.
func (a *Images) bringQuery(id, name string, purpose disk.Purpose) url.Values {
	index := ledger.See(a.Cfg.Log, (*ledger.Ledger).Index)
	return url.Values{"id": {id}, "name": {name}, "purpose": {string(purpose)}, wire.QueryIndex: {strconv.FormatUint(index, 10)}}
}

// watchEngine cancels a transfer to a node whose engine is dead. It returns when ctx ends.
func (a *Images) watchEngine(ctx context.Context, node string, cancel context.CancelCauseFunc) {
	for clock.Sleep(ctx, local.Heartbeat) {
		if a.Unschedulable(node) && a.awaitEngine(ctx, node) != nil {
			cancel(a.NoEngine(node))
		}
	}
}

// bringThere asks another node to fetch an image, and calls heard for every report.
func (a *Images) bringThere(ctx context.Context, node string, query url.Values, heard func(image.Progress)) error {
	u := url.URL{Scheme: "http", Host: "ddocker", Path: local.PathBring, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), nil)
	if err != nil {
		return err
	}
	resp, err := a.Hosts.Transport(node).RoundTrip(req)
	if err != nil {
		return fmt.Errorf("host %s does not answer: %w", a.Hosts.Name(node), err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("host %s refused to fetch the image: %s", a.Hosts.Name(node), resp.Status)
	}
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, wire.MaxLine)
	for lines.Scan() {
		var line local.BringLine
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			return fmt.Errorf("read the report of host %s about image %s: %w", a.Hosts.Name(node), query.Get("id"), err)
		}
		switch {
		case line.NoSpace != nil:
			return fmt.Errorf("copy image %s to host %s: %w", cmp.Or(query.Get("name"), ledger.Short(query.Get("id"))), a.Hosts.Name(node), line.NoSpace)
		case line.Error != "":
			return errors.New(line.Error)
		case line.Done:
			return nil
		}
		heard(line.Progress)
	}
	return fmt.Errorf("lost the connection to host %s while it fetched image %s: %w", a.Hosts.Name(node), ledger.Short(query.Get("id")), errors.Join(errBrokeOff, lines.Err()))
}
