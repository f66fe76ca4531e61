package containers

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/docker/docker/pkg/namesgenerator"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/options"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
	"ddocker/sched"
)

// containerName is Docker's rule for the names of containers.
var containerName = regexp.MustCompile(`^/?[a-zA-Z0-9][a-zA-Z0-9_.-]+$`)

// badName is Docker's message for a name that breaks this rule.
const badName = "Invalid container name (%s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed"

const (
	// placeTimeout bounds the reservation of a place.
	placeTimeout = time.Minute
	// slowPlace is how long a reservation takes before raft's servers are asked whether they answer.
	slowPlace = 200 * time.Millisecond
	// createTimeout bounds the create on its holder. Even a slow engine takes less.
	createTimeout = 11 * time.Minute
)

func (a *Containers) create(w http.ResponseWriter, c *fleet.Call) error {
	var order *Order
	body, err := wire.Receive(w, c.Request, wire.CreateShape())
	if err == nil {
		order, err = a.gatherOrder(c, body)
	}
	if err != nil {
		return a.CallVolumes(c).InRefusal(err)
	}
	return a.createOrdered(w, c, order)
}

// createOrdered reserves a place for a container and asks the holder to make it there. It tries again if
// the holder is busy or cannot be reached, if the name has just become free, after it has
// moved a Compose project to free capacity, with networks that spread, and last with volumes that follow. What an engine refuses may be
// tried on others.
func (a *Containers) createOrdered(w http.ResponseWriter, c *fleet.Call, order *Order) error {
	order.following.spread = order.Reserve.Spread
	a.awaitPrevious(c.Context(), order)
	a.rankSweepHosts(c.Context(), order)
	a.untieFromFullDisk(c.Context(), order)
	for try := 1; ; try++ {
		answer, err := a.createOnce(c, order)
		again := answer != nil && answer.Headers.Get(wire.HeaderBusy) != ""
		switch {
		case (again || errors.Is(err, errUnreached)) && try < fleet.Tries:
			a.preferOthers(order)
			continue
		case err == nil && !again && a.avoidRefuser(c.Context(), order, answer):
			try-- // refusals have a bound of their own
			continue
		case order.refusals.First != nil && (err == nil || isFull(err)): // no other host takes it
			answer = a.ChooseRefusal(&order.refusals)
		case err == nil && a.isWrongAnywhere(order, answer):
			answer = a.WithoutHost(answer, order.last.node)
		case wire.IsRefused(err, ledger.Conflict) && try < fleet.Tries && a.goneOutside(c.Context(), order.Reserve.Name):
			continue
		case !order.freed && LacksCapacity(err):
			order.freed = true
			a.FreePlaces(c.Context(), &order.Reserve)
			try--
			continue
		case isFull(err) && a.fetchData(c.Context(), order):
			try--
			continue
		case isFull(err):
			if try < fleet.Tries {
				err = a.relocate(c.Context(), order, err)
			}
			if err == nil {
				continue
			}
			if isFull(err) && order.maySpread() {
				order.Reserve.Spread = true
				try = 0
				continue
			}
			if isFull(err) && a.letFollow(c.Context(), order) {
				try = 0
				continue
			}
			err = a.gpus.AddHolders(c, &order.Reserve.Request, a.CallVolumes(c).InRefusal(a.explainStays(c, order, err)))
			err = order.fetching.explain(a.addModels(&order.Reserve.Request, err))
			return a.adviseWaiting(c.Context(), order.asQueued(), err)
		case err != nil:
			return a.CallVolumes(c).InRefusal(a.adviseOtherName(order, err))
		}
		if answer.Status == http.StatusCreated {
			a.finishCreate(c, order, answer.Body.Bytes())
		}
		answer.Headers.Del(wire.HeaderBusy)
		for key, values := range answer.Headers {
			w.Header()[key] = values
		}
		w.WriteHeader(answer.Status)
		w.Write(answer.Body.Bytes())
		return nil
	}
}

// goneOutside reports whether the name belonged to a container that was made outside the cluster
// and is free again. The container's host has removed it a moment ago and has not reported that
// yet, so goneOutside makes it do so.
func (a *Containers) goneOutside(ctx context.Context, name string) bool {
	node, id := "", ""
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, n := range l.Nodes() {
			for _, o := range n.Observed.Containers {
				if o.Name == name {
					node, id = n.Node, o.ID
				}
			}
		}
	})
	if node == "" {
		return false
	}
	_, err := a.Hosts.Get(ctx, node, "/containers/"+id+"/json", nil)
	var refused *wire.StatusError
	if !errors.As(err, &refused) || refused.Status != http.StatusNotFound {
		return false
	}
	// The request to remove a missing container makes its host report that it is gone. IDs are
	// never used again.
	answer, err := a.Request(ctx, wire.Del, node, "/containers/"+id, nil, nil)
	return err == nil && answer.Status == http.StatusNotFound
}

// Order is a create that was read and checked, ready to be placed.
type Order struct {
	Reserve  ledger.Reserve
	body     []byte
	Platform string
	named    bool // by the client, not at random
	binds    bool // it mounts paths of the host
	// hostNetwork says that the client asks for the network of the host, and means the one that it has asked.
	hostNetwork bool
	gateway     gateway
	freed       bool // see FreePlaces
	// retry is the key under which the create is remembered if its client is told to pull the image
	// and to create again. It is empty if the client waits for the image instead.
	retry string
	tried []string // IDs of the hosts that were asked to make the container
	// origin is the name of the host of the container from whose inspection this one is made, or empty.
	origin string
	// predecessor is the container of its compose service that was given up, or empty.
	predecessor string
	// hasOldVolumes says that it mounts anonymous volumes of the container that it replaces.
	hasOldVolumes bool
	// previous is the name of the member of its sweep that must be placed first, or empty.
	previous string
	// volumeRefs has what the engines' names of volumes in the body stand for: that name, or HOST/NAME.
	volumeRefs map[string]string
	// typedVolumes has the client's own words for them. It lacks those of additional_options.
	typedVolumes map[string]string
	// warnings are about the body.
	warnings []string

	sweep     *sweep
	following following
	fetching  fetching
	last      attempt
	refusals  fleet.Refusals
}

// order turns the body of a create into a reservation and a body for the engine. It returns an
// error if the body is not valid or the caller may not use something in it.
func (a *Containers) order(c *fleet.Call, top map[string]json.RawMessage) (*Order, error) {
	query := c.URL.Query()
	o := &Order{Platform: query.Get("platform"), named: query.Get("name") != ""}
	o.Reserve.Name = query.Get("name")
	if o.named && !containerName.MatchString(o.Reserve.Name) {
		return nil, wire.Invalid(badName, o.Reserve.Name)
	}
	if o.named && o.Reserve.Name[0] == '/' {
		o.Reserve.Name = o.Reserve.Name[1:]
	}
	if top == nil {
		return nil, wire.Invalid("read the request: it is not a JSON object")
	}
	s := ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings)
	overlay, err := a.Overlay(c)
	if err != nil {
		return nil, err
	}
	said := struct { // as the client sent it, without additional_options
		Labels map[string]string
		request.RuntimeRequest
	}{}
	if err := json.Unmarshal(wire.Raw(top), &said); err != nil {
		return nil, wire.Invalid("read the request: %s", err)
	}
	if host, copied := said.Labels[protocol.LabelUnreachable]; copied {
		return nil, wire.Invalid("cannot copy a container that was inspected while its host %q did not answer: its settings are incomplete or outdated. "+
			"Try again when \"ddocker nodes\" shows that the host is back, or create the container from its original command or compose file", host)
	}
	if o.Reserve.Account, err = a.takeAccount(c, top, said.Labels); err != nil {
		return nil, err
	}
	o.warnings = a.warnOfLabels(c, said.Labels)
	if o.predecessor, err = a.inheritVolumes(c, top, said.Labels); err != nil {
		return nil, err
	}
	typedMounts, err := request.ListMounts(top)
	if err != nil {
		return nil, err
	}
	if ref, _ := wire.StringField(top, "Image"); ref != "" {
		top["Image"] = wire.Raw(a.images.ResolveHostPrefix(c, ref))
	}
	if err := a.usable(c, top); err != nil {
		return nil, err
	}
	o.hostNetwork, o.gateway = said.HostConfig.NetworkMode == "host", findGateway(c, said.HostConfig.ExtraHosts)
	_, typed := said.Labels[protocol.LabelType]
	_, ported := said.Labels[protocol.LabelPorts]
	getsOptions := typed || ported
	if !getsOptions && c.HasVariables() {
		getsOptions, overlay = true, overlay.WithoutStreams()
	}
	if getsOptions {
		if err := overlay.Apply(top); err != nil {
			return nil, wire.Invalid("%s", err)
		}
	}
	o.origin = a.takeOrigin(top)
	if err := a.resolveVolumes(c, top, typedMounts, overlay, o); err != nil {
		return nil, err
	}
	if err := request.CheckEnv(top); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	nameMember(top, said.Labels)
	rules, err := request.TakeRules(top)
	if err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if o.body, err = json.Marshal(top); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	spec, err := request.Read(o.body)
	if err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if _, isSet := spec.Labels[protocol.LabelData]; isSet {
		top["Labels"] = withDataLabel(top["Labels"], nil)
	}
	if err := spec.CheckSecrets(); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if err := a.checkAccountBorrows(c.Context(), o.Reserve.Account, spec); err != nil {
		return nil, err
	}
	o.binds, o.Reserve.AutoRemove = len(spec.HostPaths()) > 0, spec.HostConfig.AutoRemove
	if spec.HostConfig.PublishAllPorts {
		spec.Expose(a.images.ImageConfig(c.Context(), spec.Image).ExposedPorts)
	}
	a.askEnvironment(c.Context(), &said.RuntimeRequest, spec)
	o.Reserve.Image, o.Reserve.Owner, o.Reserve.Labels = spec.Image, a.Who(c).Name, spec.KeptLabels()
	if o.Reserve.Wait, o.Reserve.Time, o.Reserve.Spare, err = spec.Patience(); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if o.Reserve.Backup, err = spec.Backup(); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if o.Reserve.Pause, err = request.ReadPause(spec.Labels); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if o.Reserve.Keep, err = request.ParseKeep(spec.Labels[protocol.LabelBackupKeep]); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if err = spec.AddVolumeBackups(&o.Reserve); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if o.Reserve.Failover, err = spec.Failover(); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	o.Reserve.UsualDelay = o.Reserve.Failover != 0 && spec.NamesNoDelay()
	if _, hasChosen := spec.Labels[protocol.LabelBackupPause]; !hasChosen && o.Reserve.Failover != 0 && o.Reserve.Backup != 0 {
		o.Reserve.Pause = true
	}
	volumesHost, err := a.checkRecreate(c, spec, o.Reserve.Name)
	if err != nil {
		return nil, err
	}
	o.Reserve.Replaces = a.replaced(c.Context(), spec, o.Reserve.Name, o.Reserve.Owner)
	if o.Reserve.Type, o.Reserve.Request, err = spec.Request(s); err == nil {
		err = errors.Join(a.FindGPUs(&o.Reserve.Request), request.StripGPUFiles(top))
		if err == nil && (getsOptions || spec.Labels[protocol.LabelJobNodes] != "") {
			err = spec.SizeSharedMemory(top, o.Reserve.Request.Memory)
		}
		o.body = wire.Raw(top)
	}
	if err != nil {
		return nil, wire.Invalid("%s", err)
	}
	o.Reserve.Maintenance = isMaintenance(&o.Reserve, len(typedMounts)+len(spec.HostConfig.VolumesFrom) > 0)
	if o.Reserve.Replaces == "" {
		o.Reserve.Replaces = a.former(c.Context(), spec, &o.Reserve)
	}
	a.returnTo(o)
	if err := a.chooseImage(c, o); err != nil {
		return nil, err
	}
	o.warnings = append(o.warnings, a.warnOfLocalImage(c, spec.Image)...)
	if err := a.mountImages(c, spec, o); err != nil {
		return nil, err
	}
	if err := a.chooseHosts(c, rules, spec, overlay, o); err != nil {
		return nil, err
	}
	if err := a.checkFailover(c.Context(), spec, overlay, o); err != nil {
		return nil, err
	}
	if o.hasOldVolumes = volumesHost != ""; o.hasOldVolumes { // if that host is late now, another one would create empty volumes
		if err := request.RestrictToHost(&o.Reserve.Request, volumesHost, "the anonymous volumes of the old container are there"); err != nil {
			return nil, err
		}
	}
	if err := a.orderJob(c, spec, o); err != nil {
		return nil, err
	}
	if err := a.orderData(c, spec, o); err != nil {
		return o, err
	}
	if err := checkScratch(o.Reserve.Data, o.Reserve.Job, spec.WorkingDir); err != nil {
		return o, err
	}
	if o.Reserve.Wait && c.Header.Get(protocol.HeaderStarts) != "false" {
		o.Reserve.Start = ledger.StartDue
	}
	return o, nil
}

// chooseHosts adds to the reservation which hosts may take the container, and which it prefers.
func (a *Containers) chooseHosts(c *fleet.Call, rules []request.Rule, spec *request.Spec, overlay *options.Overlay, o *Order) error {
	ctx, r := c.Context(), &o.Reserve.Request
	a.addAvoids(ctx, rules, spec, &o.Reserve)
	if err := a.ApplyRules(c, rules, o.Reserve.Draft(), r); err != nil {
		return err
	}
	o.refusals.IsUnmet = a.Require(ctx, r, slices.Concat(request.LimitNeeds(r), spec.Needs(r.WantsGPUs())))
	a.requireOfGPUs(ctx, o)
	a.RequirePaths(ctx, r, spec.Devices())
	a.PreferPlatform(ctx, o)
	return a.pin(ctx, rules, spec, overlay, o)
}

// createOnce reserves a place and asks its holder to make the container.
func (a *Containers) createOnce(c *fleet.Call, o *Order) (*wire.Recorder, error) {
	if !o.named {
		o.Reserve.Name = a.randomName()
		c.Audit.On(o.Reserve.Name)
	}
	// Go on if the client disconnects: a container that is only half made would have no owner to
	// remove it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), placeTimeout)
	defer cancel()
	// A slow reservation usually waits for a new leader, because the machine of the old one died.
	// The ledger may choose that machine as the holder, so find out now which servers answer.
	slow := time.AfterFunc(slowPlace, func() { a.Hosts.AskServers(ctx) })
	defer slow.Stop()
	a.Cfg.Crash.At(crash.CreateAsked)
	p, index, err := a.place(ctx, o)
	if err != nil {
		return nil, a.addPredecessor(a.addVolumeBackup(err, o.Reserve.Volumes), o)
	}
	a.Cfg.Crash.At(crash.CreateReserved)
	o.tried = append(o.tried, p.Node)
	if o.Reserve.Request.Host == "" && len(o.tried) < fleet.Tries && a.Hangs(ctx, p.Node) { // on the last try, a late engine will do
		return nil, a.abandon(ctx, p, errors.New("its Docker Engine does not answer"))
	}
	began, fetches := time.Now(), a.toBring(p) > 0
	answer, err := a.makeOn(context.WithoutCancel(c.Context()), p, index, findCreatePath(*c, o), o)
	if o.last = (attempt{p.ID, p.Node, time.Since(began)}); fetches && o.refusals.First == nil {
		o.last.took = 0 // the image had to be copied in any case
	}
	if err == nil && answer.Status == http.StatusCreated {
		answer.Headers.Set(protocol.HeaderWaits, strconv.FormatBool(p.Waits()))
		if a.awaitsCopy(p.ID) {
			answer.Headers.Set(protocol.HeaderAwaitsCopy, "true")
		}
		ofVersions := a.TellChosenData(answer.Headers, c, p.Data, p.Job)
		a.addWarnings(answer, p, slices.Concat(o.warnings, ofVersions, a.warnOfVolumes(c, o, p), a.warnOfSweep(o, p), a.warnOfPartialData(p.Data, p.Job), a.warnOfNetwork(o, p), a.warnOfGateway(o, p), a.warnOfConfined(p), a.warnOfStandby(p), a.warnOfConditions(p), a.warnOfCreated(context.WithoutCancel(ctx), answer, p, index)))
	}
	return answer, err
}

// warnOfConditions returns what lists will note about a new container.
func (a *Containers) warnOfConditions(p *ledger.Placement) (warnings []string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, note := range protocol.ListNotes(status.OfPlacement(l, p).Conditions) {
			warnings = append(warnings, fmt.Sprintf(`container %s: %s: see "ddocker why %[1]s"`, p.Name, note))
		}
	})
	return warnings
}

// maxPortWarnings is how many ports of a container are named if relays are off.
const maxPortWarnings = 4

// addWarnings passes the warnings on, and tells the client that the container waits for capacity. It also adds a warning for each port
// that the client chose, if that port of this host already belongs to another container. The new
// container then answers only at the address of its own host, as it does if relays are off.
func (a *Containers) addWarnings(answer *wire.Recorder, p *ledger.Placement, warnings []string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		on, here := l.Node(p.Node), l.Host(a.Cfg.Self)
		if p.Gang() != nil {
			return // it always waits for its peers
		}
		if p.Waits() {
			warnings = append(warnings, protocol.QueuedWarning(p.Name, protocol.Ordinal(l.Position(p, time.Now()))))
			return
		}
		if on == nil || here == nil || p.Node == a.Cfg.Self {
			return
		}
		address, _, _ := net.SplitHostPort(on.Address)
		for i, w := range p.Request.Ports {
			port := p.Grant.Ports[i].Port()
			taken := here.Held.HasPort(port)
			for _, q := range l.Publishers() {
				taken = taken || q.ID != p.ID && q.ID != p.Replaces && q.Asked == a.Cfg.Self &&
					slices.ContainsFunc(q.Grant.Ports, func(b sched.Binding) bool { return b.Port() == port && sched.IsAllAddresses(b.IP) })
			}
			if l.Settings().RelaysOff() && sched.IsAllAddresses(w.IP) {
				if i < maxPortWarnings {
					warnings = append(warnings, fmt.Sprintf("relays are off: port %d answers only at %s, on host %s",
						port.Number, net.JoinHostPort(address, strconv.Itoa(int(port.Number))), on.Name))
				}
			} else if taken && w.Host != 0 && sched.IsAllAddresses(w.IP) {
				warnings = append(warnings, fmt.Sprintf("port %d of host %s is taken: this container answers at %s, on host %s",
					port.Number, here.Name, net.JoinHostPort(address, strconv.Itoa(int(port.Number))), on.Name))
			}
		}
	})
	var r wire.Row
	var told []string
	if len(warnings) == 0 || json.Unmarshal(answer.Body.Bytes(), &r) != nil || json.Unmarshal(r["Warnings"], &told) != nil {
		return
	}
	r["Warnings"] = wire.Raw(append(told, warnings...))
	answer.Body.Reset()
	answer.Body.Write(wire.Raw(r))
}

// preferOthers makes the next try prefer hosts that were not asked yet.
func (a *Containers) preferOthers(o *Order) {
	fresh := sched.Rule{Words: "a host that was not tried yet"}
	for _, h := range a.Hosts.All() {
		if !slices.Contains(o.tried, h.ID) {
			fresh.Hosts = append(fresh.Hosts, h.ID)
		}
	}
	slices.Sort(fresh.Hosts)
	o.Reserve.Request.Prefer = append(o.Reserve.Request.Prefer, fresh)
}

// makeOn asks the placement's holder to make the container. The holder first waits until it has
// applied the log up to index, where the reservation is.
func (a *Containers) makeOn(ctx context.Context, p *ledger.Placement, index uint64, path string, o *Order) (*wire.Recorder, error) {
	ctx, cancel := context.WithTimeout(ctx, createTimeout+a.FetchTime(p))
	defer cancel()
	query := url.Values{"name": {p.Name}, local.QueryPlacement: {p.ID}, wire.QueryIndex: {strconv.FormatUint(index, 10)}}
	if o.Platform != "" {
		query.Set("platform", o.Platform)
	}
	u := url.URL{Scheme: "http", Host: "ddocker", Path: path, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(o.body))
	if err != nil {
		return nil, err
	}
	if !a.Reachable(p.Node) { // this was found out after the ledger chose it
		return nil, a.unreached(ctx, p, errors.New("it did not answer just now"))
	}
	if err := a.Hosts.CheckAlive(ctx, p.Node); err != nil {
		return nil, a.unreached(ctx, p, err)
	}
	if a.Silent(ctx, p.Node, fleet.Patience) {
		return nil, a.unreached(ctx, p, errors.New("its Docker Engine does not answer"))
	}
	resp, err := a.Hosts.Transport(p.Node).RoundTrip(req)
	if err != nil {
		return nil, a.lost(ctx, p, err)
	}
	defer resp.Body.Close()
	a.Hosts.NoteAnswer(p.Node)
	answer := &wire.Recorder{Headers: http.Header{"Content-Type": nil}, Status: resp.StatusCode}
	wire.PassOn(answer.Headers, resp.Header)
	if again := resp.Header.Get(wire.HeaderBusy); again != "" {
		answer.Headers.Set(wire.HeaderBusy, again)
	}
	if _, err := io.Copy(&answer.Body, io.LimitReader(resp.Body, wire.MaxBody)); err != nil {
		return nil, fmt.Errorf("create %s: the answer of host %s broke off; see \"ddocker ps -a\" for whether the container was created: %w", p.Name, a.Hosts.Name(p.Node), err)
	}
	a.Cfg.Crash.At(crash.CreateTold)
	return answer, nil
}

// errUnreached means that the holder got no request, so another host may be tried.
var errUnreached = errors.New("cannot be reached")

// unreached releases a placement whose holder got no request. No other host can be tried before
// that, because the placement holds the container's name.
func (a *Containers) unreached(ctx context.Context, p *ledger.Placement, err error) error {
	a.Cfg.Crash.At(crash.CreateUnreached)
	a.Hosts.Unreached(p.Node)
	return a.abandon(ctx, p, err)
}

// abandon is unreached for a holder that other creates may still choose.
func (a *Containers) abandon(ctx context.Context, p *ledger.Placement, err error) error {
	if kept := a.Cfg.Node.Abandon(ctx, p.ID); kept != nil {
		return fmt.Errorf("create %s: host %s cannot be reached (%w), and the reservation there is not released yet (%v): try again in a moment",
			p.Name, a.Hosts.Name(p.Node), err, kept)
	}
	a.Cfg.Crash.At(crash.CreateUnreserved)
	return fmt.Errorf("create %s: host %s %w: %w", p.Name, a.Hosts.Name(p.Node), errUnreached, err)
}

// lost releases the placement if the holder certainly got no request. Otherwise the holder may
// have started to make the container, and it confirms or releases the placement itself.
func (a *Containers) lost(ctx context.Context, p *ledger.Placement, err error) error {
	if fleet.NotSent(err) {
		return a.unreached(ctx, p, err)
	}
	return fmt.Errorf("create %s: the connection to host %s broke off; see \"ddocker ps -a\" for whether the container was created: %w", p.Name, a.Hosts.Name(p.Node), err)
}

// randomName returns a random name that is free, in Docker's style.
func (a *Containers) randomName() string {
	for retry := 0; ; retry++ {
		name := namesgenerator.GetRandomName(retry)
		taken := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.NameTaken(name) != nil })
		if !taken {
			return name
		}
		if retry > 8 {
			return name + strconv.Itoa(rand.IntN(1e9))
		}
	}
}

// DraftReservation returns the most that a create with this body would ask of the ledger, and changes nothing. The body
// must have passed [Containers.AdmitCreate].
func (a *Containers) DraftReservation(c *fleet.Call, body map[string]json.RawMessage) (*ledger.Reserve, error) {
	o, err := a.order(c, body)
	if err != nil {
		return nil, err
	}
	o.Reserve.Spread = o.Reserve.Spread || o.maySpread()
	o.following.spread = o.Reserve.Spread
	a.draftFollowers(c.Context(), o)
	return &o.Reserve, nil
}
