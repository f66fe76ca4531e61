package container

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"

	"ddocker/cli/apiclient"
	"ddocker/cli/command/backup"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// Row is one container as templates and --format json see it. The fields are docker's, in
// docker's order, plus some of the cluster's.
type Row struct {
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
	table.SizeFields
	table.PreemptionFields
	GPUList             []protocol.GrantedGPU
	PortList, MountList []string
	LabelMap            map[string]string
	Failover            *protocol.Failover `json:",omitempty"`
}

// Label returns the value of one label, or "" if the container does not have it.
func (r Row) Label(name string) string { return r.LabelMap[name] }

// Name returns Names; other lists use the singular for this field.
func (r Row) Name() string { return r.Names }

func containerTable() table.Layout {
	return table.Layout{
		Columns: "{{.Names}}\t{{.Ports}}\t{{.Image}}\t{{.Created}}\t{{.Host}}\t{{.Type}}\t{{.Running}}",
		Quiet:   "{{.ID}}",
		Screen: []table.Column{
			{Title: "NAME", Cell: "{{.Names}}"},
			{Title: "USER", Cell: "{{.User}}", Optional: true, Drop: 1},
			table.AccountColumn,
			{Title: "HOST", Cell: "{{.Host}}"},
			{Title: "STATUS", Cell: "{{.Status}}"},
			{Title: "GPU", Cell: "{{.GPU}}", Optional: true, Cut: 7, Drop: 2},
			{Title: "UTIL", Cell: "{{.Util}}", Optional: true, Drop: 5},
			{Title: "TYPE", Cell: "{{.Type}}", Optional: true, Drop: 6},
			{Title: "IMAGE", Cell: "{{.Image}}", Cut: 15, Drop: 4},
			{Title: "PORT", Cell: "{{.Ports}}", Optional: true, Cut: 12, Drop: 3},
			{Title: "CREATED", Cell: "{{.RunningFor}}", Drop: 7, IsAbridged: true},
			{Title: "NOTE", Cell: "{{.Note}}", Optional: true, Prose: true},
		},
		Titles: table.Titles{
			"Account": "ACCOUNT", "Command": "COMMAND", "Created": "CREATED", "CreatedAt": "CREATED AT", "GPU": "GPU", "GPUs": "GPUS", "Host": "HOST",
			"ID": "CONTAINER ID", "Image": "IMAGE", "Labels": "LABELS", "LocalVolumes": "LOCAL VOLUMES",
			"Mounts": "MOUNTS", "Name": "NAME", "Names": "NAME", "Networks": "NETWORKS", "Note": "NOTE", "Owner": "OWNER", "Ports": "PORT",
			"Running": "RUNNING", "RunningFor": "CREATED", "Size": "SIZE", "State": "STATE",
			"Status": "STATUS", "Type": "TYPE", "User": "USER", "Util": "UTIL",
		},
	}
}

// NewRow returns the row of a container in "ddocker ps". Trunc shortens long values.
func NewRow(c apiclient.ContainerSummary, trunc bool, w queuetext.Words) Row {
	x := &c.Ddocker
	created := time.Unix(c.Created, 0)
	row := Row{
		Account:      x.Account,
		Command:      c.Command,
		Created:      created.UTC().Format("06-01-02T15:04:05"),
		CreatedAt:    created.String(),
		GPU:          describeGPUs(&c, gpuIndex),
		GPUs:         describeGPUs(&c, gpuUUID),
		Host:         c.Host(),
		ID:           c.ID,
		Image:        c.Image,
		Labels:       joinLabels(c.Labels),
		Names:        table.JoinNames(c.Names),
		Note:         describeNote(&c, w, time.Now()),
		Owner:        c.Ddocker.Owner,
		Ports:        strings.Join(listPorts(c), ", "),
		Running:      running(c),
		RunningFor:   units.HumanDuration(time.Since(created)) + " ago",
		Size:         units.HumanSizeWithPrecision(float64(c.SizeRw), 3),
		State:        string(c.State),
		Status:       c.Status,
		Type:         c.Ddocker.Type,
		User:         table.Dash(c.Ddocker.Owner),
		Util:         describeGPUs(&c, gpuUtilization),
		LocalVolumes: "0",
		LabelMap:     c.Labels,
		Failover:     x.Failover,

		FullID: c.ID, FullImage: c.Image, FullCommand: c.Command, Job: c.Labels[protocol.LabelJob], CreatedTime: created,
		IsRunning: running(c) == "True", IsQueued: x.Waits > 0, IsSpare: x.Spare, IsUnreachable: x.Unreachable, IsLost: x.Lost,
		ExitCode: c.ExitCode(), IsOutOfMemory: x.Failure == protocol.FailureMemory, UntilTime: x.Until,
		SizeFields: table.NewSizeFields(x.Size), PreemptionFields: table.NewPreemptionFields(x.Standing, x.Prospect),
		GPUList: append([]protocol.GrantedGPU{}, x.GPUs...), PortList: listPorts(c), MountList: []string{},
	}
	if w == queuetext.Plain && row.GPUShareBytes > 0 && len(x.GPUs) > 0 { // a narrow terminal has no TYPE
		row.GPU += " (" + protocol.FormatShare(row.GPUShareBytes) + ")"
	}
	if row.IsQueued {
		row.QueuePosition = &x.Waits
	}
	if trunc {
		row.ID, row.Command = table.ShortID(c.ID), ellipsis(c.Command, 20)
		if strings.HasPrefix(c.Image, "sha256:") {
			row.Image = table.ShortID(c.Image)
		}
	}
	row.Command = strconv.Quote(row.Command)
	row.addMounts(c.Mounts, trunc)
	if c.NetworkSettings != nil {
		row.Networks = strings.Join(table.SortedKeys(c.NetworkSettings.Networks), ",")
	}
	return row
}

// shorten rewrites the cells that a terminal shows.
func (r *Row) shorten(c *apiclient.ContainerSummary) {
	switch {
	case r.IsUnreachable && c.State != container.StateExited, r.IsLost:
		r.Status = r.Running
	case r.IsQueued:
		r.Status, r.Host = "Queued, "+protocol.Ordinal(c.Ddocker.Waits), "-" // it may run on another
	case slices.ContainsFunc(c.Ddocker.Away, func(v protocol.AwayVolume) bool { return v.Awaited }):
		r.Status = "Waiting for volume"
	default:
		r.Status = table.BriefAges(r.Status)
	}
	if protocol.IsGeneratedImage(r.Image) {
		r.Image = cmp.Or(console.OneLine(protocol.FindSubmittedImage(r.Image, "", c.Labels).Name), "(uploaded code)")
	}
	r.Image = strings.TrimSuffix(r.Image, ":latest")
	r.Ports = table.Dash(strings.NewReplacer("0.0.0.0:", "", "/tcp", "").Replace(r.Ports))
	r.RunningFor = table.BriefAges(r.RunningFor)
	r.Type = queuetext.Plain.Type(r.Type)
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

func (r *Row) addMounts(mounts []container.MountPoint, trunc bool) {
	var names []string
	local := 0
	for _, m := range mounts {
		name := cmp.Or(m.Name, m.Source)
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

// describeGPUs applies word to each of the container's GPUs and joins the results with commas. It returns
// "-" for a container without GPUs.
func describeGPUs(c *apiclient.ContainerSummary, word func(protocol.GrantedGPU) string) string {
	var words []string
	for _, gpu := range c.Ddocker.GPUs {
		words = append(words, word(gpu))
	}
	return table.Dash(strings.Join(words, ","))
}

func gpuIndex(g protocol.GrantedGPU) string       { return table.Dash(g.Index) }
func gpuUUID(g protocol.GrantedGPU) string        { return g.UUID }
func gpuUtilization(g protocol.GrantedGPU) string { return table.Reading(g.Utilization, "%") }

// running returns the value of the RUNNING column.
func running(c apiclient.ContainerSummary) string {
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

// describeNote says what is special about a container, or "-". On a terminal, STATUS has its position and its exit code.
func describeNote(c *apiclient.ContainerSummary, w queuetext.Words, now time.Time) string {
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
	if c.Ddocker.Waits > 0 && w != queuetext.Plain {
		words = append(words, w.Choose("queued, ", "waits, ")+protocol.Ordinal(c.Ddocker.Waits))
	}
	words = append(words, w.ListTerms(c.Ddocker.Until, c.Ddocker.Spare, c.Ddocker.Standing, now)...)
	if is := c.Ddocker.Prospect; is != nil && len(is.Leaving) > 0 {
		words = append(words, w.DescribeProspect(is, now))
	} else if is != nil && is.OverQuota && (is.WasPreempted == nil || is.WasPreempted.Reason != protocol.ReasonShare) {
		words = append(words, w.DescribeReason(protocol.ReasonShare))
	}
	words = append(words, noteFailover(c.Ddocker.Failover, now)...)
	words = append(words, backup.Note(&c.Ddocker, w, now)...)
	if c.Ddocker.Why != "" {
		words = append(words, "not started: "+c.Ddocker.Why)
	}
	code := 0
	if c.ExitCode() != nil && w != queuetext.Plain && !table.NewPreemptionFields(c.Ddocker.Standing, nil).IsPreempted { // that is no failure
		code = *c.ExitCode()
	}
	if stopped := code == 128+9 || code == 128+15; code != 0 && (!stopped || c.Ddocker.Failure != "") {
		words = append(words, fmt.Sprint("exit code ", code))
	}
	if c.Ddocker.Failure != "" {
		words = append(words, c.Ddocker.Failure)
	}
	words = append(words, protocol.ListNotes(c.Ddocker.Conditions)...)
	return table.Dash(strings.Join(words, ", "))
}

// listPorts returns the values of the PORT column. The cluster also knows the ports of stopped
// containers; the engine's own list is the fallback.
func listPorts(c apiclient.ContainerSummary) []string {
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

func joinLabels(labels map[string]string) string {
	pairs := table.SortedKeys(labels)
	for i, key := range pairs {
		pairs[i] = key + "=" + labels[key]
	}
	return strings.Join(pairs, ",")
}

// ellipsis shortens text to width characters.
func ellipsis(text string, width int) string {
	runes := []rune(text)
	if len(runes) <= width {
		return text
	}
	return string(runes[:width-1]) + "…"
}
