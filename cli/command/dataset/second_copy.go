package dataset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/cli/command"
	"ddocker/protocol"
)

const (
	// smallDataset is the size in bytes up to which the second copy gets a moment, even without --wait.
	smallDataset = 50 << 20
	moment       = 500 * time.Millisecond
	// startPatience is how long --wait waits while no host is fetching the version.
	startPatience = 2 * time.Minute
)

// reportSecondCopy says whether a new version would survive the loss of a host. Only with --wait is it an error if not.
func (o *creation) reportSecondCopy(ctx context.Context, d *protocol.Dataset) error {
	if o.wait {
		if err := o.awaitSecondCopy(ctx, d); err != nil {
			return fmt.Errorf(`dataset %s was created, but has no second copy yet: %s: see "ddocker dataset ls %s"`, refOf(d), command.Describe(err), d.Name)
		}
	} else if d.Bytes <= smallDataset {
		soon, cancel := context.WithTimeout(ctx, moment)
		defer cancel()
		o.awaitSecondCopy(soon, d) // the version exists, whatever this returns
	}
	switch hosts := listLive(d); {
	case len(hosts) > 1:
		o.progress.say("The second copy is complete: %s is on %s.", refOf(d), strings.Join(hosts, ", "))
	case d.NoSecondCopy != "":
		o.progress.say("There is no second copy, so keep the source: %s.", d.NoSecondCopy)
	default:
		o.progress.say(`There is no second copy yet. Keep the source until "ddocker dataset ls %s" shows two hosts.`, d.Name)
	}
	return nil
}

// awaitSecondCopy keeps d current until two live hosts have the version, or no host can fetch it.
func (o *creation) awaitSecondCopy(ctx context.Context, d *protocol.Dataset) error {
	began, active := time.Now(), time.Now()
	for len(listLive(d)) < 2 {
		switch fetch := slices.IndexFunc(d.Fetches, func(f protocol.Fetch) bool { return f.Failure == "" }); {
		case d.NoSecondCopy != "":
			return errors.New(d.NoSecondCopy)
		case len(listLive(d)) == 0:
			return errors.New("the host with the first copy is down")
		case fetch >= 0:
			active = time.Now()
			o.progress.show("Second copy on "+d.Fetches[fetch].Host, d.Fetches[fetch].Done, d.Bytes)
		case time.Since(active) > startPatience:
			return errors.New("no host has been fetching it for two minutes")
		}
		select {
		case <-time.After(min(moment/10+time.Since(began)/10, time.Second)):
		case <-ctx.Done():
			return ctx.Err()
		}
		list, err := listVersions(ctx, o.cluster, refOf(d))
		if err != nil {
			return err
		}
		if len(list) != 1 || list[0].ID != d.ID {
			return errors.New("the version has been removed")
		}
		*d = list[0]
	}
	return nil
}

// listLive returns the hosts that have a version and answer.
func listLive(d *protocol.Dataset) []string {
	return slices.DeleteFunc(slices.Clone(d.Hosts), func(host string) bool { return slices.Contains(d.Down, host) })
}
