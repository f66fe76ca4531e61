package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/user"
)

// maxPasswd is how much is read of a container's /etc/passwd, in bytes.
const maxPasswd = 1 << 20

// FindHostUser returns the number that the user of a container's program has on this machine. It is not known with userns-remap,
// nor for a name that the agent cannot look up.
func (e *Engine) FindHostUser(ctx context.Context, id string) (uid uint32, isKnown bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.lastingInfo(ctx)
	if err != nil {
		return 0, false, err
	}
	made, err := e.Origin(ctx, id)
	if err != nil {
		return 0, false, err
	}
	var config struct{ User string }
	if err := json.Unmarshal(made.Config, &config); err != nil || remapOf(info) != "" {
		return 0, false, err
	}

	name, _, _ := strings.Cut(config.User, ":")
	if number, err := strconv.ParseUint(cmp.Or(name, "0"), 10, 32); err == nil || name == "root" {
		return uint32(number), true, nil
	}
	dirs, err := e.Directories(ctx, id, nil)
	if err != nil {
		return 0, false, nil // the start does not depend on them
	}
	for _, layer := range slices.Concat([]string{dirs.Layer}, dirs.Lower) {
		users, err := readUsers(layer)
		if i := slices.IndexFunc(users, func(u user.User) bool { return u.Name == name }); i >= 0 {
			return uint32(users[i].Uid), true, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return 0, false, nil
}

// readUsers returns the users in a layer's /etc/passwd, or none if a link or another odd file is in the way.
func readUsers(layer string) ([]user.User, error) {
	root, err := os.OpenRoot(layer)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	if info, err := root.Lstat("etc"); err != nil || !info.IsDir() {
		return nil, err
	}
	if info, err := root.Lstat("etc/passwd"); err != nil || !info.Mode().IsRegular() {
		return nil, err
	}

	file, err := root.Open("etc/passwd")
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return user.ParsePasswd(io.LimitReader(file, maxPasswd))
}
