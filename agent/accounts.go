package agent

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/accounts"
)

const (
	// fileAccounts is the file in the data directory that remembers this machine's users.
	fileAccounts = "accounts.json"
	// learnEvery is how often the agent looks for new users of the cluster. A user who has no account here is looked
	// up again after learnAgain.
	learnEvery = time.Minute
	learnAgain = time.Hour
)

// localAccount returns the account of a user at the socket. A number that has never had a name is its own name.
func (a *agent) localAccount(uid uint32) (accounts.Account, error) {
	if uid == 0 {
		return accounts.Account{Name: root}, nil
	}
	number := strconv.FormatUint(uint64(uid), 10)
	is, err := a.accounts.ByID(number)
	switch {
	case errors.Is(err, accounts.ErrUnknown), err == nil && is.Name == root:
		return accounts.Account{Name: number}, nil
	case err != nil:
		return is, fmt.Errorf("host %s cannot look up the name of user %s (%w): try again when \"getent passwd %s\" answers there", a.Cfg.Name, number, err, number)
	}
	return is, nil
}

// learnAccounts looks up the cluster's users on this machine until ctx ends. So a user who has worked only through
// other hosts is recognized here while the directory is down.
func (a *agent) learnAccounts(ctx context.Context) {
	asked := map[string]time.Time{}
	for {
		before := asked
		asked = map[string]time.Time{}
		for _, name := range ledger.See(a.Log, (*ledger.Ledger).KnownUsers) {
			if asked[name] = before[name]; ctx.Err() != nil || name == root || a.accounts.Remembers(name) || time.Since(asked[name]) < learnAgain {
				continue
			}
			if _, err := a.accounts.ByName(name); err != nil && !errors.Is(err, accounts.ErrUnknown) {
				break // the directory is down
			}
			asked[name] = time.Now()
		}
		if !clock.Sleep(ctx, learnEvery) {
			return
		}
	}
}
