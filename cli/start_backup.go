package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"ddocker/api/types"
	"ddocker/cli/turns"
)

const fromBackupUsage = "If its host is dead, start the copy that its backup has made"

// orFromBackup returns a function that starts a container with start, and offers its copy if that fails because its host is dead.
func (a *app) orFromBackup(ctx context.Context, o *startOptions, start func(name string) error) func(name string) error {
	return func(name string) (failed error) {
		if !o.fromBackup {
			failed = start(name)
			if _, ran := errors.AsType[exitError](failed); failed == nil || ran || isFull(failed) || ctx.Err() != nil {
				return failed
			}
		}
		cluster, err := a.connect()
		if err != nil {
			return err
		}
		path, offer := types.FillPath(types.PathRevive, name), types.Revival{}
		if err := cluster.decode(ctx, http.MethodGet, path, nil, &offer); err != nil {
			return cmp.Or(failed, err)
		}
		if err := a.agreeToCopy(ctx, o, &offer); err != nil {
			return err
		}
		if err := cluster.awaitAnswer(ctx, path, url.Values{"copy": {strconv.FormatUint(offer.Copy, 10)}}, nil, &offer); err != nil {
			return err
		}
		fmt.Fprintln(a.Stderr, plain(fmt.Sprintf("%s is on %s now. If %s comes back, the old container is stopped and kept under another name.", offer.Name, offer.To, offer.From)))
		return start(name)
	}
}

// agreeToCopy says what the start of a copy means, and returns nil if the user wants it.
func (a *app) agreeToCopy(ctx context.Context, o *startOptions, offer *types.Revival) error {
	now := time.Now()
	fate, what := plain(describeFate(offer, now)), plain(describeCopy(offer.At, now)+" on "+offer.To)
	if !o.fromBackup && !isTerminal(a.Stdin) {
		return fmt.Errorf(`%s: "ddocker start --from-backup %s" starts %s`, fate, plain(offer.Name), what)
	}
	for _, gap := range listGaps(offer) {
		fmt.Fprintln(a.Stderr, plain(gap))
	}
	if o.fromBackup {
		fmt.Fprintf(a.Stderr, "%s. Starting %s.\n", fate, what)
		return nil
	}
	p := &prompt{in: bufio.NewReader(a.Stdin), out: a.Stderr, typed: true}
	yes, err := ask(ctx, p, question{fate + ". Start " + what + "? (default: no): ", "--from-backup"}, yesOr(false))
	if err == nil && !yes {
		err = errors.New("nothing was started")
	}
	return err
}

func describeFate(offer *types.Revival, now time.Time) string {
	fate := offer.From + " does not answer"
	if offer.Lost {
		fate = offer.Name + " is lost with " + offer.From
	}
	if !offer.Since.IsZero() {
		fate += " since " + turns.FormatClock(offer.Since, now)
	}
	return fate
}

// listGaps says in which ways the new container differs from the old one, apart from its age.
func listGaps(offer *types.Revival) (gaps []string) {
	for _, name := range offer.Empty {
		gaps = append(gaps, "Volume "+name+" is shared with others and not in the copy: "+offer.Name+" gets a new one without a name in its place.")
	}
	for _, name := range offer.Unnamed {
		gaps = append(gaps, "Volume "+name+" is shared with others by now: "+offer.Name+" gets its files in a volume without a name.")
	}
	for _, path := range offer.Binds {
		gaps = append(gaps, path+" is a directory of the host and not in the copy: "+offer.Name+" gets that of "+offer.To+".")
	}
	return gaps
}
