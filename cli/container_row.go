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

	labels map[string]string
}

// Label returns the value of one label, or "" if the container does not have it.
func (r containerRow) Label(name string) string { return r.labels[name] }

// Name returns Names; other lists use the singular for this field.
func (r containerRow) Name() string { return r.Names }

func containerTable() table {
	return table{
		columns: "{{.Names}}\t{{.Ports}}\t{{.Image}}\t{{.Created}}\t{{.Host}}\t{{.Type}}\t{{.Running}}",
		quiet:   "{{.ID}}",
		titles: titles{
			"Command": "COMMAND", "Created": "CREATED", "CreatedAt": "CREATED AT", "GPU": "GPU", "GPUs": "GPUS", "Host": "HOST",
			"ID": "CONTAINER ID", "Image": "IMAGE", "Labels": "LABELS", "LocalVolumes": "LOCAL VOLUMES",
			"Mounts": "MOUNTS", "Name": "NAME", "Names": "NAME", "Networks": "NETWORKS", "Note": "NOTE", "Owner": "OWNER", "Ports": "PORT",
			"Running": "RUNNING", "RunningFor": "CREATED", "Size": "SIZE", "State": "STATE",
			"Status": "STATUS", "Type": "TYPE", "User": "USER", "Util": "UTIL",
		},
	}
}

func newContainerRow(c containerSummary, trunc bool) containerRow {
	created := time.Unix(c.Created, 0)
	row := containerRow{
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
		Note:         c.note(time.Now()),
		Owner:        c.Ddocker.Owner,
		Ports:        joinPorts(c),
		Running:      running(c),
		RunningFor:   units.HumanDuration(time.Since(created)) + " ago",
		Size:         units.HumanSizeWithPrecision(float64(c.SizeRw), 3),
		State:        string(c.State),
		Status:       c.Status,
		Type:         c.Ddocker.Type,
		User:         dash(c.Ddocker.Owner),
		Util:         c.gpus(cardLoad),
		LocalVolumes: "0",
		labels:       c.Labels,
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

func (r *containerRow) addMounts(mounts []container.MountPoint, trunc bool) {
	var names []string
	local := 0
	for _, m := range mounts {
		name := firstOf(m.Name, m.Source)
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
	case c.Ddocker.Unreachable:
		return "unreachable"
	case c.Ddocker.Lost:
		return "lost"
	case c.State == container.StateRunning:
		return "True"
	}
	return "False"
}

// note says what is special about a container, or "-".
func (c *containerSummary) note(now time.Time) string {
	var words []string
	if to := c.Ddocker.MovesTo; to != "" {
		words = append(words, "moving to "+to)
	}
	if c.Ddocker.Waits > 0 {
		words = append(words, "waits, "+ordinal(c.Ddocker.Waits))
	}
	words = append(words, turns.ListTerms(c.Ddocker.Until, c.Ddocker.Spare, c.Ddocker.Standing, now)...)
	if is := c.Ddocker.Prospect; is != nil && len(is.Leaving) > 0 {
		words = append(words, turns.DescribeProspect(is, now))
	} else if is != nil && is.Beyond && (is.MadeWay == nil || is.MadeWay.Reason != protocol.ReasonShare) {
		words = append(words, turns.DescribeReason(protocol.ReasonShare))
	}
	words = append(words, noteBackup(&c.Ddocker, now)...)
	if c.Ddocker.Why != "" {
		words = append(words, "not started: "+c.Ddocker.Why)
	}
	code := 0
	if s := c.Ddocker.Standing; s == nil || s.Stop == nil || s.Stop.Stage == protocol.StopNoticed { // who makes way has not failed
		fmt.Sscanf(c.Status, "Exited (%d)", &code) // lists have it nowhere else
	}
	if stopped := code == 128+9 || code == 128+15; code != 0 && (!stopped || c.Ddocker.Failure != "") {
		words = append(words, fmt.Sprint("exit code ", code))
	}
	if c.Ddocker.Failure != "" {
		words = append(words, c.Ddocker.Failure)
	}
	return dash(strings.Join(words, ", "))
}

// joinPorts returns the value of the PORT column. The cluster also knows the ports of stopped
// containers; the engine's own list is the fallback.
func joinPorts(c containerSummary) string {
	if len(c.Ddocker.Ports) > 0 {
		return strings.Join(c.Ddocker.Ports, ", ")
	}
	var texts []string
	for _, p := range c.Ports {
		text := fmt.Sprintf("%d/%s", p.PrivatePort, p.Type)
		if p.IP != "" {
			text = fmt.Sprintf("%s:%d->%s", p.IP, p.PublicPort, text)
		}
		texts = append(texts, text)
	}
	slices.Sort(texts)
	return strings.Join(texts, ", ")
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
