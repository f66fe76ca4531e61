package inside

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/user"
	"golang.org/x/sys/unix"
)

// usefulCaps are the only capabilities that a thread keeps for root, if the container has them.
const usefulCaps = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER | 1<<unix.CAP_FSETID | 1<<unix.CAP_NET_BIND_SERVICE

// ids says what the users of a container are on the host.
type ids struct {
	uids, gids idMap
	caps       uint32 // of root
}

func (c *Container) ids() (ids, error) {
	uids, err1 := user.ParseIDMapFile(c.file("uid_map"))
	gids, err2 := user.ParseIDMapFile(c.file("gid_map"))
	caps, err3 := strconv.ParseUint(statusField(c.file("status"), "CapBnd"), 16, 64)
	if !sameFile(c.file("ns/user"), "/proc/self/ns/user") {
		caps = 0 // a thread cannot enter a user namespace, and outside of it they would mean more
	}
	return ids{uids, gids, uint32(caps & usefulCaps)}, cmp.Or(err1, err2, err3)
}

// idMap translates user or group IDs, which differ with the engine's userns-remap.
type idMap []user.IDMap

// onHost returns the host's ID for one of the container, or -1 if there is none.
func (m idMap) onHost(id int) int {
	for _, r := range m {
		if at := int64(id) - r.ID; 0 <= at && at < r.Count {
			return int(r.ParentID + at)
		}
	}
	return -1
}

// inContainer returns the container's ID for one of the host, as the kernel would show it there.
func (m idMap) inContainer(id uint32) uint32 {
	for _, r := range m {
		if at := int64(id) - r.ParentID; 0 <= at && at < r.Count {
			return uint32(r.ID + at)
		}
	}
	return 65534
}

// account is a user of a container.
type account struct {
	*user.ExecUser
	ids
	name, shell string // from /etc/passwd, or ""
}

// findUser looks a user up as the engine does for an exec session.
func (t *thread) findUser(c *Container, name string) (err error) {
	name = cmp.Or(name, c.User, "0")
	passwd, group := t.text("/etc/passwd"), t.text("/etc/group")
	if t.ExecUser, err = user.GetExecUser(name, &user.ExecUser{Home: "/"}, strings.NewReader(passwd), strings.NewReader(group)); err != nil {
		return fmt.Errorf("it has no user %q", name)
	}
	added, err := user.GetAdditionalGroups(c.Groups, strings.NewReader(group))
	t.Sgids, t.Home = append(t.Sgids, added...), cmp.Or(variable(c.Env, "HOME"), t.Home)
	if same, _ := user.ParsePasswdFilter(strings.NewReader(passwd), func(u user.User) bool { return u.Uid == t.Uid }); len(same) > 0 {
		t.name, t.shell = same[0].Name, same[0].Shell
	}
	return err
}

// become gives the calling thread, and no other, the rights of the account. The real user stays
// root, so that the host's user with the same number cannot send signals to the agent.
func (a *account) become() error {
	uid, groups := a.uids.onHost(a.Uid), []int{a.gids.onHost(a.Gid)}
	for _, gid := range a.Sgids {
		groups = append(groups, a.gids.onHost(gid))
	}
	if uid < 0 || slices.Contains(groups, -1) {
		return fmt.Errorf("user %d or one of its groups is outside of its user namespace", a.Uid)
	}
	effective := func(call uintptr, id int) error { // unix.Setresuid would change all threads
		if _, _, errno := unix.RawSyscall(call, ^uintptr(0), uintptr(id), ^uintptr(0)); errno != 0 {
			return errno
		}
		return nil
	}
	var caps [2]unix.CapUserData
	if a.Uid == 0 {
		caps[0] = unix.CapUserData{Effective: a.caps, Permitted: a.caps}
	}
	return errors.Join(unix.Setgroups(groups), effective(unix.SYS_SETRESGID, groups[0]), effective(unix.SYS_SETRESUID, uid),
		unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &caps[0]))
}
