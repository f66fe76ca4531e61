package local

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ddocker/api/admission"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

// approveTimeout bounds the wait for a leader that records an approval. A start needs no leader.
const approveTimeout = 3 * time.Second

// hostPath is a path of this host that a container mounts, by itself or as a volume, with the rule for where it may lead.
type hostPath struct {
	source, target string
	// real is the path behind its links, once that is known.
	real string
	// gate is that of the user who mounts it, or nil for an administrator.
	gate *admission.Gate
	// isFree says that it may lead anywhere. Otherwise it must lead into the gate's roots, or to approved.
	isFree   bool
	approved string
}

// allows reports whether the path may lead to this real path.
func (h *hostPath) allows(real string) bool {
	if h.approved != "" && (real == h.approved || real == h.source) { // another host may have the path without a link
		return true
	}
	return real != "" && h.gate != nil && request.BelowAny(real, h.gate.Settings.Roots(h.gate.User))
}

// holdTo sets the rule of a path that a user may be able to redirect.
func (h *hostPath) holdTo(g *admission.Gate, approval ledger.Approval) {
	h.gate, h.approved = g, approval[h.source]
	h.isFree = g == nil && h.approved == ""
}

// listPaths returns the paths of a container with their rules. Those from additional_options are the administrator's choice.
func (l *Local) listPaths(ctx context.Context, s *subject) (paths []hostPath, err error) {
	var g *admission.Gate
	var approval ledger.Approval
	var given []request.MountRequest
	if s.p != nil {
		g, approval = l.gateFor(s.p.RulesUser()), l.findApproval(ledger.KindContainer, s.key())
	}
	if g != nil && s.p.ID == "" && !s.isAdopted {
		approval = nil // a stray was made under its owner's rules
	}
	if g != nil || approval != nil {
		shared, err := l.SharedRequest(ledger.See(l.Cfg.Log, (*ledger.Ledger).Settings), s.p.RulesUser())
		if err != nil {
			return nil, err
		}
		given = l.sharedPaths(shared)
	}

	var own []hostPath
	for _, m := range s.paths() {
		path := hostPath{source: m.Source, target: m.Target, gate: g, isFree: true}
		if slices.Contains(given, m) && !s.isAdopted && !isInOwnRoot(g, m.Source) {
			paths = append(paths, path)
		} else {
			own = append(own, path)
		}
	}

	// A volume without an owner has no rule of its own. A user reaches it through a container from outside the cluster.
	mayReachOwnerless := approval != nil || s.hasLenders
	volumes := s.listVolumes()
	var options OptionVolumes
	if len(volumes) > 0 {
		options = l.OptionVolumes(cmp.Or(s.p, &ledger.Placement{}).RulesUser())
	}
	for _, v := range volumes {
		isGiven := !s.isAdopted && slices.Contains(slices.Concat(options.Lab, options.Personal), ledger.VolumeName(v.Name))
		ownsOwnerless := mayReachOwnerless && !isGiven
		path, hasOwner, err := l.findVolumePath(ctx, v.Name, g, options, ownsOwnerless)
		path.target = v.At
		switch {
		case err != nil:
			return nil, err
		case path.source == "":
		case !hasOwner && ownsOwnerless:
			own = append(own, path)
		default:
			paths = append(paths, path)
		}
	}

	if approval != nil && len(approval) == 0 {
		if approval, err = l.approveContainer(ctx, s, own); err != nil {
			return nil, err
		}
	}
	for i := range own {
		own[i].holdTo(g, approval)
	}
	return append(own, paths...), nil
}

// isInOwnRoot reports whether a path is inside a root with the user's name, where she can replace it by a link. G may be nil.
func isInOwnRoot(g *admission.Gate, source string) bool {
	return g != nil && slices.ContainsFunc(g.Settings.Roots(g.User), func(root string) bool {
		return strings.HasPrefix(source, root+"/") && !slices.Contains(g.Settings.BindRoots, root)
	})
}

// key returns the container's [ledger.Belonging.Key].
func (s *subject) key() string { return cmp.Or(s.p.ID, s.p.Container) }

// listVolumes returns the container's volumes. Their targets are not known before its create.
func (s *subject) listVolumes() (list []ledger.MountedVolume) {
	for _, m := range s.Mounts {
		if m.Type == "volume" && m.Name != "" {
			list = append(list, ledger.MountedVolume{Name: m.Name, At: m.Destination})
		}
	}
	if len(list) == 0 && s.p != nil {
		for _, name := range s.p.Volumes {
			list = append(list, ledger.MountedVolume{Name: name})
		}
	}
	return list
}

// findVolumePath returns the directory behind a volume, if it has one. The rules of the volume's owner apply to every mount.
// The engine is asked only if there is such a rule, or with mustAsk.
func (l *Local) findVolumePath(ctx context.Context, name string, mounter *admission.Gate, options OptionVolumes, mustAsk bool) (path hostPath, hasOwner bool, err error) {
	var v struct {
		Driver  string
		Options map[string]string
	}
	var approval ledger.Approval
	owner := ""
	l.Cfg.Log.View(func(lg *ledger.Ledger) {
		if o := lg.Object(ledger.Volume, name); o != nil && !lg.IsNamesake(ledger.Volume, name, l.Cfg.Self) {
			spec := request.SpecOf(o.Spec)
			v.Driver, v.Options = spec.Driver, spec.DriverOpts
			owner, approval = o.Owner, lg.ApprovalOf(ledger.Volume, name)
		}
	})
	if approval != nil || mustAsk { // the ledger lacks the options of a volume from outside the cluster
		if err := l.readEngine(ctx, "/volumes/"+name, "volume "+name, &v); err != nil {
			return path, false, err
		}
	}

	// A disk's real name may change at every boot, and only root makes its links.
	dir := request.Directory(v.Driver, v.Options)
	if dir == "" || strings.HasPrefix(dir, "/dev/") && !strings.Contains(v.Options["o"], "bind") {
		return path, false, nil
	}

	path = hostPath{source: filepath.Clean(dir), gate: mounter, isFree: true}
	if approval == nil {
		return path, owner != "", nil
	}
	if len(approval) == 0 {
		approval, err = l.approvePaths(ctx, ledger.Approve{Kind: ledger.Volume, Key: name}, []hostPath{path})
	}
	g := l.gateFor(owner)
	mayChooseAny := g != nil && g.Settings.Permits(settings.AllowVolumeOptions)
	// The lab's volume outlasts its maker's role. Like a path in additional_options, it is the administrator's choice.
	isShared := ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) bool { return options.Shares(lg, name) })
	isLabsChoice := isShared && approval[path.source] == "" && !isInOwnRoot(g, path.source)
	if !mayChooseAny && !isLabsChoice {
		path.holdTo(g, approval)
	}
	return path, true, err
}

// resolvePaths follows the links of all paths. It returns the first refusal of a path that breaks its rule or cannot be used.
func (l *Local) resolvePaths(ctx context.Context, paths []hostPath) (refusal error) {
	for i := range paths {
		path := &paths[i]
		var err error
		if path.isFree {
			path.real, err = l.usablePath(ctx, path.gate, path.source)
		} else if path.real, err = l.RealPath(ctx, path.source); err != nil {
			err = l.unexamined(path.gate, path.source, err)
		} else if !path.allows(path.real) {
			err = l.refusePath(path)
		}

		refusal = cmp.Or(refusal, err)
		if err != nil && !IsRefusal(err) {
			break // each further path might wait for the same file server
		}
	}
	return refusal
}

// refusePath does not reveal where the path leads.
func (l *Local) refusePath(path *hostPath) error {
	if path.approved == "" {
		return l.outsideRoots(path.gate, path.source)
	}
	return wire.Forbidden(`mount on host %s: %s does not lead where it did when an admin approved it: put the path back, `+
		`or ask an admin to check its links and repeat the "ddocker chown" of the container or volume`, l.Cfg.Name, path.source)
}

func (l *Local) findApproval(kind ledger.Kind, key string) ledger.Approval {
	return ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) ledger.Approval { return lg.ApprovalOf(kind, key) })
}

func (l *Local) findAdoption(s *subject) *ledger.Adoption {
	return ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) *ledger.Adoption { return lg.AdoptionOf(s.p.Container) })
}

// approveContainer is approvePaths for a container. If an earlier release has adopted it, it also keeps its networks and volumes.
func (l *Local) approveContainer(ctx context.Context, s *subject, paths []hostPath) (_ ledger.Approval, err error) {
	approve := ledger.Approve{Kind: ledger.KindContainer, Key: s.key()}
	if s.isAdopted && l.findAdoption(s) == nil {
		if approve.Shared, err = l.listBorrowed(ctx, s, ledger.OnStart); err != nil {
			return nil, err
		}
	} else if len(paths) == 0 {
		return nil, nil
	}
	return l.approvePaths(ctx, approve, paths)
}

// approvePaths fills a pending approval with the present real paths. Without a leader, the next check tries again.
func (l *Local) approvePaths(ctx context.Context, approve ledger.Approve, paths []hostPath) (ledger.Approval, error) {
	approve.Paths = ledger.Approval{}
	for _, path := range paths {
		real, err := l.RealPath(ctx, path.source)
		if _, isDenied := errors.AsType[*deniedError](err); err != nil && !isDenied {
			return nil, l.unexamined(path.gate, path.source, err)
		}
		approve.Paths[path.source] = cmp.Or(real, path.source) // no link is approved unseen
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), approveTimeout)
	defer cancel()
	_, index, err := l.Cfg.Log.Propose(ctx, ledger.Command{Approve: &approve})
	if err == nil {
		err = l.Cfg.Log.Wait(ctx, index)
	}
	if err != nil {
		l.Cfg.Logger.Warn("approved paths not recorded yet", string(approve.Kind), approve.Key, "err", err)
	}
	return approve.Paths, nil
}

// ApprovePending fills the pending approvals of this host, so that a link cannot be changed until the next start.
func (l *Local) ApprovePending(ctx context.Context) error {
	return l.approveAll(ctx, ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) []ledger.Belonging { return lg.PendingApprovals(l.Cfg.Self) }))
}

func (l *Local) approveAll(ctx context.Context, things []ledger.Belonging) (failed error) {
	for _, b := range things {
		var err error
		switch {
		case b.Host != l.Cfg.Name:
		case b.Kind == ledger.Volume:
			_, _, err = l.findVolumePath(ctx, b.Key, nil, OptionVolumes{}, false)
		case b.Kind == ledger.KindContainer:
			err = l.Check(ctx, b.Container, ledger.OnCopy)
		}
		if !IsRefusal(err) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}
