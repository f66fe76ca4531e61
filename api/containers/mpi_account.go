package containers

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/sys/user"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// The members of a job with --mpi talk through ssh and sshd, and neither runs for a UID without an account. A lab that
// runs containers with "-u $UID:$GID" has only such users, and they cannot write to the file themselves.

const passwdFile = "/etc/passwd"

// plainUserName matches the names that mean nothing special to sshd's AllowUsers or to a shell.
var plainUserName = regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_.-]{0,31}$`)

// formatPasswd returns a new /etc/passwd for a member with --mpi that needs one, and otherwise nothing. If the file
// cannot be read or replaced, the member itself says what it lacks.
func (a *Containers) formatPasswd(ctx context.Context, p *ledger.Placement, id string) []byte {
	if g := p.Gang(); g == nil || !g.MPI {
		return nil
	}
	var in container.InspectResponse
	if a.Inspect(ctx, a.Cfg.Self, id, &in) != nil || in.Config == nil {
		return nil
	}

	return addAccount(&in, archive(func(method, name string) (*wire.Recorder, error) {
		return a.Request(ctx, method, a.Cfg.Self, "/containers/"+id+"/archive", url.Values{"path": {name}}, nil)
	}))
}

// addAccount returns the container's /etc/passwd with an entry for its UID, or nothing if the file is to stay as it is.
func addAccount(in *container.InspectResponse, files containerFiles) []byte {
	who, group, _ := strings.Cut(in.Config.User, ":")
	uid, err := strconv.Atoi(who)
	if err != nil || uid <= 0 { // the engine itself demands an entry for a name
		return nil
	}

	text, ok := readOwnPasswd(in, files)
	if !ok {
		return nil
	}
	accounts, err := user.ParsePasswd(bytes.NewReader(text))
	if err != nil || slices.ContainsFunc(accounts, func(u user.User) bool { return u.Uid == uid }) {
		return nil
	}

	// The entry agrees with the container's variables where it can.
	var name, home string
	for _, entry := range in.Config.Env {
		switch variable, value, _ := strings.Cut(entry, "="); variable {
		case "USER":
			name = value
		case "HOME":
			home = value
		}
	}
	isTaken := slices.ContainsFunc(accounts, func(u user.User) bool { return u.Name == name })
	if isTaken || !plainUserName.MatchString(name) {
		name = fmt.Sprint("ddocker-", uid)
	}
	if strings.ContainsAny(home, ":\n") {
		home = ""
	}

	// Without an entry, the engine gives the group 0 and the home "/". A group's name in --user wins over the entry.
	gid, _ := strconv.Atoi(group)
	if len(text) > 0 && !bytes.HasSuffix(text, []byte("\n")) {
		text = append(text, '\n')
	}
	return fmt.Appendf(text, "%s:*:%d:%d::%s:/bin/sh\n", name, uid, gid, cmp.Or(home, "/"))
}

// readOwnPasswd reads /etc/passwd if that is a plain file of the container itself. A mount, or the target of a link,
// may be the host's file.
func readOwnPasswd(in *container.InspectResponse, files containerFiles) (text []byte, ok bool) {
	dir := path.Dir(passwdFile)
	if slices.ContainsFunc(in.Mounts, func(m container.MountPoint) bool { return m.Destination == passwdFile || m.Destination == dir }) {
		return nil, false
	}
	if is, err := files.stat(dir); err != nil || !is.Mode.IsDir() {
		return nil, false
	}
	if is, err := files.stat(passwdFile); err != nil || !is.Mode.IsRegular() || is.Size > maxAccounts {
		return nil, false
	}

	text, err := files.read(passwdFile)
	return text, err == nil
}
