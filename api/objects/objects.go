package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/plans"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/sched"
)

// MaxSpec bounds the description of a network or volume, in bytes, because every node keeps it.
const MaxSpec = 64 << 10

// Found is a network or volume and the node on which it was found.
type Found struct {
	Node   string
	ID     string         // the engine's ID
	Object *ledger.Object // nil if it was made with plain docker
	// Name is set if Object is nil. IsAmbiguous says that other hosts than this node have the name too.
	Name        string
	IsAmbiguous bool
	// IsMissing says that the engine has turned out not to have it.
	IsMissing bool
	// isPresumed says that its host does not answer, and had too many volumes to report them all.
	isPresumed bool
}

// pathOf returns Docker's path for an object.
func pathOf(kind ledger.Kind, ref string) string {
	if kind == ledger.Network {
		return "/networks/" + ref
	}
	return "/volumes/" + ref
}

// FindObject finds the network or volume that a client names, first in the ledger and then on all
// hosts. Networks that every engine has, such as bridge, are found on this node while its engine works.
func (a *Objects) FindObject(ctx context.Context, kind ledger.Kind, ref string) (Found, error) {
	type key struct {
		kind ledger.Kind
		ref  string
	}
	return fleet.Once(ctx, key{kind, ref}, func() (Found, error) { return a.findObject(ctx, kind, ref) })
}

func (a *Objects) findObject(ctx context.Context, kind ledger.Kind, ref string) (Found, error) {
	if kind == ledger.Network && slices.Contains(wire.Predefined, ref) {
		return Found{Node: a.WorkingHost(ctx), ID: ref, Name: ref}, nil
	}
	f, err := a.lookUp(kind, ref)
	if f.ID == "" && a.Cfg.Log.Read(ctx) == nil {
		f, err = a.lookUp(kind, ref) // it may just have been created through another node
	}
	if err != nil || f.Object != nil {
		return f, err
	}
	if err := a.refuseLost(kind, ref); err != nil {
		return Found{}, err
	}
	return a.askObject(ctx, kind, ref)
}

// lookUp finds an object in the ledger. If there is none, the result's Obj is nil.
func (a *Objects) lookUp(kind ledger.Kind, ref string) (f Found, err error) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		o, refusal := l.FindObject(kind, ref)
		if refusal != nil {
			err = refusal
			return
		}
		if f.Object = o; o == nil {
			return
		}
		f.Node, f.ID = o.Home, o.ID
		if i, ok := o.Instance(o.Home); ok {
			f.ID = i.ID
		}
		if at := slices.IndexFunc(o.On, func(i ledger.Instance) bool { return l.UsedOn(o, i.Node) && a.Hosts.Answers(i.Node) }); at >= 0 && o.Span != nil {
			if _, made := o.Instance(o.Home); !made || !a.Hosts.Answers(o.Home) {
				f.Node, f.ID = o.On[at].Node, o.On[at].ID
			}
		}
		if f.ID == "" {
			err = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("%s %s is being created on host %s: try again in a moment", kind, o.Name, l.Node(o.Home).Name)}
		}
	})
	return f, err
}

// noSuch returns Docker's words for an unknown object.
func noSuch(kind ledger.Kind, ref string) string {
	if kind == ledger.Network {
		return "network " + ref + " not found"
	}
	return "get " + ref + ": no such volume"
}

func (a *Objects) hidden(kind ledger.Kind, name, node string) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsHiddenOn(kind, name, node) })
}

// checkAnswers returns an error if the node on which the object is cannot be asked.
func (a *Objects) checkAnswers(ctx context.Context, kind ledger.Kind, ref, node string) error {
	err := a.KeepActive(ctx, node)
	if err == nil {
		return nil
	}
	backup := ""
	if kind == ledger.Volume {
		backup = a.AdviseVolume(ref)
	}
	return &wire.StatusError{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf("%s %s: %s%s", kind, ref, err, backup)}
}

// createObject creates a network or volume on the host with the most free capacity, and tries others if that
// host's engine refuses it. One with a driver of its own goes to this node first. A volume that stands for a directory which the hosts do not share is
// created on this node. The first container that uses an object may still move it.
func (a *Objects) createObject(c *fleet.Call, kind ledger.Kind, name string, body []byte) (*wire.Recorder, error) {
	if len(body) > MaxSpec {
		return nil, wire.Invalid("the description of %s %s has %d bytes: at most %d are allowed", kind, name, len(body), MaxSpec)
	}
	var r sched.Request
	refusals := fleet.Refusals{IsUnmet: a.RequireFor(c.Context(), &r, kind, body)}
	s := request.SpecOf(body)
	if dir := request.Directory(s.Driver, s.DriverOpts); kind == ledger.Volume && dir != "" {
		overlay, err := a.Overlay(c)
		if err != nil {
			return nil, err
		}
		shared, err := request.FromOptions(overlay)
		if err != nil {
			return nil, err
		}
		r.Host = a.Cfg.Self
		if paths := a.SortOptionPaths(shared); request.BelowAny(dir, paths.Copies) {
			reach, err := a.FindReach(c.Context(), fleet.Bind{Source: dir, Host: a.Cfg.Name, Owner: a.Who(c).Name, Options: paths})
			if err == nil && reach.Tie == fleet.Untied && len(reach.Rules) == 0 { // a path that cannot be used is refused with its container
				r.Host = ""
			}
		}
	}
	if len(s.Needs(kind)) > 0 {
		a.PreferAsked(&r)
	}
	define := ledger.Define{Kind: kind, Name: name, Owner: a.Who(c).Name, Spec: body}
	if kind == ledger.Volume {
		if err := checkBackupLabels(name, body); err != nil {
			return nil, err
		}
	} else {
		var err error
		if define.Subnets, define.Confined, err = request.Subnets(body); err != nil {
			return nil, wire.Invalid("%s", err)
		}
		if err := a.checkSparesHosts(define.Subnets); err != nil {
			return nil, err
		}
	}
	for home := cmp.Or(a.homeFor(&r, body, nil), a.Cfg.Self); home != ""; home = a.homeFor(&r, body, refusals.Nodes) {
		began := time.Now()
		define.Home = home
		answer, err := a.createObjectOn(c, define)
		if err != nil || answer.Status < http.StatusMultipleChoices || !fleet.MayDiffer(answer.Status) && !engine.LacksSpace(answer.Body.String()) {
			return answer, err
		}
		if !refusals.Add(home, answer, time.Since(began)) {
			break
		}
		a.PreferAsked(&r)
	}
	return a.ChooseRefusal(&refusals), nil
}

// createObjectOn takes the name in the ledger and then creates the object on its home's engine. If that refuses
// the cluster's subnets, it gets the user's own body, and the network stays on one host.
func (a *Objects) createObjectOn(c *fleet.Call, define ledger.Define) (*wire.Recorder, error) {
	kind, name, home := define.Kind, define.Name, define.Home
	a.clear(c.Context(), kind, name, home) // leftovers of an earlier object with this name
	// The creation is finished even if the client goes away.
	ctx := context.WithoutCancel(c.Context())
	result, index, err := a.Cfg.Log.Propose(ctx, ledger.Command{ID: NewID(), Define: &define})
	if err == nil {
		err = a.Cfg.Log.Wait(ctx, index)
	}
	if err != nil {
		return nil, err
	}
	body, _ := result.Object.SpecOn(home)
	answer, err := a.Request(ctx, wire.Post, home, c.VersionedPath(pathOf(kind, "create")), nil, body)
	if err != nil && !fleet.NotSent(err) {
		return nil, fmt.Errorf("create %s %s: %w", kind, name, err) // its host finds out later whether it was created
	}
	if err != nil || answer.Status >= http.StatusMultipleChoices {
		if _, fault := a.Decide(ctx, ledger.Command{Undefine: &ledger.Undefine{Kind: kind, Name: name}}); fault != nil {
			a.Log.Debug("cannot release the name yet", "kind", kind, "name", name, "err", fault)
		} else if err == nil && result.Object.Span != nil && answer.Status < http.StatusBadGateway {
			if define.Confined = ledger.ConfinedAddresses; define.Subnets[0].Chosen {
				define.Confined = ledger.ConfinedPool
			}
			define.Subnets = nil
			return a.createObjectOn(c, define)
		}
		return answer, err
	}
	made := ledger.Made{Kind: kind, Name: name, Node: home, ID: name}
	if kind == ledger.Network {
		var is struct{ ID string }
		if err := json.Unmarshal(answer.Body.Bytes(), &is); err != nil {
			return nil, err
		}
		made.ID = is.ID
	}
	_, err = a.Decide(ctx, ledger.Command{Made: &made})
	return answer, err
}

// projectHome returns the host of the compose project to which a network or volume belongs, or ""
// if the project has none yet.
func (a *Objects) projectHome(body []byte) (node string) {
	project := wire.ProjectOf(body)
	if project == "" {
		return ""
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if o := l.Object(ledger.Project, project); o != nil && a.Hosts.Answers(o.Home) {
			node = o.Home
			return
		}
		for _, o := range slices.Concat(l.Objects(ledger.Volume), l.Objects(ledger.Network)) {
			if node == "" && wire.ProjectOf(o.Spec) == project && a.Hosts.Answers(o.Home) {
				node = o.Home
			}
		}
	})
	return node
}

// homeFor returns the node on which a network or volume should be created: its project's host, or
// the live host with the most free capacity, but none of those that have refused it. It returns "" if there is none.
func (a *Objects) homeFor(r *sched.Request, body []byte, refused []string) (node string) {
	project := a.projectHome(body)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if h := l.Host(project); h != nil && !slices.Contains(refused, project) {
			if _, ok := r.Admits(h); ok {
				node = project
				return
			}
		}
		live := slices.DeleteFunc(slices.Clone(l.Hosts()), func(h *sched.Host) bool {
			return !a.Hosts.Answers(h.ID) || slices.Contains(refused, h.ID)
		})
		if best, _ := sched.Pick(live, nil, r, 1); len(best) > 0 {
			node = best[0].ID
		}
	})
	return node
}

// removeObject removes a network or volume from its host, and then from the ledger.
func (a *Objects) removeObject(w http.ResponseWriter, c *fleet.Call, kind ledger.Kind, f Found) error {
	givesUp, err := a.mustGiveUp(c, f)
	if err != nil {
		return err
	}
	if givesUp {
		return a.giveUpObject(w, c, f)
	}

	err = a.checkUnneededAway(c.Context(), f.Object)
	if err == nil { // without those users, a volume on a host that is down can be given up
		err = a.checkAnswers(c.Context(), kind, c.Ref, f.Node)
	}
	if err == nil {
		err = cmp.Or(a.checkRemoteUsers(f, a.findIdleHosts(c.Context(), f)), a.checkLostUsers(kind, f))
	}
	if err != nil && kind == ledger.Volume {
		err = a.CallVolumes(c).InError(err)
	}
	if err != nil {
		return err
	}
	answer, err := a.dropObject(context.WithoutCancel(c.Context()), c, kind, f, c.URL.Query())
	if err != nil {
		return err
	}
	if kind == ledger.Volume && f.Object == nil && !engine.AnonymousName.MatchString(f.ID) {
		a.RefreshNamesakes(c.Context())
	}
	if kind == ledger.Volume { // only a refusal has a body
		refusal := a.CallVolumes(c).InText(answer.Body.String())
		answer.Body.Reset()
		answer.Body.WriteString(refusal)
	}
	answer.CopyTo(w)
	return nil
}

// dropObject asks the object's host to remove it and returns the engine's answer. The engine
// refuses if the object is in use.
func (a *Objects) dropObject(ctx context.Context, c *fleet.Call, kind ledger.Kind, f Found, query url.Values) (*wire.Recorder, error) {
	if f.Object != nil && f.Object.Cache {
		if answer, err := a.dropCopies(ctx, c, f, query); err != nil || answer != nil {
			return answer, err
		}
	}
	answer, err := a.Request(ctx, wire.Del, f.Node, c.VersionedPath(pathOf(kind, f.ID)), query, nil)
	if err == nil && f.Object != nil && (answer.Status/100 == 2 || answer.Status == http.StatusNotFound) {
		f.IsMissing = answer.Status == http.StatusNotFound
		if err = a.undefine(ctx, c, f); f.IsMissing {
			answer.Status = http.StatusNoContent
			answer.Body.Reset()
		}
	}
	return answer, err
}

// dropCopies removes the copies of a cache volume on hosts other than its home. It returns the
// answer of the first engine that refuses, or nil. Hosts that do not answer are skipped.
func (a *Objects) dropCopies(ctx context.Context, c *fleet.Call, f Found, query url.Values) (*wire.Recorder, error) {
	for _, i := range f.Object.On {
		if i.Node == f.Node || !a.Hosts.Answers(i.Node) {
			continue
		}
		answer, err := a.Request(ctx, wire.Del, i.Node, c.VersionedPath(pathOf(f.Object.Kind, i.ID)), query, nil)
		if err != nil || answer.Status/100 != 2 && answer.Status != http.StatusNotFound {
			return answer, err
		}
	}
	return nil, nil
}

// undefine deletes an object from the ledger after its home's engine has removed it. It is no error
// if that has already happened.
func (a *Objects) undefine(ctx context.Context, c *fleet.Call, f Found) error {
	gone := ledger.Undefine{Kind: f.Object.Kind, Name: f.Object.Name, ID: f.Object.ID, Index: f.Object.Index, Done: []string{f.Node}}
	isAnothers := f.Object.Owner != "" && f.Object.Owner != a.Who(c).Name
	gone.Missing = (f.IsMissing || isAnothers) && f.Object.Backup != nil

	command := ledger.Command{Undefine: &gone}
	if gone.Kind == ledger.Network {
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			removal := plans.Removal(plans.Object(l, f.Object, gone.Name), nil)
			command.Impacts = plans.Impacts(c.Caller.Name, append(removal, plans.WithoutNetwork(l, f.Object, nil)...)...)
		})
	}
	_, err := a.Decide(ctx, command)
	if err != nil && !wire.IsUnknown(err) {
		return err
	}
	a.clear(ctx, f.Object.Kind, f.Object.Name, "")
	return nil
}

// checkRemoteUsers refuses to remove an object that is used by containers on hosts other than the
// one whose engine is asked. On idle hosts only containers count that the cluster is about to start.
func (a *Objects) checkRemoteUsers(f Found, idle []string) (err error) {
	if f.Object == nil {
		return nil
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.UsersOf(f.Object) {
			if p.Node != f.Node && (!slices.Contains(idle, p.Node) || !p.IsMade() || p.HasQueueEntry()) {
				err = wire.Forbid(ledger.Sentencef("error while removing %s: %s %s is used by %s", f.Object.Kind, f.Object.Kind, f.Object.Name,
					ledger.NameContainer("container "+p.Name+" on host "+l.Node(p.Node).Name, p.Owner)))
				return
			}
		}
	})
	return err
}

// indexQuery returns the query that makes another node wait for this index of the log.
func indexQuery(index uint64) url.Values {
	return url.Values{wire.QueryIndex: {strconv.FormatUint(index, 10)}}
}

// clearTimeout is how long a removal, or a create with the same name, waits for engines that still
// have an instance of a removed object.
const clearTimeout = 5 * time.Second

// clear asks the nodes that answer to remove what is left of a removed object. If only is not "",
// it asks only that node. A node that does not do it now does it later.
func (a *Objects) clear(ctx context.Context, kind ledger.Kind, name, only string) {
	ctx, cancel := context.WithTimeout(ctx, clearTimeout)
	defer cancel()
	query := url.Values{"kind": {string(kind)}, "name": {name}}
	var nodes []string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		query.Set(wire.QueryIndex, strconv.FormatUint(l.Index(), 10))
		for _, id := range l.NodeIDs() {
			if l.LeftOn(kind, name, id) && (only == "" || only == id) {
				nodes = append(nodes, id)
			}
		}
	})
	var clearing sync.WaitGroup
	for _, node := range nodes {
		if a.Hosts.Answers(node) {
			clearing.Go(func() {
				if _, err := a.Request(ctx, wire.Post, node, local.PathClear, query, nil); err != nil {
					a.Log.Debug("cannot remove an instance yet", "kind", kind, "name", name, "err", err)
				}
			})
		}
	}
	clearing.Wait()
}

// ErrNotEmpty means that a container or volume contains data and cannot be recreated elsewhere.
var ErrNotEmpty = errors.New("it cannot be moved")

// CheckEmpty asks a node whether a container that never ran, or a volume, contains data. If so, the
// error wraps ErrNotEmpty. With the path local.PathDepart, the node removes the container if it is
// empty.
func (a *Objects) CheckEmpty(ctx context.Context, node, path string, of url.Values) error {
	method := wire.Get
	if path == local.PathDepart {
		method = wire.Post
	}
	index := ledger.See(a.Cfg.Log, (*ledger.Ledger).Index)
	of.Set(wire.QueryIndex, indexQuery(index).Get(wire.QueryIndex))
	answer, err := a.Request(ctx, method, node, path, of, nil)
	if err != nil {
		return err
	}
	var found struct{ What, Message string }
	if err := json.Unmarshal(answer.Body.Bytes(), &found); err != nil || answer.Status != http.StatusOK {
		return fmt.Errorf("host %s cannot check the contents of %s: %d %s", a.Hosts.Name(node), strings.Join(append(of["container"], of["volume"]...), ", "), answer.Status, found.Message)
	}
	if found.What != "" {
		return fmt.Errorf("it contains data (%s): %w", found.What, ErrNotEmpty)
	}
	return nil
}
