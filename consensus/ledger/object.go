package ledger

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Kind is the kind of an Object.
type Kind string

// The kinds of objects.
const (
	Network Kind = "network"
	Volume  Kind = "volume"
	// Project is a compose project. All of its containers that use networks or volumes are placed
	// on one host, even if no two of them share any. It exists as long as it has containers.
	Project Kind = "project"
)

// Object is a network or volume of the cluster, or a compose project. A network or volume exists
// on one engine, so the containers that use it are tied to one host, its home. A network has
// further instances if it spreads, and for containers whose host the user chose by name. An Object
// in the ledger is never modified: a change replaces it.
type Object struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	// ID is the ID by which clients know a network: that of its first instance. Empty until that
	// is created. The ID of a volume is its name.
	ID    string          `json:"id,omitempty"`
	Owner string          `json:"owner,omitempty"`
	Home  string          `json:"home"` // node ID
	Spec  json.RawMessage `json:"spec,omitempty"`
	// Account is the first [Placement.Account] that has mounted an administrator's volume, or [SomeAccount]. The owner's prune
	// spares such a volume.
	Account string `json:"account,omitempty"`
	// On are its instances, sorted by node.
	On []Instance `json:"on,omitempty"`
	// Span is set if it is a network that can spread. Otherwise Confined says why.
	Span     *Span       `json:"span,omitempty"`
	Confined Confinement `json:"confined,omitempty"`
	// Cache says that a volume contains only what tools can fetch again. It ties no container to a
	// host: each host has an instance of its own.
	Cache bool `json:"cache,omitempty"`
	// Stays says that it was made outside the cluster and given to a user. See [Ledger.NeverMoves].
	Stays bool `json:"stays,omitempty"`
	// Approved is for the directory of the host behind a volume: see [Ledger.ApprovalOf].
	Approved Approval `json:"approved,omitzero"`
	// Namesakes has the names of the hosts that have reported an unmanaged volume with this volume's name.
	Namesakes []string `json:"namesakes,omitempty"`
	// Alias is what the owner calls a volume that was given to it, if the name does not tell: see VolumeNames.
	Alias VolumeName `json:"alias,omitempty"`
	// Restored says that a restore or a move has made it, because the name of the original was in use.
	Restored bool `json:"restored,omitempty"`
	// Formerly is what the owner called a volume that has given that name up: see [Object.IsLeft]. Public says that admins, too,
	// call a volume by its Alias.
	Formerly VolumeName `json:"formerly,omitempty"`
	Public   bool       `json:"public,omitempty"`
	Naming   Naming     `json:"naming,omitzero"`
	// Filled says that a volume has moved by itself or may have placeholders. Its home changes only together with its files.
	Filled bool `json:"filled,omitempty"`
	// Transfer is set while a volume moves by itself, and Transferred says how that has last ended.
	Transfer    *Transfer    `json:"transfer,omitempty"`
	Transferred *Transferred `json:"transferred,omitempty"`
	// Backup is set if another host is to keep a copy of a volume. NoBackup says that its owner wants none, whatever the settings say.
	Backup   *Backup `json:"backup,omitempty"`
	NoBackup bool    `json:"noBackup,omitempty"`
	// Mounted says that the home has found a plugin or a device behind a volume, which Spec does not show.
	Mounted bool `json:"mounted,omitempty"`
	// DrainBlocker says why an evacuation has not moved a volume.
	DrainBlocker *DrainBlocker `json:"holdup,omitempty"`
	// Vacated has, by the names of hosts, the latest transfer that has taken the volume from there up to its switch.
	Vacated map[string]uint64 `json:"vacated,omitempty"`
	// Stranded has the names of the hosts to which a transfer was aborted after its switch. They may have installed a copy.
	Stranded []string `json:"stranded,omitempty"`
	// Users counts the placements that have used it, except those that were released without a
	// container. A volume with Users may have data, and stays where it is.
	Users   int       `json:"users,omitempty"`
	Created time.Time `json:"created"` // the leader's time
	Index   uint64    `json:"index"`   // log index at which the name was taken
}

// Instance is an object on one engine, or a container that a placement had on another node.
type Instance struct {
	Node string `json:"node"`
	ID   string `json:"id"` // the engine's ID
	// Found says that the node did not create it but found it. It may belong to a user of that
	// machine, so it is only removed on request.
	Found bool `json:"found,omitempty"`
	// Block is the block of its network's Span with which it was made, or NoBlock.
	Block int `json:"block,omitempty"`
}

// Leftover is an instance of a deleted object that its node must still remove.
type Leftover struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	Instance
	// Subnet is the one that the cluster had chosen for it. No other network gets that meanwhile.
	Subnet netip.Prefix `json:"subnet,omitzero"`
}

// maxObjects limits the number of networks, volumes and projects in the cluster.
const maxObjects = 1 << 16

// objectKey is the key of an object.
type objectKey struct {
	kind Kind
	name string
}

func (o *Object) key() objectKey { return objectKey{o.Kind, o.Name} }

// Identity tells the object, which may be nil, from all others that have or get its name.
func (o *Object) Identity() string {
	if o == nil {
		return ""
	}
	return fmt.Sprintf("%s@%d", o.Name, o.Index)
}

// Instance returns the object's instance on a node, or false if there is none.
func (o *Object) Instance(node string) (i Instance, ok bool) {
	at := slices.IndexFunc(o.On, func(i Instance) bool { return i.Node == node })
	if at < 0 {
		return Instance{}, false
	}
	return o.On[at], true
}

// with returns a copy of the object with instance i, which replaces the one on the same node.
func (o *Object) with(i Instance) *Object {
	n := o.without(i.Node)
	n.On = append(n.On, i)
	slices.SortFunc(n.On, func(a, b Instance) int { return cmp.Compare(a.Node, b.Node) })
	return n
}

func (o *Object) without(node string) *Object {
	n := *o
	n.On = slices.DeleteFunc(slices.Clone(o.On), func(i Instance) bool { return i.Node == node })
	return &n
}

func (l *Ledger) define(c *Define) Result {
	if c.Name == "" || (c.Kind != Network && c.Kind != Volume) {
		return refuse(Invalid, "only a network or a volume with a name can be defined")
	}
	if l.isOfJob(c.Kind, c.Name) {
		return refuseJobNetwork(c.Name)
	}
	if l.nodes[c.Home] == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Home)
	}
	key := objectKey{c.Kind, c.Name}
	if o := l.objects[key]; o != nil {
		return refuse(Conflict, "%s with name %s already exists on host %s", c.Kind, c.Name, l.NodeName(o.Home))
	}
	if r := l.VolumeMissing(c.Name, c.Owner); r != nil && c.Kind == Volume {
		return Result{Refusal: r}
	}
	if n := l.uses.count(key); n > 0 {
		return refuse(Conflict, "%s %s was removed, but %d containers still use it: choose another name, or remove those containers if they are no longer needed", c.Kind, c.Name, n)
	}
	if len(l.objects) >= maxObjects {
		return refuse(Conflict, "the cluster already has %d networks and volumes, which is the maximum: remove some", maxObjects)
	}
	o := &Object{Kind: c.Kind, Name: c.Name, Owner: c.Owner, Home: c.Home, Spec: c.Spec, Created: l.at.UTC(), Index: l.index}
	// In old logs, the directories of volumes were not approved.
	if driver, options := o.driver(); !l.replaysBelow(32) && BackingOf(driver, options) == BackingDirectory {
		o.Approved = Approval{options["device"]: ""} // its maker keeps it only as long as she could make it again
	}
	o.Span, o.Confined = l.defineSpan(c)
	l.inheritName(o)
	if l.objects[key] = o; o.Kind == Volume {
		l.settleBackup(o.Name)
	}
	return Result{Object: o}
}

func (l *Ledger) made(c *Made) Result {
	key := objectKey{c.Kind, c.Name}
	o := l.objects[key]
	if o == nil || l.nodes[c.Node] == nil || c.ID == "" {
		return refuse(Unknown, "%s %s has been removed in the meantime", c.Kind, c.Name)
	}
	l.leftovers = slices.DeleteFunc(slices.Clone(l.leftovers), func(f Leftover) bool {
		return f.Kind == c.Kind && f.Name == c.Name && f.Node == c.Node // it belongs to the new object now
	})
	found := c.Found && !l.isOfJob(c.Kind, c.Name)
	// A node that inspects its engine may see an object that is just being created there, and
	// report it as found after the report of its creation. Keep it as created. A volume away from
	// home is found on purpose: it has files, and stays.
	// In old logs, such an object was taken for one that the node had found.
	if i, ok := o.Instance(c.Node); ok && i.ID == c.ID && !l.replaysBelow(7) && (c.Kind == Network || c.Node == o.Home) {
		found = found && i.Found
	}
	o = o.with(Instance{c.Node, c.ID, found, c.Block})
	o.ID = cmp.Or(o.ID, c.ID)
	l.objects[key] = o
	return Result{Object: o}
}

func (l *Ledger) unmade(c *Unmade) Result {
	gone := func(f Leftover) bool {
		return f.Kind == c.Kind && f.Name == c.Name && f.Node == c.Node && f.ID == c.ID
	}
	l.leftovers = slices.DeleteFunc(slices.Clone(l.leftovers), gone)
	key := objectKey{c.Kind, c.Name}
	o := l.objects[key]
	if o == nil {
		return Result{}
	}
	if i, ok := o.Instance(c.Node); ok && i.ID == c.ID {
		o = o.without(c.Node)
		l.objects[key] = o
		if c.Node == o.Home {
			l.replacePrunedVolume(o)
		}
	}
	if len(o.On) == 0 && c.Node == o.Home && l.uses.count(key) == 0 {
		// The host may report an owner's removal before the request has ended.
		isByOwner := slices.ContainsFunc(l.announced, func(d Deletion) bool { return d.isOf(o.Kind, o.Name) && d.By == d.Owner })
		// In old logs, a backup went with its volume.
		if isByOwner && !l.replaysBelow(31) {
			l.keepRemoved(o)
		} else {
			l.keepLastCopy(o)
		}
		delete(l.objects, key)
	}
	return Result{}
}

func (l *Ledger) undefine(c *Undefine) Result {
	key := objectKey{c.Kind, c.Name}
	o := l.objects[key]
	if o == nil || o.ID != c.ID || o.Index != cmp.Or(c.Index, o.Index) {
		return refuse(Unknown, "No such %s: %s", c.Kind, c.Name)
	}
	if l.isOfJob(c.Kind, c.Name) {
		return refuseJobNetwork(c.Name)
	}
	if c.Missing || hasRemovalByOther(l.announced, c.Kind, c.Name) {
		l.keepLastCopy(o)
	} else {
		l.keepRemoved(o)
	}
	if o.Transfer != nil {
		o = l.endTransfer(o, AbortCancelled, "it was removed")
	}
	l.addLeftovers(o, c.Done)
	delete(l.objects, key)
	// In old logs, a container that was being created got no new volume.
	if o.Kind == Volume && !l.replaysBelow(21) {
		l.renewVolume(o)
	}
	return Result{}
}

// renewVolume gives the containers that are being created with a removed volume a new one, as if they had come a moment later.
// Their engines would otherwise make volumes that the cluster does not know.
func (l *Ledger) renewVolume(old *Object) {
	for _, p := range l.LiveUsersOf(old) {
		if !p.IsMade() {
			l.addUse(old.key(), p.Node, p.Owner, old.Cache)
		}
	}
	if old.Filled { // some of them may have placeholders
		l.markFilled([]string{old.Name})
	}
	l.settleBackup(old.Name)
}

// precedes reports whether the source of a transfer has removed the volume before any file has left it.
func (c *Undefine) precedes(t *Transfer) bool {
	return t.Stage == TransferSealing && slices.Contains(c.Done, t.From)
}

// addLeftovers records the instances of a deleted object as leftovers, except those on the nodes
// in done and those that were found.
func (l *Ledger) addLeftovers(o *Object, done []string) {
	for _, i := range o.On {
		if !slices.Contains(done, i.Node) && !i.Found {
			l.leftovers = append(slices.Clone(l.leftovers), Leftover{o.Kind, o.Name, i, o.chosenSubnet()})
		}
	}
}

func (l *Ledger) attach(c *Attach) Result {
	old := l.Placement(c.Placement)
	if old == nil {
		return refuse(Unknown, releasedWords, c.Placement)
	}
	key := objectKey{Network, c.Network}
	p := *old
	p.Networks = slices.DeleteFunc(slices.Clone(old.Networks), func(n string) bool { return n == c.Network })
	if c.Detach || c.Endpoint != nil {
		p.Endpoints = except(old.Endpoints, func(e *Endpoint) bool { return e.Network == c.Network })
	}
	if !c.Detach {
		if refusal := l.CheckAttach(old, c.Network); refusal != nil {
			return Result{Refusal: refusal}
		}
		if c.Endpoint != nil {
			request := *c.Endpoint
			request.Network = c.Network
			granted, refusal := l.grantEndpoint(request, p.Node, nil)
			if refusal != nil {
				return Result{Refusal: refusal}
			}
			p.Endpoints = slices.Concat(p.Endpoints, granted)
		}
		p.Networks = append(p.Networks, c.Network)
		l.addUse(key, p.Node, p.Owner, false)
		l.giveBlock(c.Network, p.Node)
	}
	l.uses.add(old, -1)
	l.uses.add(&p, 1)
	return l.replace(&p)
}

// CheckAttach refuses to connect a placement to a network that cannot be on its host.
func (l *Ledger) CheckAttach(p *Placement, network string) *Refusal {
	o := l.Object(Network, network)
	if o == nil {
		return nil
	}
	if l.isOfJob(Network, network) {
		return refuseJobNetwork(network).Refusal
	}
	if why := l.whyUnjoinable([]string{network}, l.nodes[p.Node], nil, p.Apart); why != "" {
		return refuse(Conflict, "container %s is on host %s: %s", p.Name, l.NodeName(p.Node), why).Refusal
	}
	at := l.anchor(o)
	if o.Span != nil || p.Apart || at == "" || at == p.Node {
		return nil
	}
	why := "a network does not reach from one host to another"
	// In old logs, no network could spread, so none had a reason of its own.
	if !l.replaysBelow(13) {
		why = o.WhyConfined()
	}
	return refuse(Conflict, "container %s is on host %s, and network %s on host %s: %s", p.Name, l.NodeName(p.Node), network, l.NodeName(at), why).Refusal
}

// uses counts the placements that use an object or have an address (see addressKey), by node.
type uses map[objectKey]map[string]int

func (u uses) add(p *Placement, n int) {
	keys := p.objectKeys()
	for _, e := range p.Endpoints {
		for _, a := range e.Addresses {
			keys = append(keys, addressKey(e.Network, a))
		}
	}
	for _, key := range keys {
		if u[key] == nil {
			u[key] = map[string]int{}
		}
		if u[key][p.Node] += n; u[key][p.Node] == 0 {
			delete(u[key], p.Node)
		}
		if len(u[key]) == 0 {
			delete(u, key)
		}
	}
}

// count returns how many placements use the object.
func (u uses) count(key objectKey) (n int) {
	for _, m := range u[key] {
		n += m
	}
	return n
}

// objectKeys returns the keys of the objects that the placement uses.
func (p *Placement) objectKeys() []objectKey { return objectKeysOf(p.Networks, p.Volumes, p.Project) }

func objectKeysOf(networks, volumes []string, project string) (keys []objectKey) {
	if project != "" {
		keys = append(keys, objectKey{Project, project})
	}
	for _, n := range networks {
		keys = append(keys, objectKey{Network, n})
	}
	for _, v := range volumes {
		keys = append(keys, objectKey{Volume, v})
	}
	return keys
}

// undoUse undoes the effects of a placement on the objects that it uses, if the placement is
// released without a container: its volumes do not have data because of it, and objects that moved
// with it return to their old home.
func (l *Ledger) undoUse(p *Placement) {
	if p.Container != "" {
		return
	}
	for _, key := range p.objectKeys() {
		o := l.objects[key]
		if o == nil || o.Filled {
			continue
		}
		n := *o
		if len(p.Was) == 0 {
			n.Users = max(0, n.Users-1)
		} else if was := p.Was[len(p.Was)-1].Node; o.Home == p.Node && l.uses.count(key) == 0 && l.nodes[was] != nil {
			n.Home = was
		}
		l.objects[key] = &n
		if key.kind == Volume && n.Users == 0 && len(n.Spec) == 0 && len(n.On) == 0 && l.uses.count(key) == 0 {
			delete(l.objects, key) // it would have been created with the container
		}
	}
}

// endProject deletes the placement's project if no placement is left in it.
func (l *Ledger) endProject(p *Placement) {
	if key := (objectKey{Project, p.Project}); l.uses.count(key) == 0 {
		delete(l.objects, key)
	}
}

// anchor returns the node to which the object ties its users, or "" if the next placement may
// still go anywhere.
func (l *Ledger) anchor(o *Object) (node string) {
	if o.Cache {
		return ""
	}
	if l.uses[o.key()][o.Home] > 0 || o.mayHaveFiles() || o.Stays {
		return o.Home
	}
	return ""
}

func (o *Object) mayHaveFiles() bool { return o.Kind == Volume && o.Users > 0 || o.Filled }

// RequiredHome returns the node to which the reservation is tied by the objects that it uses, and the
// reason; "" if it may go anywhere. It returns a refusal if the objects are on different nodes.
func (l *Ledger) RequiredHome(c *Reserve) (node, why string, refusal *Refusal) {
	type tie struct{ node, why string }
	var all []tie
	for _, key := range objectKeysOf(c.Networks, c.Volumes, c.Project) {
		o := l.objects[key]
		if o == nil || !l.ties(o, c) || !l.isAnchoredFor(o, c) {
			continue
		}
		if o.Kind != Volume {
			all = append(all, tie{o.Home, l.explainHome(o, o.Home)})
		} else if at, why := l.findVolumeTie(o, c); at != "" {
			all = append(all, tie{at, why})
		}
		if at, why := l.findPeerTie(o, c); at != "" {
			all = append(all, tie{at, why})
		}
	}
	for _, e := range c.Endpoints {
		for _, a := range e.Asked {
			if at := l.findAddressHome(e.Network, a, "", l.findDonor(c)); at != "" {
				all = append(all, tie{at, fmt.Sprintf("address %s of network %s belongs to a container on host %s", a, e.Network, l.NodeName(at))})
			}
		}
	}
	for _, t := range all {
		if node == "" {
			node, why = t.node, t.why
		} else if t.node != node {
			return "", "", &Refusal{Code: Invalid, Message: why + ", " + t.why + ": what a container uses must be on one host"}
		}
	}
	if node != "" && !c.Spread && l.CrowdOf(c.Draft()).Count(node) > 0 { // a container there wants to be away from this one
		spread := *c
		spread.Spread = true
		return l.RequiredHome(&spread)
	}
	return node, why, nil
}

// caches reports whether the reservation asks for the object as a cache.
func (c *Reserve) caches(key objectKey) bool {
	return key.kind == Volume && slices.Contains(c.Caches, key.name)
}

// addUse records that a placement on the node uses the object. The node becomes the object's
// home unless other users tie it to another. A volume or project that does not exist yet is
// created. From level 5 on such a volume belongs to owner, unless it replaces a lost cache.
func (l *Ledger) addUse(key objectKey, node, owner string, cache bool) {
	o := l.objects[key]
	if o == nil {
		if key.kind == Network {
			return // a network that a user created on the host itself
		}
		o = &Object{Kind: key.kind, Name: key.name, ID: key.name, Home: node, Index: l.index}
		// In old logs, volumes had no owners.
		if key.kind == Volume && !l.replaysBelow(5) {
			o.Owner = owner
			if lost := l.LostVolume(key.name); lost != nil {
				o.Owner, o.Alias = lost.Object.Owner, lost.Object.Alias
			}
			l.inheritName(o)
		}
	}
	n := *o
	if cache && l.mayBecomeCache(o) {
		n.Cache, n.Filled = true, false
	}
	if !n.Cache && l.anchor(o) == "" {
		n.Home = node
	}
	n.Users++
	l.objects[key] = &n
}
