package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/network"
	newer "github.com/moby/moby/api/types/network"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// createNetwork takes the network's name in the ledger and creates the network on a host.
func (a *Objects) createNetwork(w http.ResponseWriter, c *fleet.Call) error {
	body, err := wire.Receive(w, c.Request, wire.NetworkShape())
	var name string
	if err == nil {
		err = a.Admits(c, admission.NetworkRules(), body)
	}
	if err == nil {
		name, err = wire.StringField(body, "Name")
	}
	c.Audit.On(name)
	switch {
	case err != nil:
	case name != "" && !wire.Reference.MatchString(name) && !fleet.NetworkName(name):
		err = wire.Invalid("invalid network name (%q): it must not start or end with /, contain control characters, or consist only of dots and spaces", name)
	case slices.Contains(wire.Predefined, name) || name == "":
		return a.sendBody(w, c, a.WorkingHost(c.Context()), c.EnginePath(""), wire.Raw(body)) // the engine refuses it in its own words
	default:
		err = a.checkNetworkName(c.Context(), name)
	}
	var unstarted []attachment
	if err == nil {
		unstarted, err = a.detachFormerUsers(c, name)
	}
	var answer *wire.Recorder
	if err == nil {
		answer, err = a.createObject(c, ledger.Network, name, wire.Raw(withField(body, "CheckDuplicate", true))) // engines before 25 would create a second one
	}
	for _, t := range unstarted {
		if err := a.reconnect(c, t, name, err == nil && answer.Status/100 == 2); err != nil {
			a.Log.Warn("container not connected to the new network of its network's name", "container", t.container.Name, "network", name, "err", err)
		}
	}
	if driver, _ := wire.StringField(body, "Driver"); driver == "overlay" {
		err = adviseOnOverlay(answer, err)
	}
	if owner := a.OwnerOfObject(ledger.Network, name); owner != "" && wire.IsRefused(err, ledger.Conflict) {
		err = a.ExplainConflict(c, ledger.RefusalIn(err), owner)
	}
	if err != nil {
		return err
	}
	a.warnOfOwner(w, c, body)
	answer.CopyTo(w)
	return nil
}

// adviseOnOverlay replaces the refusal of Swarm's driver, by the settings or by an engine outside a swarm. Their own
// advice, to allow the driver or to start a swarm, leads nowhere.
func adviseOnOverlay(answer *wire.Recorder, err error) error {
	status := 0
	if refused, is := errors.AsType[*wire.StatusError](err); is {
		status = refused.Status
	} else if err == nil {
		status = answer.Status
	}
	if status != http.StatusForbidden && status != http.StatusServiceUnavailable {
		return err
	}
	return &wire.StatusError{Status: status, Message: `the network driver overlay needs Swarm mode: leave out --driver (in compose, "driver: overlay"), ` +
		`because a default network reaches from host to host in ddocker`}
}

// checkNetworkName refuses the name of a network that was made on some host with plain docker.
func (a *Objects) checkNetworkName(ctx context.Context, name string) error {
	f, err := a.FindObject(ctx, ledger.Network, name)
	if err == nil && f.Object == nil && !strings.HasPrefix(f.ID, name) {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("network with name %s already exists", name)}
	}
	return nil // names of the cluster's networks are refused by the ledger
}

// sendBody sends a request with this body to a node's engine, and passes on the answer.
func (a *Objects) sendBody(w http.ResponseWriter, c *fleet.Call, node, path string, body []byte) error {
	answer, err := a.Request(c.Context(), c.Method, node, path, c.URL.Query(), body)
	if err != nil {
		return err
	}
	answer.CopyTo(w)
	return nil
}

// listNetworks merges the networks of all hosts. Networks that every engine has, such as bridge,
// are listed once. The cluster's networks are listed as their home shows them.
func (a *Objects) listNetworks(w http.ResponseWriter, c *fleet.Call) error {
	rows := []wire.Row{}
	c, owners := takeOwnerFilter(c)
	c, isOnHost := takeHostFilter(c)
	answers := a.Hosts.Each(c.Context(), c.EnginePath(""), c.URL.Query())
	predefined := "" // the host whose networks of that kind are listed
	for _, id := range append([]string{a.Cfg.Self}, a.StandIns()...) {
		if predefined == "" && slices.ContainsFunc(answers, func(one fleet.Answer) bool { return one.ID == id && one.Err == nil }) {
			predefined = id
		}
	}
	for _, one := range answers {
		list, err := a.networkRows(one, c, predefined)
		if err != nil {
			return err
		}
		for _, r := range list {
			o := a.RowObject(ledger.Network, r)
			if a.MaySeeObject(c, ledger.Network, r) && a.labelOwner(ledger.Network, r, owners) && a.showsRow(c, o, r) {
				a.hideContainers(c, r)
				hideBlock(r, o)
				a.AddOwner(r, o)
				rows = append(rows, r)
			}
		}
	}
	rows = slices.DeleteFunc(rows, func(r wire.Row) bool {
		name, _ := wire.StringField(r, "Name")
		return !isOnHost(r) && !slices.Contains(wire.Predefined, name)
	})
	wire.Reply(w, http.StatusOK, rows)
	return nil
}

// networkRows returns the rows that one host contributes to the list.
func (a *Objects) networkRows(one fleet.Answer, c *fleet.Call, predefined string) (rows []wire.Row, err error) {
	if one.Err != nil {
		if wire.IsEngineError(one.Err) {
			return nil, one.Err
		}
		return a.absentObjects(ledger.Network, one.ID, c)
	}
	var list []wire.Row
	if err := json.Unmarshal(one.Body, &list); err != nil {
		return nil, err
	}
	for _, r := range list {
		var is struct{ Name, ID string }
		json.Unmarshal(wire.Raw(r), &is) // cannot fail: the row was just decoded
		switch {
		case slices.Contains(wire.Predefined, is.Name) && one.ID != predefined, !a.admitRow(ledger.Network, r, one.ID):
			continue
		}
		a.ownID(r, is.Name, one.ID)
		rows = append(rows, r)
	}
	return rows, nil
}

// ownID replaces the ID of a cluster's network by the one that clients know.
func (a *Objects) ownID(r wire.Row, name, node string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if o := l.Object(ledger.Network, name); o != nil && o.Home == node && o.ID != "" {
			r["Id"] = wire.Raw(o.ID)
		}
	})
}

// absentObjects returns the objects of a host that does not answer, as the ledger knows them. It
// omits those that certainly do not match the request's filters.
func (a *Objects) absentObjects(kind ledger.Kind, node string, c *fleet.Call) (rows []wire.Row, err error) {
	f, err := wire.ParseFilters(c.URL.Query().Get("filters"))
	if err != nil {
		return nil, wire.Invalid("invalid filter: %s", err)
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range l.Objects(kind) {
			r := rowOf(o)
			is := wire.Facts{ID: o.ID, Name: o.Name, Used: len(l.HostsOf(o)) > 0}
			json.Unmarshal(r["Labels"], &is.Labels) // cannot fail: rowOf wrote them
			json.Unmarshal(r["Driver"], &is.Driver)
			if o.Home == node && f.MayMatch(&is) {
				rows = append(rows, r)
			}
		}
	})
	return rows, nil
}

// rowOf returns an object of the ledger in the form in which Docker lists it.
func rowOf(o *ledger.Object) wire.Row {
	r := wire.Row{}
	json.Unmarshal(o.Spec, &r) // without a spec r stays empty
	delete(r, "CheckDuplicate")
	fill := func(key string, value any) {
		if r[key] == nil || string(r[key]) == "null" || string(r[key]) == `""` {
			r[key] = wire.Raw(value)
		}
	}
	r["Name"] = wire.Raw(o.Name)
	if fill("Labels", map[string]string{}); o.Kind == ledger.Volume {
		fill("Driver", "local")
		r["Options"], r["Scope"], r["Mountpoint"], r["CreatedAt"] = r["DriverOpts"], wire.Raw("local"), wire.Raw(""), wire.Raw(o.Created)
		delete(r, "DriverOpts")
		return r
	}
	fill("Driver", "bridge")
	r["Id"], r["Created"], r["Scope"] = wire.Raw(o.ID), wire.Raw(o.Created), wire.Raw("local")
	for key, value := range map[string]any{"Options": map[string]string{}, "IPAM": map[string]any{"Driver": "default", "Config": []string{}}, "Containers": map[string]string{}, "Internal": false, "Attachable": false, "Ingress": false, "ConfigOnly": false, "EnableIPv6": false} {
		fill(key, value)
	}
	return r
}

// inspectNetwork answers with the network as its home shows it, and adds its containers on other
// hosts.
func (a *Objects) inspectNetwork(w http.ResponseWriter, c *fleet.Call) error {
	f, err := a.FindObject(c.Context(), ledger.Network, c.Ref)
	if err == nil && f.Object != nil && a.MayGiveUpOn(c.Context(), f.Node) {
		a.inspectAbsent(w, c, f)
		return nil
	}
	if err == nil {
		err = a.checkAnswers(c.Context(), ledger.Network, c.Ref, f.Node)
	}
	var answer *wire.Recorder
	if err == nil {
		answer, err = a.Request(c.Context(), wire.Get, f.Node, c.EnginePath(f.ID), c.URL.Query(), nil)
	}
	if err != nil {
		return err
	}
	var r wire.Row
	if f.Object == nil && c.Caller.Admin() || answer.Status != http.StatusOK || json.Unmarshal(answer.Body.Bytes(), &r) != nil {
		answer.CopyTo(w)
		return nil
	}
	beside := f.Object != nil && (f.ID != f.Object.ID || len(f.Object.On) > 1)
	if beside {
		r["Id"] = wire.Raw(f.Object.ID)
		a.addContainers(c, f, r)
	}
	a.labelOwner(ledger.Network, r, nil)
	a.HideSettings(c, f.Object, r)
	a.hideContainers(c, r)
	hideBlock(r, f.Object)
	a.AddOwner(r, f.Object)
	answer.Body.Reset()
	answer.Body.Write(wire.Raw(r))
	answer.CopyTo(w)
	return nil
}

// addContainers adds the containers that are on the network's instances on other hosts.
func (a *Objects) addContainers(c *fleet.Call, f Found, r wire.Row) {
	all := wire.Row{}
	json.Unmarshal(r["Containers"], &all)
	for _, i := range f.Object.On {
		if i.Node == f.Node || !a.Hosts.Answers(i.Node) {
			continue
		}
		var other struct{ Containers wire.Row }
		if body, err := a.Hosts.Get(c.Context(), i.Node, c.EnginePath(i.ID), nil); err == nil && json.Unmarshal(body, &other) == nil {
			maps.Copy(all, other.Containers)
		}
	}
	r["Containers"] = wire.Raw(all)
}

func (a *Objects) removeNetwork(w http.ResponseWriter, c *fleet.Call) error {
	f, err := a.FindObject(c.Context(), ledger.Network, c.Ref)
	if wire.IsUnknown(err) && wire.ParseBool(c.URL.Query().Get("force")) {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	if err == nil {
		err = a.CheckUnambiguous(c, ledger.Network, c.Ref, f)
	}
	if err != nil {
		return err
	}
	return a.removeObject(w, c, ledger.Network, f)
}

// attachment is a request to connect a container to a network, or to disconnect it.
type attachment struct {
	body      map[string]json.RawMessage
	container ledger.Target
	network   Found
	// replaces says that the container has settings for the network's name, which its engine would keep.
	replaces bool
}

// readAttachment reads such a request and finds its container and network.
func (a *Objects) readAttachment(w http.ResponseWriter, c *fleet.Call, as wire.Shape) (t attachment, err error) {
	if t.body, err = wire.Receive(w, c.Request, as); err != nil {
		return t, err
	}
	ref, err := wire.StringField(t.body, "Container")
	if err == nil {
		err = a.AdmitAttachment(c, t.body)
	}
	if err != nil {
		return t, err
	}
	if t.container, err = a.FindOwn(c, ref); err != nil {
		return t, err
	}
	c.Audit.On(t.container.Name)
	if t.container, err = a.ReachSettled(w, c, t.container); err != nil {
		return t, err
	}
	if t.network, err = a.FindObject(c.Context(), ledger.Network, c.Ref); err != nil {
		return t, err
	}
	if slices.Contains(wire.Predefined, c.Ref) {
		t.network.Node = t.container.Node // every host has this network
	}
	t.body["Container"] = wire.Raw(t.container.Container)
	return t, nil
}

// connect connects a container to a network on the container's host. If the network is not there
// yet, it is created there.
func (a *Objects) connect(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.readAttachment(w, c, wire.ConnectShape())
	if err != nil {
		return err
	}
	answer, err := a.connectContainer(c, t)
	if err != nil {
		return err
	}
	answer.CopyTo(w)
	return nil
}

// connectContainer records a connect in the ledger, and returns the answer of the container's engine to it.
func (a *Objects) connectContainer(c *fleet.Call, t attachment) (*wire.Recorder, error) {
	o, node := t.network.Object, t.container.Node
	path := func(id, verb string) string { return c.VersionedPath(pathOf(ledger.Network, id) + verb) }
	if err := a.checkSameHost(t); err != nil {
		return nil, err
	}
	if o == nil {
		return a.Request(c.Context(), wire.Post, node, path(t.network.ID, "/connect"), nil, wire.Raw(t.body))
	}
	ctx, joins := context.WithoutCancel(c.Context()), ""
	// This is recorded even if the ledger already counts the container as a user: the record of an
	// earlier disconnect may still be on its way.
	if p := t.container.Placement; p != nil {
		// As soon as the container counts as a user, the network's home is on this host. So first make
		// sure that the network can exist there. One that spreads keeps its home.
		endpoint, err := a.askEndpoint(ctx, t)
		if err == nil && (o.Span == nil || ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.HostsOf(o)) == 0 })) {
			_, err = a.ensureNetwork(ctx, t, "")
		}
		if err == nil {
			_, err = a.Decide(ctx, ledger.Command{Attach: &ledger.Attach{Placement: p.ID, Network: o.Name, Endpoint: endpoint}})
		}
		if err == nil {
			err = a.writeAddresses(t)
		}
		if err != nil {
			return nil, err
		}
		if a.isSpread(o) {
			joins = p.ID
		}
	}
	id, err := a.ensureNetwork(ctx, t, joins)
	if err == nil && t.replaces {
		_, err = a.Request(ctx, wire.Post, node, path(id, "/disconnect"), nil, wire.Raw(network.DisconnectOptions{Container: t.container.Container}))
	}
	asked := err == nil
	var answer *wire.Recorder
	if asked {
		answer, err = a.Request(ctx, wire.Post, node, path(id, "/connect"), nil, wire.Raw(t.body))
	}
	lost := asked && err != nil && !fleet.NotSent(err) // the container may be connected
	if !lost && (err != nil || answer.Status/100 != 2) {
		a.restoreEndpoint(ctx, t)
		a.recordDetached(ctx, t)
	} else if !lost && joins != "" {
		a.ensureNetwork(ctx, t, joins) // if this fails, the others learn where it is from its first packet
	}
	return answer, err
}

// recordDetached records in the ledger that the container does not use the network, unless the
// container's engine shows that it is connected.
func (a *Objects) recordDetached(ctx context.Context, t attachment) {
	p, o := t.container.Placement, t.network.Object
	if p == nil || o == nil {
		return
	}
	counts := false
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		now := l.Placement(p.ID)
		counts = now != nil && slices.Contains(now.Networks, o.Name)
	})
	if !counts {
		return
	}
	var in struct {
		NetworkSettings struct{ Networks map[string]json.RawMessage }
	}
	body, err := a.Hosts.Get(ctx, t.container.Node, "/containers/"+t.container.Container+"/json", nil)
	if err == nil {
		err = json.Unmarshal(body, &in)
	}
	if _, on := in.NetworkSettings.Networks[o.Name]; on {
		return
	}
	if err == nil {
		_, err = a.Decide(ctx, ledger.Command{Attach: &ledger.Attach{Placement: p.ID, Network: o.Name, Detach: true}})
	}
	if err != nil {
		a.Log.Warn("container still counts as a user of the network", "container", t.container.Name, "network", o.Name, "err", err)
	}
}

// checkSameHost refuses to connect a container to a network that cannot be on its host.
func (a *Objects) checkSameHost(t attachment) (err error) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		at, why := t.network.Node, "a network that was created with plain docker is limited to one host"
		if o, p := t.network.Object, t.container.Placement; o != nil && p != nil {
			if refusal := l.CheckAttach(p, o.Name); refusal != nil {
				err = refusal
			}
			return
		} else if o != nil {
			at, why = cmp.Or(l.Anchor(o), t.container.Node), "a container that was created with plain docker cannot use multi-host networks"
			if o.Span != nil && l.UsedOn(o, t.container.Node) {
				return
			}
		}
		if at != t.container.Node {
			err = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s is on host %s, and the network is on host %s: %s",
				t.container.Name, l.Node(t.container.Node).Name, l.Node(at).Name, why)}
		}
	})
	return err
}

// ensureNetwork creates the network on the container's host if it is missing there. It returns the
// ID that the host's engine has for it. If a placement joins it, the network's other hosts are told.
func (a *Objects) ensureNetwork(ctx context.Context, t attachment, joins string) (id string, err error) {
	name, node := t.network.Object.Name, t.container.Node
	index := ledger.See(a.Cfg.Log, (*ledger.Ledger).Index)
	query := indexQuery(index)
	if query.Set("name", name); joins != "" {
		query.Set(local.QueryPlacement, joins)
	}
	answer, err := a.Request(ctx, wire.Post, node, local.PathPrepare, query, nil)
	if err != nil {
		return "", err
	}
	if answer.Status != http.StatusOK {
		var m struct{ Message string }
		json.Unmarshal(answer.Body.Bytes(), &m)
		return "", &wire.StatusError{Status: answer.Status, Message: m.Message}
	}
	var is struct{ ID string }
	err = json.Unmarshal(answer.Body.Bytes(), &is)
	return cmp.Or(is.ID, name), err
}

// disconnect disconnects a container from a network.
func (a *Objects) disconnect(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.readAttachment(w, c, wire.ShapeOf[network.DisconnectOptions, newer.DisconnectRequest]())
	if err != nil {
		return err
	}
	id, name, there := t.network.ID, c.Ref, t.network.Node == t.container.Node
	if o := t.network.Object; o != nil {
		var i ledger.Instance
		i, there = o.Instance(t.container.Node)
		id, name = i.ID, o.Name
	}
	ctx := context.WithoutCancel(c.Context())
	var answer *wire.Recorder
	if there {
		answer, err = a.Request(ctx, wire.Post, t.container.Node, c.EnginePath(id), nil, wire.Raw(t.body))
	}
	// A host removes an instance that its containers do not use, which the ledger learns later.
	if !there || err == nil && answer.Status == http.StatusNotFound && t.network.Object != nil && t.network.Node != t.container.Node {
		a.recordDetached(ctx, t)
		return wire.Refusef(http.StatusInternalServerError, "container %s is not connected to network %s", t.container.Container, name) // as engines answer
	}
	switch p := t.container.Placement; {
	case err != nil || p == nil || t.network.Object == nil:
	case answer.Status/100 == 2:
		_, err = a.Decide(ctx, ledger.Command{Attach: &ledger.Attach{Placement: p.ID, Network: t.network.Object.Name, Detach: true}})
	default: // it may not have been connected
		a.recordDetached(ctx, t)
	}
	if err != nil {
		return err
	}
	answer.CopyTo(w)
	return nil
}
