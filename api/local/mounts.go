package local

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ddocker/api/admission"
	"ddocker/api/options"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

// The holder of a user's container checks where its mounts lead, when the container is created and
// again at every start and copy: in the meantime, links on the host, the settings or the user's role may
// have changed. Mounts that come from additional_options need no right: the administrator chose
// them.

const (
	// mountsTimeout bounds the time to resolve a path of the host. At most maxLooking paths are
	// resolved at once, in case a disk does not answer.
	mountsTimeout = 5 * time.Second
	maxLooking    = 32
	// reservationTimeout bounds the wait until this node knows a reservation.
	reservationTimeout = 10 * time.Second
)

// The errors of a look at the host's files that gave no result.
var (
	errCrowded = errors.New("too many paths are being resolved already")
	errSilent  = errors.New("its disk or file server does not answer")
	errLost    = errors.New("its network file system is not mounted any more")
)

// mounts has the mounts of a container, as they are in the body of a create and in an inspect.
type mounts struct {
	Binds  []string
	Mounts []struct{ Type, Name, Source, Target, Destination string }
}

// paths returns the mounted paths of the host, with their targets.
func (m *mounts) paths() (list []request.MountRequest) {
	for _, b := range m.Binds {
		if parts := strings.Split(b, ":"); len(parts) > 1 && strings.HasPrefix(b, "/") {
			list = append(list, request.MountRequest{Type: admission.MountBind, Source: filepath.Clean(parts[0]), Target: filepath.Clean(parts[1])})
		}
	}
	for _, one := range m.Mounts {
		if one.Type == admission.MountBind {
			list = append(list, request.MountRequest{Type: admission.MountBind, Source: filepath.Clean(one.Source), Target: filepath.Clean(one.Target + one.Destination)})
		}
	}
	return list
}

// admitPlaced is [Local.AdmitCreate] for a reservation, which it releases after a refusal.
func (l *Local) admitPlaced(ctx context.Context, placement string, index uint64, body []byte) ([]byte, error) {
	waiting, cancel := context.WithTimeout(context.WithoutCancel(ctx), reservationTimeout)
	defer cancel()
	if err := l.Cfg.Log.Wait(waiting, index); err != nil {
		return nil, fmt.Errorf("wait for the reservation: %w", err)
	}
	p := ledger.See(l.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(placement) })
	body, err := l.AdmitCreate(ctx, p, body)
	if err != nil {
		err = errors.Join(err, l.Cfg.Node.Abandon(context.WithoutCancel(ctx), placement))
	}
	return body, err
}

// AdmitCreate returns the body of a placement's create with this node's socket. It returns an error if the mounts are not
// allowed here, or cannot be used.
func (l *Local) AdmitCreate(ctx context.Context, p *ledger.Placement, body []byte) ([]byte, error) {
	body, err := l.OwnSocket(body)
	if err != nil {
		return nil, err
	}
	var create struct {
		HostConfig struct {
			mounts
			VolumesFrom []string
			PidMode     string
		}
	}
	if err := json.Unmarshal(body, &create); err != nil {
		return nil, wire.Invalid("read the request: %s", err)
	}
	if err := l.admitFailover(p, body); err != nil {
		return nil, err
	}
	var lenders []string
	for _, from := range create.HostConfig.VolumesFrom {
		ref, _, _ := strings.Cut(from, ":")
		lenders = append(lenders, ref)
	}
	if ref, joins := strings.CutPrefix(create.HostConfig.PidMode, admission.ModeContainer); joins { // /proc leads to its files
		lenders = append(lenders, ref)
	}
	if err := l.admitVolumes(ctx, p, lenders...); err != nil {
		return nil, err
	}
	return body, l.admitContainer(ctx, p, &create.HostConfig.mounts, true)
}

// admitContainer is the check of what the owner of a placement, which may be nil, may do now. Every create and every start on this
// host passes it. Runs is false for a copy of files, which needs only the mounts.
func (l *Local) admitContainer(ctx context.Context, p *ledger.Placement, has *mounts, runs bool) error {
	found, err := l.admitMounts(ctx, p, has)
	if err == nil && runs {
		err = l.CheckPrivileges(p)
	}
	if err != nil {
		return err
	}
	return l.checkServers(ctx, found)
}

// CheckPrivileges is the part of that check that any node can make, before work that a refusal would waste.
func (l *Local) CheckPrivileges(p *ledger.Placement) error {
	return ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) error { return lg.CheckPrivileges(p) })
}

// AdmitStart returns an error if the privileges, mounts or networks of a container that is about to start are not allowed, or cannot be used.
func (l *Local) AdmitStart(ctx context.Context, container string) error {
	_, err := l.admitUse(ctx, container, true)
	return err
}

// admitUse is AdmitStart, or without starts its part for a copy. It returns the container's datasets.
func (l *Local) admitUse(ctx context.Context, container string, starts bool) (dataLinks, error) {
	p, err := l.findRuled(ctx, container)
	if err != nil {
		return nil, err
	}
	var has struct {
		mounts
		HostConfig      struct{ NetworkMode string }
		NetworkSettings struct{ Networks map[string]struct{} }
	}
	if err := l.Inspect(ctx, container, &has); err != nil && p != nil && l.gateFor(p.RulesUser()) != nil {
		return nil, err
	}
	links, err := l.takeDataLinks(ctx, p, &has.mounts)
	if err != nil {
		return nil, err
	}
	if starts && p != nil { // the engine joins networks by name, and that of a removed one may be another user's by now
		joining := *p
		joining.Networks = slices.AppendSeq(slices.Clone(p.Networks), maps.Keys(has.NetworkSettings.Networks))
		if len(has.NetworkSettings.Networks) == 0 { // engine 20.10 falls back on it
			joining.Networks = append(joining.Networks, has.HostConfig.NetworkMode)
		}
		p = &joining
	}
	return links, l.admitContainer(ctx, p, &has.mounts, starts)
}

// checkServers returns the first refusal of checkServer.
func (l *Local) checkServers(ctx context.Context, found []resolvedPath) error {
	for _, one := range found {
		if err := l.checkServer(ctx, one.source, one.real); err != nil {
			return err
		}
	}
	return nil
}

// admitCopy returns an error if files may not be copied into or out of a container. For each copy an engine
// mounts the container's paths again, also while it runs, so a link may lead elsewhere than at its start.
func (l *Local) admitCopy(r *http.Request, container string) (dataLinks, error) {
	links, err := l.admitUse(r.Context(), container, false)
	if err != nil || r.Method != http.MethodPut {
		return links, err
	}
	return links, l.Cfg.Node.KeepHere(r.Context(), container)
}

// findRuled returns the placement whose rules hold for a container of this node. For a stray that has none yet (see
// [ledger.Enlist]) it makes one up. It returns nil for a container that was made with plain docker, or has no owner.
func (l *Local) findRuled(ctx context.Context, container string) (p *ledger.Placement, err error) {
	owner := ""
	l.Cfg.Log.View(func(lg *ledger.Ledger) {
		if p, owner = lg.PlacementOf(container), lg.UnmanagedOwners()[container]; p != nil && (p.Container != container || p.Node != l.Cfg.Self) {
			p = nil
		}
	})
	if p != nil || owner == "" {
		return p, nil
	}
	if stray, err := l.Cfg.Engine.IsMadeByCluster(ctx, container); !stray {
		return nil, err
	}
	return &ledger.Placement{Owner: owner, Container: container, Created: time.Now()}, nil
}

// Inspect reads the engine's description of a container. For an unknown container it returns no
// error and leaves into as it is: the engine refuses the next request itself.
func (l *Local) Inspect(ctx context.Context, container string, into any) error {
	return l.readEngine(ctx, "/containers/"+container+"/json", "container "+container, into)
}

// resolvedPath is a mounted path, with the path behind its links if that is known.
type resolvedPath struct{ source, real string }

// admitMounts returns an error if the owner of a placement may not mount one of the paths or volumes here, or if a path cannot
// be used. Administrators may mount everything. P is nil for a container that was made outside the cluster.
func (l *Local) admitMounts(ctx context.Context, p *ledger.Placement, has *mounts) (found []resolvedPath, err error) {
	paths := has.paths()
	g, shared, err := l.rulesFor(p)
	if err != nil {
		return nil, err
	}
	var own []request.MountRequest // those that need a right
	if g != nil {
		if err := l.checkObjects(ctx, p, shared, has); err != nil {
			return nil, err
		}
		own = l.withoutShared(paths, shared)
	}
	for _, m := range own {
		real, err := l.RealPath(ctx, m.Source)
		switch {
		case err != nil:
			return nil, l.unexamined(g, m.Source, err)
		case real == "" || !request.BelowAny(real, g.Settings.Roots(g.User)):
			return nil, l.outsideRoots(g, m.Source)
		}
		found = append(found, resolvedPath{m.Source, real})
	}
	others := l.volumeDirectories(p)
	for _, m := range paths {
		if !slices.Contains(own, m) {
			others = append(others, m.Source)
		}
	}
	for _, source := range slices.Compact(slices.Sorted(slices.Values(others))) {
		real, err := l.usablePath(ctx, g, source)
		if err != nil {
			return nil, err
		}
		found = append(found, resolvedPath{source, real})
	}
	return found, nil
}

// gateFor returns the gate for the owner of a container, or nil if the owner may mount everything.
func (l *Local) gateFor(owner string) *admission.Gate {
	if owner == "" {
		return nil
	}
	return ledger.See(l.Cfg.Log, func(l *ledger.Ledger) *admission.Gate {
		if l.RoleOf(owner) == ledger.Admin {
			return nil
		}
		return &admission.Gate{User: owner, Settings: l.Settings()}
	})
}

// rulesFor returns the gate for the owner of a placement, and what additional_options give to the owner's
// containers. The gate is nil if there is nothing to check, and with an error.
func (l *Local) rulesFor(p *ledger.Placement) (g *admission.Gate, shared *request.Spec, err error) {
	if p != nil {
		g = l.gateFor(p.RulesUser())
	}
	if g == nil {
		return nil, nil, nil
	}
	if shared, err = l.SharedRequest(g.Settings, g.User); err != nil {
		return nil, nil, err
	}
	return g, shared, nil
}

// withoutShared returns the mounts that do not come from additional_options.
func (l *Local) withoutShared(all []request.MountRequest, shared *request.Spec) []request.MountRequest {
	given := l.sharedPaths(shared)
	return slices.DeleteFunc(slices.Clone(all), func(m request.MountRequest) bool { return slices.Contains(given, m) })
}

// outsideRoots returns the refusal of a path that leads out of the user's roots. It does not reveal where the
// path leads, nor whether anything is there.
func (l *Local) outsideRoots(g *admission.Gate, source string) error {
	return wire.Forbidden(`mount on host %s: %s, or what it links to, %s: see the setting "bind_roots"; the target of a link must exist on that host. `+
		`If the container exists already, "ddocker commit" or "ddocker export" saves its own files`, l.Cfg.Name, source, g.OutsideRoots(""))
}

// SharedRequest returns what additional_options give to every container of the owner.
func (l *Local) SharedRequest(s settings.Settings, owner string) (*request.Spec, error) {
	overlay, err := options.ParseFor(s.Options, func(name string, _ bool) (string, bool) {
		if value, ok := l.UserVariable(owner, name); ok {
			return value, true
		}
		return "0", true // a variable that only the client knew must not lead to a shared path
	})
	if err != nil {
		return nil, wire.Invalid("additional_options of the cluster: %s", err)
	}
	return request.FromOptions(overlay)
}

// UserVariable returns the value of a variable by which a shell identifies its user, such as HOME.
// ok is false for other variables, and if this machine does not know the owner.
func (l *Local) UserVariable(owner, name string) (value string, ok bool) {
	if !slices.Contains([]string{"USER", "LOGNAME", "HOME", "UID", "GID"}, name) || strings.ContainsAny(owner, "/:\x00") || strings.Trim(owner, ".") == "" {
		return "", false
	}
	if name == "USER" || name == "LOGNAME" {
		return owner, true
	}
	is, err := l.Cfg.Accounts.ByName(owner)
	if err != nil {
		return "", false
	}
	return map[string]string{"HOME": is.Home, "UID": is.UID, "GID": is.GID}[name], true
}

// sharedPaths returns the paths of the host that shared mounts.
func (l *Local) sharedPaths(shared *request.Spec) []request.MountRequest {
	m := mounts{Binds: shared.HostConfig.Binds}
	list := m.paths()
	for _, one := range shared.HostConfig.Mounts {
		if one.Type == admission.MountBind {
			list = append(list, request.MountRequest{Type: admission.MountBind, Source: filepath.Clean(one.Source), Target: filepath.Clean(one.Target)})
		}
	}
	for i := range list {
		if request.EngineSocket(list[i].Source) && l.Cfg.Socket != "" {
			list[i].Source = l.Cfg.Socket
		}
	}
	return list
}

// checkObjects returns an error if a network or a volume of the container belongs to another user
// by now.
func (l *Local) checkObjects(ctx context.Context, p *ledger.Placement, shared *request.Spec, has *mounts) (err error) {
	if l.gateFor(p.Owner) == nil {
		return nil
	}
	given := l.OptionVolumes(p.Owner)
	l.Cfg.Log.View(func(l *ledger.Ledger) {
		for kind, names := range map[ledger.Kind][]string{ledger.Network: p.Networks, ledger.Volume: p.Volumes} {
			for _, name := range names {
				o := l.Object(kind, name)
				if o == nil || o.Owner == "" || o.Owner == p.Owner {
					continue
				}
				isShared := slices.Contains(shared.Networks(), name)
				if kind == ledger.Volume {
					isShared = given.Shares(l, name)
				}
				if !isShared {
					err = refuseOthers(kind, name, o.Owner)
				}
			}
		}
	})
	if err != nil {
		return err
	}
	return l.checkVolumes(ctx, p, has)
}

// refuseOthers returns the refusal of a container that has another user's network or volume.
func refuseOthers(kind ledger.Kind, name, owner string) error {
	return wire.Forbid(ledger.Sentencef(`the container cannot be started or entered until an admin gives its owner all that it uses (see "ddocker chown --help"): %s belongs to %s`,
		ledger.Phrase{Words: string(kind) + " " + name, Instead: ledger.HiddenObject, Owner: owner}, ledger.NameUser(owner)))
}

// RealPath returns the real path behind the links in a path of this host, or "" if it leads nowhere. An error
// means that the path cannot be examined.
func (l *Local) RealPath(ctx context.Context, source string) (string, error) {
	return await(ctx, l, source, func() (string, error) {
		real, err := realPath(source, l.EvalSymlinks)
		return real, explainDenial(err)
	})
}

// await runs a look at the host's files, which may be on a file server that does not answer. Looks with the
// same key share one thread, so a path that hangs does not use up those of the others.
func await[T any](ctx context.Context, l *Local, key string, look func() (T, error)) (none T, err error) {
	found := l.looks.DoChan(key, func() (any, error) {
		select {
		case l.Looking <- struct{}{}:
			defer func() { <-l.Looking }()
			return look()
		default:
			return none, errCrowded
		}
	})
	ctx, cancel := context.WithTimeout(ctx, mountsTimeout)
	defer cancel()
	select {
	case result := <-found:
		return result.Val.(T), result.Err
	case <-ctx.Done():
		return none, errSilent
	}
}

// realPath resolves all links of a path with eval. The end of the path need not exist: engines create missing
// directories, also behind links. It returns "" if the path leads nowhere.
func realPath(source string, eval func(string) (string, error)) (string, error) {
	missing := ""
	for at := source; ; at = filepath.Dir(at) {
		real, err := eval(at)
		if err == nil {
			return filepath.Join(real, missing), nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			if errno, ok := errors.AsType[syscall.Errno](err); ok && errno != syscall.ENOTDIR && errno != syscall.ELOOP && errno != syscall.ENAMETOOLONG {
				return "", err
			}
			return "", nil
		}
		if _, link := os.Lstat(at); link == nil || at == "/" {
			return "", nil
		}
		missing = filepath.Join(filepath.Base(at), missing)
	}
}
