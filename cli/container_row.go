package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// containerRow is one container as templates and --format json see it. The fields are docker's, in
// docker's order, plus some of the cluster's.
type containerRow struct {
	Account      string `json:",omitempty"`
	Command      string
	Created      string
	CreatedAt    string
	GPU          string
	GPUs         string
	Host         string
	ID           string
	Image        string
	Labels       string
	LocalVolumes string
	Mounts       string
	Names        string
	Networks     string
	Note         string
	Owner        string
	Ports        string
	Running      string
	RunningFor   string
	Size         string
	State        string
	Status       string
	Type         string
	User         string
	Util         string

	// The fields below are for scripts, and are never truncated.
	FullID, FullImage, FullCommand, Job                 string
	CreatedTime                                         time.Time
	IsRunning, IsQueued, IsSpare, IsUnreachable, IsLost bool
	QueuePosition, ExitCode                             *int
	IsOutOfMemory                                       bool
	UntilTime                                           *time.Time
	sizeFields
	preemptionFields
	GPUList             []protocol.GrantedCard
	PortList, MountList []string
	LabelMap            map[string]string
	Failover            *protocol.Failover `json:",omitempty"`
}

// Label returns the value of one label, or "" if the container does not have it.
func (r containerRow) Label(name string) string { return r.LabelMap[name] }

// Name returns Names; other lists use the singular for this field.
func (r containerRow) Name() string { return r.Names }

func containerTable() table {
	return table{
		columns: "{{.Names}}\t{{.Ports}}\t{{.Image}}\t{{.Created}}\t{{.Host}}\t{{.Type}}\t{{.Running}}",
		quiet:   "{{.ID}}",
		screen: []column{
			{title: "NAME", cell: "{{.Names}}"},
			{title: "USER", cell: "{{.User}}", optional: true, drop: 1},
			accountColumn,
			{title: "HOST", cell: "{{.Host}}"},
			{title: "STATUS", cell: "{{.Status}}"},
			{title: "GPU", cell: "{{.GPU}}", optional: true, cut: 7, drop: 2},
			{title: "UTIL", cell: "{{.Util}}", optional: true, drop: 5},
			{title: "TYPE", cell: "{{.Type}}", optional: true, drop: 6},
			{title: "IMAGE", cell: "{{.Image}}", cut: 15, drop: 4},
			{title: "PORT", cell: "{{.Ports}}", optional: true, cut: 12, drop: 3},
			{title: "CREATED", cell: "{{.RunningFor}}", drop: 7},
			{title: "NOTE", cell: "{{.Note}}", optional: true, prose: true},
		},
		titles: titles{
			"Account": "ACCOUNT", "Command": "COMMAND", "Created": "CREATED", "CreatedAt": "CREATED AT", "GPU": "GPU", "GPUs": "GPUS", "Host": "HOST",
			"ID": "CONTAINER ID", "Image": "IMAGE", "Labels": "LABELS", "LocalVolumes": "LOCAL VOLUMES",
			"Mounts": "MOUNTS", "Name": "NAME", "Names": "NAME", "Networks": "NETWORKS", "Note": "NOTE", "Owner": "OWNER", "Ports": "PORT",
			"Running": "RUNNING", "RunningFor": "CREATED", "Size": "SIZE", "State": "STATE",
			"Status": "STATUS", "Type": "TYPE", "User": "USER", "Util": "UTIL",
		},
	}
}

func newContainerRow(c containerSummary, trunc bool, w turns.Words) containerRow {
	x := &c.Ddocker
	created := time.Unix(c.Created, 0)
	row := containerRow{
		Account:      x.Account,
		Command:      c.Command,
		Created:      created.UTC().Format("06-01-02T15:04:05"),
		CreatedAt:    created.String(),
		GPU:          c.gpus(cardIndex),
		GPUs:         c.gpus(cardUUID),
		Host:         c.host(),
		ID:           c.ID,
		Image:        c.Image,
		Labels:       joinLabels(c.Labels),
		Names:        joinNames(c.Names),
		Note:         c.note(w, time.Now()),
		Owner:        c.Ddocker.Owner,
		Ports:        strings.Join(listPorts(c), ", "),
		Running:      running(c),
		RunningFor:   units.HumanDuration(time.Since(created)) + " ago",
		Size:         units.HumanSizeWithPrecision(float64(c.SizeRw), 3),
		State:        string(c.State),
		Status:       c.Status,
		Type:         c.Ddocker.Type,
		User:         dash(c.Ddocker.Owner),
		Util:         c.gpus(cardLoad),
		LocalVolumes: "0",
		LabelMap:     c.Labels,
		Failover:     x.Failover,

		FullID: c.ID, FullImage: c.Image, FullCommand: c.Command, Job: c.Labels[protocol.LabelJob], CreatedTime: created,
		IsRunning: running(c) == "True", IsQueued: x.Waits > 0, IsSpare: x.Spare, IsUnreachable: x.Unreachable, IsLost: x.Lost,
		ExitCode: c.exitCode(), IsOutOfMemory: x.Failure == protocol.FailureMemory, UntilTime: x.Until,
		sizeFields: newSizeFields(x.Size), preemptionFields: newPreemptionFields(x.Standing, x.Prospect),
		GPUList: append([]protocol.GrantedCard{}, x.GPUs...), PortList: listPorts(c), MountList: []string{},
	}
	if w == turns.Plain && row.GPUShareBytes > 0 && len(x.GPUs) > 0 { // a narrow terminal has no TYPE
		row.GPU += " (" + protocol.FormatShare(row.GPUShareBytes) + ")"
	}
	if row.IsQueued {
		row.QueuePosition = &x.Waits
	}
	if trunc {
		row.ID, row.Command = shortID(c.ID), ellipsis(c.Command, 20)
		if strings.HasPrefix(c.Image, "sha256:") {
			row.Image = shortID(c.Image)
		}
	}
	row.Command = strconv.Quote(row.Command)
	row.addMounts(c.Mounts, trunc)
	if c.NetworkSettings != nil {
		row.Networks = strings.Join(sortedKeys(c.NetworkSettings.Networks), ",")
	}
	return row
}

// shorten rewrites the cells that a terminal shows.
func (r *containerRow) shorten(c *containerSummary) {
	switch {
	case r.IsUnreachable && c.State != container.StateExited, r.IsLost:
		r.Status = r.Running
	case r.IsQueued:
		r.Status, r.Host = "Queued, "+ordinal(c.Ddocker.Waits), "-" // it may run on another
	case slices.ContainsFunc(c.Ddocker.Away, func(v protocol.AwayVolume) bool { return v.Awaited }):
		r.Status = "Waiting for volume"
	default:
		r.Status = briefAges(r.Status)
	}
	if strings.HasPrefix(r.Image, protocol.CodePrefix) {
		r.Image = "(uploaded code)"
	}
	r.Image = strings.TrimSuffix(r.Image, ":latest")
	r.Ports = dash(strings.NewReplacer("0.0.0.0:", "", "/tcp", "").Replace(r.Ports))
	r.RunningFor = briefAges(r.RunningFor)
	var loads []int
	for _, g := range r.GPUList {
		if g.Utilization != nil {
			loads = append(loads, *g.Utilization)
		}
	}
	if r.Util = "-"; len(loads) > 0 {
		least, most := slices.Min(loads), slices.Max(loads)
		if r.Util = fmt.Sprintf("%d%%", most); least < most {
			r.Util = fmt.Sprintf("%d-%d%%", least, most)
		}
	}
}

// exitCode returns that of a container that has exited, or nil. Lists have it only in the status.
func (c *containerSummary) exitCode() *int {
	var code int
	if n, _ := fmt.Sscanf(c.Status, "Exited (%d)", &code); n == 0 {
		return nil
	}
	return &code
}

func (r *containerRow) addMounts(mounts []container.MountPoint, trunc bool) {
	var names []string
	local := 0
	for _, m := range mounts {
		name := firstOf(m.Name, m.Source)
		r.MountList = append(r.MountList, name)
		if trunc {
			name = ellipsis(name, 15)
		}
		names = append(names, name)
		if m.Driver == "local" {
			local++
		}
	}
	r.Mounts, r.LocalVolumes = strings.Join(names, ","), strconv.Itoa(local)
}

// gpus applies word to each of the container's GPUs and joins the results with commas. It returns
// "-" for a container without GPUs.
func (c *containerSummary) gpus(word func(protocol.GrantedCard) string) string {
	var words []string
	for _, card := range c.Ddocker.GPUs {
		words = append(words, word(card))
	}
	return dash(strings.Join(words, ","))
}

func cardIndex(g protocol.GrantedCard) string { return dash(g.Index) }
func cardUUID(g protocol.GrantedCard) string  { return g.UUID }
func cardLoad(g protocol.GrantedCard) string  { return reading(g.Utilization, "%") }

// running returns the value of the RUNNING column.
func running(c containerSummary) string {
	switch {
	case c.Ddocker.Unreachable && c.State != container.StateExited:
		return "unreachable"
	case c.Ddocker.Lost:
		return "lost"
	case c.State == container.StateRunning:
		return "True"
	}
	return "False"
}

// note says what is special about a container, or "-". On a terminal, STATUS has its position and its exit code.
func (c *containerSummary) note(w turns.Words, now time.Time) string {
	var words []string
	if c.Ddocker.Old {
		words = append(words, "given up or replaced, keeps its files")
	}
	if to := c.Ddocker.MovesTo; to != "" {
		words = append(words, "moving to "+to)
	}
	for _, v := range c.Ddocker.Away {
		words = append(words, v.String())
	}
	if c.Ddocker.Waits > 0 && w == turns.Stable {
		words = append(words, "waits, "+ordinal(c.Ddocker.Waits))
	}
	words = append(words, w.ListTerms(c.Ddocker.Until, c.Ddocker.Spare, c.Ddocker.Standing, now)...)
	if is := c.Ddocker.Prospect; is != nil && len(is.Leaving) > 0 {
		words = append(words, w.DescribeProspect(is, now))
	} else if is != nil && is.Beyond && (is.MadeWay == nil || is.MadeWay.Reason != protocol.ReasonShare) {
		words = append(words, w.DescribeReason(protocol.ReasonShare))
	}
	words = append(words, noteFailover(c.Ddocker.Failover, now)...)
	words = append(words, noteBackup(&c.Ddocker, w, now)...)
	if c.Ddocker.Why != "" {
		words = append(words, "not started: "+c.Ddocker.Why)
	}
	code := 0
	if c.exitCode() != nil && w == turns.Stable && !newPreemptionFields(c.Ddocker.Standing, nil).IsPreempted { // that is no failure
		code = *c.exitCode()
	}
	if stopped := code == 128+9 || code == 128+15; code != 0 && (!stopped || c.Ddocker.Failure != "") {
		words = append(words, fmt.Sprint("exit code ", code))
	}
	if c.Ddocker.Failure != "" {
		words = append(words, c.Ddocker.Failure)
	}
	return dash(strings.Join(words, ", "))
}

// listPorts returns the values of the PORT column. The cluster also knows the ports of stopped
// containers; the engine's own list is the fallback.
func listPorts(c containerSummary) []string {
	if len(c.Ddocker.Ports) > 0 {
		return c.Ddocker.Ports
	}
	texts := []string{}
	for _, p := range c.Ports {
		text := fmt.Sprintf("%d/%s", p.PrivatePort, p.Type)
		if p.IP != "" {
			text = fmt.Sprintf("%s:%d->%s", p.IP, p.PublicPort, text)
		}
		texts = append(texts, text)
	}
	slices.Sort(texts)
	return texts
}

// joinNames joins a container's names without their leading slash. It leaves out the names that
// legacy links gave to the container.
func joinNames(names []string) string {
	var own []string
	for _, name := range names {
		if name = strings.TrimPrefix(name, "/"); !strings.Contains(name, "/") {
			own = append(own, name)
		}
	}
	return strings.Join(own, ",")
}

func joinLabels(labels map[string]string) string {
	pairs := sortedKeys(labels)
	for i, key := range pairs {
		pairs[i] = key + "=" + labels[key]
	}
	return strings.Join(pairs, ",")
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

// shortID returns an ID as docker shows it: the first twelve digits, without the algorithm.
func shortID(id string) string {
	id = id[strings.Index(id, ":")+1:]
	return id[:min(len(id), 12)]
}

// ellipsis shortens text to width characters.
func ellipsis(text string, width int) string {
	runes := []rune(text)
	if len(runes) <= width {
		return text
	}
	return string(runes[:width-1]) + "…"
}
