package ledger

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// script carries out the commands of a golden history:
//
//	register NODE NAME [cores=LIST] [memory=N] [card=UUID:MODEL[/index=N][/mem=N][/mig=PROFILE][/of=UUID][/near=LIST][/far=N,N…]]… [numa=LIST]… [physical=LIST]… [keep]
//	observe NODE [closed=WORD] [shut=UUID:WHY]… [port=N/PROTO]… [outsider=ID:NAME:CORES:MEMORY:GPU:IMAGE]… [has=IMAGE[,NAME…]]… [late=N]
//	reserve PLACEMENT NAME on=NODE[,NODE…] [cpu=THOUSANDTHS] [cores=LIST] [memory=N] [gpu=MODEL[/uuid=U][/index=N][/mem=N][/mig=PROFILE]]… [gpus=all] [port=[HOST:]CONTAINER/PROTO]… [host=NAME] [from=REF:IMAGE] [net=NAME]… [vol=NAME]… [project=NAME] [replaces=PLACEMENT] [apart] [spread] [ip=NETWORK@ADDRESS]… [wait] [time=MINUTES] [spare] [job=NAME[/index=N][/retries=N][/parallel=N][/nodes=N[/net=WORD][/mpi][/rdma]]] [after=JOB]… [start=due] [failover] [maintenance]
//	confirm PLACEMENT CONTAINER [from=IMAGE] [on=NODE]
//	release PLACEMENT [expired] [unseen] [on=NODE]
//	rename PLACEMENT NAME
//	limit PLACEMENT [cpu=THOUSANDTHS] [cores=LIST] [memory=N] [pin=LIST] [keep]
//	rest PLACEMENT CONTAINER|- on=NODE [restart=POLICY] [why=WORD] [again] [quit] [stop] [exit=CODE] [run=N]
//	stop PLACEMENT [run=N]
//	policy PLACEMENT CONTAINER on=NODE [restart=POLICY] [returned run=N]
//	takestart PLACEMENT
//	wake PLACEMENT on=NODE [wait] [fresh] [runs] [roam=NODE[,NODE…] [a size, as in reserve]]
//	call PLACEMENT on=NODE[,NODE…]
//	ready PLACEMENT on=NODE
//	halt PLACEMENT KIND
//	begin PLACEMENT on=NODE [run=N]
//	arrange PLACEMENT [away] [host=NODE] [more=NODE]… [until=MINUTES]
//	first PLACEMENT [all]
//	line                 lists those that wait, the next one first
//	configure [buffer=CORES:MEMORY] [start=PORT] [replicas=N] [disk=PERCENT]
//	token HASH USES MINUTES
//	use HASH
//	revoke HASH
//	drain NODE [by=WORD] [reason=WORD] [open]
//	draingpus NODE UUID [by=WORD] [reason=WORD] [open]
//	disk NODE [lacks=SHORTAGE]
//	dataset ID NAME on=NODE [owner=WORD] [digest=WORD] [store=NAME]   reserve mounts it with data=ID
//	undataset ID…
//	hascopy NODE ID [gone] [damaged]
//	evictcopy NODE ID [other=NODE]…
//	inheritdata          from the saved ledger
//	label NODE KEY=VALUE…
//	remove NODE [by=WORD] [left] [force]
//	forget PLACEMENT
//	miss NODE root=WORD [PLACEMENT]… [net=NAME]… [vol=NAME]…
//	adopt NODE [PLACEMENT:CONTAINER:NAME]… [net=NAME]… [vol=NAME]… [running] [fresh]
//	giveup VOLUME [owner=WORD]
//	settle NODE [removed]
//	found                saves the ledger, and replaces it by that of a new cluster
//	inherit [user=NAME:ROLE]… [index=N] [hosts] [things]   from the saved ledger
//	claim CLAIM NAME on=NODE [owner=WORD] [commit]
//	unclaim CLAIM
//	name NAME IMAGE [on=NODE] [claim=CLAIM] [was=IMAGE] [owner=WORD] [layers=CHAIN:SIZE[,…]]
//	merge NODE has=IMAGE[,NAME…]… [layers=CHAIN:SIZE[,…]]
//	unname NAME IMAGE [force]
//	evict NODE IMAGE
//	define KIND NAME home=NODE [owner=WORD] [subnet=PREFIX[@GATEWAY]]… [confined=REASON]
//	survey NODE [unable=WORD] [taken=PREFIX[@NETWORK]]… [pool=PREFIX@BITS]…
//	mute PLACEMENT… on=NODE
//	made KIND NAME ID on=NODE [found]
//	unmade KIND NAME ID on=NODE
//	undefine KIND NAME ID [done=NODE]…
//	attach PLACEMENT NETWORK [detach] [addressed]
//	move PLACEMENT… to=NODE[,NODE…]
//	migrate PLACEMENT to=NODE[,NODE…] [start] [vol=NAME]… [cpu=… and the others of a size, as in reserve]
//	proceed PLACEMENT STAGE [on=NODE] [ran] [restart=POLICY] [new=CONTAINER] [migration=ID]   by default from the node whose turn it is
//	advanceto PLACEMENT STAGE [ran] [restart=POLICY] [new=CONTAINER]   proceeds through all stages up to this one
//	abort PLACEMENT [why=WORD] [migration=ID] [cancel]
//	sweep NODE [kept]    the node's oldest remnant
//	backup PLACEMENT [MINUTES] [now] [off]
//	entrust PLACEMENT [to=NODE] [why=WORD]
//	deposit PLACEMENT [named=NAME]… [with=NAME]… [vol=NAME]… [shared=NAME]… [image=IMAGE] [why=WORD] [unfit] [is=CONSISTENCY]   from its keeper
//	sight PLACEMENT [ended] [setup=WORD]
//	failover PLACEMENT [run=N]   from its standby
//	revive PLACEMENT [empty]
//	shelve CONTAINER on=NODE
//	enlist NAME CONTAINER on=NODE [after=PLACEMENT] [vol=NAME]... [running]
//	chown USER [from=USER] [kind=KIND] [key=KEY]… [found=NODE:ID] [rename]
//	adduser NAME ROLE
//	owns USER            lists the user's things, with its own names of volumes
//	rotate SECRET ID [by=WORD]
//	advance SECRET ID to=STAGE
//	raise LEVEL
//	raw TEXT             an entry with exactly these bytes
//	resolve REF          finds a container
//	find REF             finds an image
//	wait MINUTES         advances the leader's clock
//	restart              replaces the replica by one restored from its snapshot
//
// Commands take id=REQUEST. In a word, "_" stands for a space. IMAGE is the part of an ID after
// "sha256:". With late=N, the node began its list N entries ago.
type script struct {
	sealed map[string]uint64 // the transfer for which each host has last sealed a volume
	t      *testing.T
	ledger *Ledger
	former *Ledger // see the command found
	at     time.Time
	// changes are the transitions that the commands have made so far.
	changes []string
}

// args are the arguments of a command: plain words in order, and values by key.
type args struct {
	t     *testing.T
	words []string
	keys  map[string][]string
	index uint64 // of the last entry
}

func (a args) run() uint64 { return uint64(a.number(cmp.Or(a.key("run"), "0"))) }

func (s *script) run(words []string) string {
	a := args{t: s.t, keys: map[string][]string{}, index: s.ledger.Index()}
	for _, w := range words[1:] {
		w = strings.ReplaceAll(w, "_", " ")
		if key, value, ok := strings.Cut(w, "="); ok && words[0] != "raw" {
			a.keys[key] = append(a.keys[key], value)
		} else {
			a.words = append(a.words, w)
		}
	}
	switch words[0] {
	case "miss", "adopt", "giveup", "settle", "inherit":
		data, err := Encode(s.lostCommand(words[0], a))
		if err != nil {
			s.t.Fatal(err)
		}
		return s.apply(data)
	case "migrate", "proceed", "advanceto", "abort", "sweep":
		return s.runMigration(words[0], a)
	case "sight", "lag", "failover", "backup", "entrust", "deposit", "revive", "shelve", "enlist", "displace":
		return s.runBackup(words[0], a)
	case "transfer", "advancetransfer", "aborttransfer", "fate":
		return s.runTransfer(words[0], a)
	case "dataset", "undataset", "hascopy", "evictcopy", "inheritdata":
		return s.runDataset(words[0], a)
	case "found":
		s.former, s.ledger = s.restarted(), newAtPresentLevel()
		return "ok"
	case "raw":
		return s.apply([]byte(strings.Join(a.words, " ")))
	case "resolve":
		return s.resolve(a.word(0))
	case "find":
		return s.find(a.word(0))
	case "owns":
		var things []string
		for _, b := range s.ledger.Belongings(a.word(0)) {
			thing := string(b.Kind) + " " + b.Name
			if called := string(s.ledger.VolumeNames(b.Owner)[b.Name]); called != "" && b.Kind == Volume {
				thing += " as " + called
			}
			things = append(things, thing)
		}
		return "has: " + strings.Join(things, ", ")
	case "line":
		var names []string
		for _, p := range s.ledger.Queue(s.at) {
			names = append(names, p.Name)
		}
		return strings.Join(names, ", ")
	case "wait":
		s.at = s.at.Add(time.Duration(a.number(a.word(0))) * time.Minute)
		return "it is " + s.at.Format(time.TimeOnly)
	case "restart":
		s.ledger = s.restarted()
		return "ok"
	}
	c := a.command(words[0])
	if c.Rest != nil && c.Rest.End != nil {
		c.Rest.Woke = s.ledger.Placement(c.Rest.Placement).Woke
	}
	if a.key("roam") != "" {
		c.Wake.Relocation = &Relocation{Nodes: strings.Split(a.key("roam"), ","), Request: a.sizeOf(s.ledger.Placement(c.Wake.Placement))}
	}
	if c.Configure != nil {
		c.Configure.Stopped = s.ledger.Settings().Stopped
	}
	if c.Ready != nil {
		c.Ready.Woke = s.ledger.Placement(c.Ready.Placement).Woke
	}
	if c.Halt != nil {
		c.Halt.Woke = s.ledger.Placement(c.Halt.Placement).Woke
	}
	data, err := Encode(c)
	if err != nil {
		s.t.Fatal(err)
	}
	return s.apply(data)
}

func (s *script) apply(data []byte) string {
	r, changes := applyChecked(s.t, s.ledger, s.ledger.Index()+1, s.at, data)
	s.changes = append(s.changes, changes...)
	switch {
	case r.Refusal != nil:
		return "refused, " + string(r.Refusal.Code) + ": " + r.Refusal.Message
	case r.Placement != nil:
		return "ok: " + r.Placement.ID
	case r.Image != nil:
		return "ok: " + r.Image.Name
	case r.Object != nil:
		return "ok: " + r.Object.Name
	}
	return "ok"
}

func (s *script) resolve(ref string) string {
	target, refused := s.ledger.Resolve(ref)
	if refused != nil {
		return "refused, " + string(refused.Code) + ": " + refused.Message
	}
	return target.Name + " on " + s.ledger.Node(target.Node).Name + ", container " + strconv.Quote(target.Container)
}

func (s *script) find(ref string) string {
	found, refused := s.ledger.FindImage(ref)
	if refused != nil {
		return "refused, " + string(refused.Code) + ": " + refused.Message
	}
	words := found.ID
	if found.Name != "" {
		words += " by the name " + found.Name
	}
	if found.Node != "" {
		words += " on " + s.ledger.Node(found.Node).Name
	}
	return words
}

func (s *script) restarted() *Ledger {
	before, fresh := saved(s.t, s.ledger), restored(s.t, s.ledger)
	if !bytes.Equal(saved(s.t, fresh), before) {
		s.t.Fatalf("restored from\n%s\ninto\n%s", before, saved(s.t, fresh))
	}
	return fresh
}

func (a args) command(verb string) Command {
	c := Command{ID: a.key("id")}
	switch verb {
	case "register":
		c.Register = a.register()
	case "observe":
		c.Observe = a.observe()
	case "reserve":
		c.Reserve = &Reserve{
			Placement: a.word(0), Name: a.word(1), Image: "debian",
			Request: a.request(), Candidates: strings.Split(a.key("on"), ","),
			Networks: a.keys["net"], Volumes: a.keys["vol"], Project: a.key("project"), Replaces: a.key("replaces"), Apart: a.has("apart"), Asked: a.key("asked"), Owner: a.key("owner"),
			Wait: a.has("wait"), Time: time.Duration(a.number(a.key("time"))) * time.Minute, Spare: a.has("spare"),
			Job: a.job(), Start: ClientStart(a.key("start")),
			Spread: a.has("spread"), Endpoints: a.endpoints(), Maintenance: a.has("maintenance"),
		}
		for _, id := range a.keys["data"] {
			c.Reserve.Data = append(c.Reserve.Data, DataMount{ID: id, Name: id, Target: "/" + id})
		}
		if a.has("failover") {
			c.Reserve.Failover, c.Reserve.UsualDelay = UsualDelay(false, a.job() != nil), true
		}
		if at := strings.LastIndexByte(a.key("from"), ':'); at >= 0 {
			c.Reserve.Image, c.Reserve.ImageID = a.key("from")[:at], imageID(a.key("from")[at+1:])
		}
	case "confirm":
		c.Confirm = &Confirm{Placement: a.word(0), Container: a.word(1), ImageID: imageID(a.key("from")), Node: a.key("on"), Written: a.has("written")}
	case "release":
		c.Release = &Release{Placement: a.word(0), Expired: a.has("expired"), Unseen: a.has("unseen"), Node: a.key("on")}
	case "rename":
		c.Rename = &Rename{a.word(0), a.word(1)}
	case "limit":
		r := a.request()
		c.Limit = &Limit{a.word(0), r.MilliCPU, r.Cores, r.Memory, a.cores(a.key("pin")), a.has("keep")}
	case "rest":
		c.Rest = &Rest{Placement: a.word(0), Node: a.key("on"), Container: strings.Trim(a.word(1), "-"), Restart: a.key("restart"), Why: a.key("why"), Again: a.has("again"), Quit: a.has("quit"), Stop: a.has("stop")}
		if a.key("exit") != "" {
			c.Rest.End = &End{Code: int(a.number(a.key("exit"))), At: start()}
		}
		c.Rest.Run = a.run()
	case "stop":
		c.Stop = &Stop{Placement: a.word(0), Run: a.run(), Owed: a.has("owed")}
	case "policy":
		c.Policy = &Policy{Placement: a.word(0), Container: a.word(1), Node: a.key("on"), Restart: a.key("restart"), Returned: a.has("returned"), Run: a.run()}
	case "takestart":
		c.TakeStart = &TakeStart{a.word(0)}
	case "wake":
		c.Wake = &Wake{Placement: a.word(0), Node: a.key("on"), Wait: a.has("wait"), Fresh: a.has("fresh"), Runs: a.has("runs")}
	case "call":
		c.Dispatch = &Dispatch{Placement: a.word(0), Candidates: strings.Split(a.key("on"), ",")}
	case "begin":
		c.Begin = &Begin{Placement: a.word(0), Node: a.key("on"), Run: a.run()}
	case "ready":
		c.Ready = &Ready{Placement: a.word(0), Node: a.key("on")}
	case "halt":
		c.Halt = &Halt{Placement: a.word(0), Kind: OutcomeKind(a.word(1))}
	case "arrange":
		c.Arrange = &Arrange{Placement: a.word(0), Away: a.has("away"), Host: a.key("host"), More: a.keys["more"]}
		if c.Arrange.Host != "" {
			c.Arrange.Until = start().Add(time.Duration(a.number(a.key("until"))) * time.Minute)
		}
	case "unblock":
		c.Unblock = &Unblock{Placement: a.word(0), All: a.has("all")}
	case "rerun":
		c.RenameJob = &RenameJob{Job: a.word(0), Placement: a.word(1), Owner: a.key("owner")}
	case "sharejob", "unsharejob":
		c.ShareJob = &ShareJob{Job: a.word(0), Placement: a.word(1), Owner: a.key("owner"), Private: verb == "unsharejob"}
	case "named":
		c.ConfirmName = &ConfirmName{Placement: a.word(0), Name: a.word(1), Node: a.key("on")}
	case "expect":
		c.ExpectStart = &ExpectStart{Placement: a.word(0)}
	case "first":
		c.First = &First{Placement: a.word(0), All: a.has("all")}
	case "configure":
		c.Configure = a.settings()
	case "drain":
		c.Drain = &Drain{Node: a.word(0), By: a.key("by"), Open: a.has("open")}
		if reason := a.key("reason"); reason != "" {
			c.Drain.Reason = &reason
		}
	case "draingpus":
		c.DrainGPUs = &DrainGPUs{Node: a.word(0), GPUs: []DrainedGPU{{UUID: a.word(1), By: a.key("by"), Reason: a.key("reason")}}, Open: a.has("open")}
	case "disk":
		c.ReportDisk = &ReportDisk{Node: a.word(0), Shortage: protocol.DiskShortage(a.key("lacks"))}
	case "label":
		c.LabelNode = &LabelNode{Node: a.word(0), Labels: map[string]string{}}
		for key, values := range a.keys {
			c.LabelNode.Labels[key] = values[0]
		}
	case "remove":
		c.Remove = &Remove{Node: a.word(0), By: a.key("by"), Left: a.has("left"), Force: a.has("force")}
	case "raise":
		c.Raise = &Raise{To: int(a.number(a.word(0)))}
	case "forget":
		c.Forget = &Forget{Placement: a.word(0), Backup: a.has("backup")}
	case "revoke":
		c.Revoke = &Revoke{a.word(0)}
	case "token":
		life := time.Duration(a.number(a.word(2))) * time.Minute
		c.AddToken = &Token{Hash: a.word(0), Uses: int(a.number(a.word(1))), Expires: start().Add(life), By: a.key("by")}
	case "use":
		c.UseToken = &UseToken{a.word(0)}
	default:
		a.imageCommand(verb, &c)
	}
	return c
}

func (a args) job() *Job {
	name, said := options(a.key("job"))
	if name == "" {
		return nil
	}
	job := &Job{Name: name, Index: int(a.number(said["index"])), Size: int(a.number(said["size"])), Retries: int(a.number(said["retries"])), Parallel: int(a.number(said["parallel"])), Gang: a.gang(said)}
	for _, after := range a.keys["after"] {
		job.After = append(job.After, Dependency{Job: after})
	}
	for _, after := range a.keys["afterany"] {
		job.After = append(job.After, Dependency{Job: after, Any: true})
	}
	return job
}

func (a args) register() *Register {
	r := &Register{Node: a.word(0), Name: a.word(1), Address: a.word(1) + ":2377", Keep: a.has("keep")}
	r.Capacity = Capacity{Cores: a.cores(a.key("cores")), Memory: a.number(a.key("memory"))}
	for _, gpu := range a.keys["card"] {
		name, said := options(gpu)
		uuid, model, _ := strings.Cut(name, ":")
		g := sched.GPU{
			UUID: uuid, Model: model, Index: said["index"], Memory: a.number(said["mem"]), Profile: said["mig"], Of: said["of"], Near: a.cores(said["near"]),
		}
		for far := range strings.SplitSeq(said["far"], ",") {
			if far != "" {
				g.Far = append(g.Far, int(a.number(far)))
			}
		}
		r.Capacity.GPUs = append(r.Capacity.GPUs, g)
	}
	for _, list := range a.keys["numa"] {
		r.Capacity.Topology.Nodes = append(r.Capacity.Topology.Nodes, a.cores(list))
	}
	for _, list := range a.keys["physical"] {
		r.Capacity.Topology.Physical = append(r.Capacity.Topology.Physical, a.cores(list))
	}
	return r
}

// options splits "word/key=value/key=value" into the word and its options.
func options(text string) (word string, said map[string]string) {
	parts := strings.Split(text, "/")
	said = map[string]string{}
	for _, part := range parts[1:] {
		key, value, _ := strings.Cut(part, "=")
		said[key] = value
	}
	return parts[0], said
}

func (a args) observe() *Observe {
	o := &Observe{Node: a.word(0), Unschedulable: a.key("closed"), Images: a.holdings(), Seen: a.index - uint64(a.number(a.key("late")))}
	for _, text := range a.keys["shut"] {
		uuid, why, _ := strings.Cut(text, ":")
		o.GPUs = append(o.GPUs, UnavailableGPU{UUID: uuid, Why: why})
	}
	for _, text := range a.keys["port"] {
		number, proto, _ := strings.Cut(text, "/")
		proto, ip, _ := strings.Cut(proto, "@")
		o.Ports = append(o.Ports, sched.Socket{Number: uint16(a.number(number)), Proto: proto, IP: ip})
	}
	for _, text := range a.keys["outsider"] {
		f := append(strings.Split(text, ":"), "", "", "", "", "")
		g := sched.Grant{Cores: a.cores(f[2]), Memory: a.number(f[3])}
		if f[4] != "" {
			g.GPUs = []string{f[4]}
			g.Of = sched.ParentGPUs([]sched.GPU{{UUID: f[4], Of: wholeOf(f[4])}}, g.GPUs)
		}
		o.Containers = append(o.Containers, UnmanagedContainer{ID: f[0], Name: f[1], Image: "debian", ImageID: imageID(f[5]), Grant: g})
	}
	return o
}

func (a args) request() sched.Request {
	r := sched.Request{
		MilliCPU: a.number(a.key("cpu")), Cores: a.cores(a.key("cores")), Memory: a.number(a.key("memory")),
		AllGPUs: a.key("gpus") == "all", Host: a.key("host"),
	}
	for _, text := range a.keys["gpu"] {
		model, said := options(text)
		r.GPUs = append(r.GPUs, sched.GPURequest{Model: model, UUID: said["uuid"], Index: said["index"], Memory: a.number(said["mem"]), Profile: said["mig"]})
	}
	for _, text := range a.keys["port"] {
		numbers, proto, _ := strings.Cut(text, "/")
		host, container, both := strings.Cut(numbers, ":")
		if !both {
			host, container = "", host
		}
		proto, ip, _ := strings.Cut(proto, "@")
		host, end, _ := strings.Cut(host, "-")
		r.Ports = append(r.Ports, sched.PortRequest{IP: ip, Host: uint16(a.number(host)), End: uint16(a.number(end)), Container: uint16(a.number(container)), Proto: proto})
	}
	return r
}

func (a args) settings() *settings.Settings {
	set := settings.Default()
	cores, memory, _ := strings.Cut(a.key("buffer"), ":")
	set.Buffer = settings.Buffer{Cores: int(a.number(cores)), Memory: a.number(memory)}
	if first := a.number(a.key("start")); first > 0 {
		set.StartPort = uint16(first)
	}
	set.ImageReplicas, set.ImageDisk = int(a.number(a.key("replicas"))), int(a.number(a.key("disk")))
	return &set
}

func (a args) has(word string) bool { return slices.Contains(a.words, word) }

func (a args) word(i int) string {
	a.t.Helper()
	if i >= len(a.words) {
		a.t.Fatalf("a word is missing after %v", a.words)
	}
	return a.words[i]
}

func (a args) key(name string) string {
	if v := a.keys[name]; len(v) > 0 {
		return v[0]
	}
	return ""
}

func (a args) number(text string) int64 {
	a.t.Helper()
	if text == "" {
		return 0
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		a.t.Fatal(err)
	}
	return n
}

func (a args) cores(text string) sched.CPUSet {
	a.t.Helper()
	s, err := sched.ParseCPUSet(text)
	if err != nil {
		a.t.Fatal(err)
	}
	return s
}
