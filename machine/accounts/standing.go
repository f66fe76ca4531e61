package accounts

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"ddocker/consensus/ledger"
)

// SocketGroup is the group whose members may use the cluster from this machine without being root.
const SocketGroup = "ddocker"

// Standing says whether this machine still admits an account. With neither IsAdmitted nor Loss, nothing is certain.
type Standing struct {
	IsAdmitted bool
	// Account is what to compare the account with next time, unless it is zero.
	Account ledger.LoginAccount

	Loss ledger.LoginLoss
	// IsHearsay says that Loss rests on a directory service which answers for others. A cache does that too, for a while.
	IsHearsay bool
}

// Inquiry finds out the standing of accounts at one moment. It must not be kept.
type Inquiry struct {
	book *Book
	// The records of /etc/passwd and /etc/group, and the lines of /etc/nsswitch.conf. Users is empty if they are of no use.
	users, groups [][]string
	sources       string
	// The socket's group, and its owner, who needs none. GID is empty if no group decides who may use the socket.
	gid, owner string

	directoryAnswers func() bool
}

// Inquire begins an inquiry into who may use the agent's socket.
func (b *Book) Inquire(socket string) *Inquiry {
	q := &Inquiry{book: b}
	q.directoryAnswers = sync.OnceValue(q.findWitness)
	if b.directory.Etc == nil {
		return q
	}

	users, groups := readRecords(b.directory.Etc, "passwd"), readRecords(b.directory.Etc, "group")
	if hasName(users, "root") && hasName(groups, "root") { // otherwise one is unreadable, or being written
		q.users, q.groups = users, groups
	}
	sources, _ := fs.ReadFile(b.directory.Etc, "nsswitch.conf") // without it, a directory service is possible
	q.sources = string(sources)

	info, err := os.Stat(socket)
	if err != nil || info.Mode().Perm()&0o002 != 0 {
		return q
	}
	has := info.Sys().(*syscall.Stat_t)
	if gid, err := b.Group(SocketGroup); err == nil && gid == strconv.Itoa(int(has.Gid)) {
		q.gid, q.owner = gid, strconv.Itoa(int(has.Uid))
	}
	return q
}

// Examine returns the standing of an account. Was is [Standing.Account] of an earlier inquiry, or zero.
func (q *Inquiry) Examine(name string, was ledger.LoginAccount) Standing {
	if len(q.users) == 0 {
		return Standing{}
	}
	b := q.book
	if was.UID == "" {
		b.mu.Lock()
		was.UID = b.known.Accounts[name].UID
		b.mu.Unlock()
	}

	is, err := b.confirm(name)
	isLocal := hasName(q.users, name)
	switch {
	case errors.Is(err, ErrUnknown) && !isLocal:
		return q.judgeMissing(ledger.AccountGone, was.IsLocal || q.hasOnlyFiles("passwd"))
	case err != nil:
		return Standing{}
	case was.UID != "" && is.UID != was.UID:
		return Standing{Loss: ledger.AccountReplaced, Account: was} // the book has forgotten the old UID now
	}

	now := ledger.LoginAccount{UID: is.UID, IsLocal: isLocal}
	if q.gid == "" || is.UID == q.owner {
		return Standing{IsAdmitted: true, Account: now}
	}

	lists := func(g []string) bool { return g[2] == q.gid && slices.Contains(strings.Split(g[3], ","), name) }
	now.IsLocalMember = slices.ContainsFunc(q.groups, lists) || isLocal && is.GID == q.gid
	if now.IsLocalMember {
		return Standing{IsAdmitted: true, Account: now}
	}
	switch err := b.confirmMember(is, q.gid); {
	case err == nil:
		return Standing{IsAdmitted: true, Account: now}
	case errors.Is(err, ErrUnknown):
		return q.judgeMissing(ledger.MembershipGone, was.IsLocalMember || q.hasOnlyFiles("group"))
	}
	return Standing{}
}

// judgeMissing says what follows if the machine does not find something. A directory service that is down finds nothing either.
func (q *Inquiry) judgeMissing(loss ledger.LoginLoss, belongsInFiles bool) Standing {
	switch {
	case belongsInFiles:
		return Standing{Loss: loss}
	case q.directoryAnswers():
		return Standing{Loss: loss, IsHearsay: true}
	}
	return Standing{}
}

// findWitness reports whether the machine finds any remembered account, under any name, that its files lack.
func (q *Inquiry) findWitness() bool {
	b := q.book
	b.mu.Lock()
	uids := slices.Collect(maps.Keys(b.known.Names))
	b.mu.Unlock()

	for _, uid := range uids {
		if slices.ContainsFunc(q.users, func(u []string) bool { return u[2] == uid }) {
			continue
		}
		if _, err := b.confirmID(uid); !errors.Is(err, ErrUnknown) {
			return err == nil
		}
	}
	return false
}

// hasOnlyFiles reports whether the machine asks no other for a database of nsswitch.conf.
func (q *Inquiry) hasOnlyFiles(database string) bool {
	for line := range strings.Lines(q.sources) {
		line, _, _ = strings.Cut(line, "#")
		if sources, found := strings.CutPrefix(line, database+":"); found {
			return !slices.ContainsFunc(strings.Fields(sources), func(source string) bool {
				return source != "files" && source != "systemd" && !strings.HasPrefix(source, "[")
			})
		}
	}
	return false
}

// confirmMember returns [ErrUnknown] if the machine does not find the group among those of the account.
func (b *Book) confirmMember(a Account, gid string) error {
	_, err := b.ask("member "+a.Name+" "+gid, func() (Account, error) {
		gids, err := b.directory.Groups(&user.User{Username: a.Name, Uid: a.UID, Gid: a.GID})
		if err == nil && !slices.Contains(gids, gid) {
			err = ErrUnknown
		}
		return a, err
	})
	return err
}

// readRecords returns the fields of each line of passwd or group, or nothing if the file cannot be read.
func readRecords(etc fs.FS, file string) (records [][]string) {
	text, _ := fs.ReadFile(etc, file)
	for line := range strings.Lines(string(text)) {
		if fields := strings.Split(strings.TrimSpace(line), ":"); len(fields) >= 4 {
			records = append(records, fields)
		}
	}
	return records
}

func hasName(records [][]string, name string) bool {
	return slices.ContainsFunc(records, func(r []string) bool { return r[0] == name })
}
