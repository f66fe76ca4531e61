package top

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/cli/queuetext"
	"ddocker/protocol"
)

// table is one of the lists between which the user switches.
type table struct {
	name   string
	titles []string
	rows   func(p *Picture, levels []rune) [][]cell
}

// cell is sorted by rank, then by text. Amounts have negative ranks, so the largest comes first.
type cell struct {
	text string
	rank float64
	job  string // the job that its row opens
}

func tables(w queuetext.Words) [4]table {
	titles := func(text string) []string { return strings.Split(text, ",") }
	starts, disk := "STARTS", "FREE DISK,"
	if w == queuetext.Piped {
		starts, disk = "ROOM", ""
	}

	return [...]table{
		{"GPUs", titles("HOST,GPU,MODEL,STATE,USER,CONTAINER,UTIL,MEMORY,LAST HOUR,TEMP,POWER,UNTIL,NOTE"), gpuRows},
		{"Queue", titles("#,NAME,USER,WANTS,WAITED," + starts + ",WHY IT WAITS"), queueRows},
		{"Containers", titles("NAME,USER,HOST,STATE,TYPE,IMAGE,PORTS,STATUS"), containerRows},
		{"Hosts", titles("HOST,STATE,ROLE,FREE GPUS,FREE CORES,FREE MEMORY," + disk + "VERSION,NOTE"), hostRows},
	}
}

func gpuRows(p *Picture, levels []rune) (rows [][]cell) {
	for _, h := range p.Hosts {
		for _, g := range h.GPUs {
			memory := word("")
			if g.Used != nil && g.Memory > 0 {
				memory = p.gigabytes(*g.Used, g.Memory)
			}
			g.Owner = cmp.Or(findAccount(&h, g.Container), g.Owner)
			standing := findStanding(&h, g.Container)
			if standing != nil && standing.Kept > 0 && !g.Until.IsZero() { // its time counts again
				g.Until = standing.OverAt
			}
			if len(g.Shares) > 0 {
				g.Container = count(len(g.Shares), "share") + ", " + protocol.FormatGiB(g.FreeForShares) + " GiB free"
			}
			rows = append(rows, []cell{
				word(h.Name), word(g.Index), word(shortModel(&g)), word(p.stateOn(&g, &h)), word(g.Owner), word(g.Container),
				reading(g.Utilization, 1, "%"), memory, lastHour(g.Hour, levels), reading(g.Temperature, 1, "C"), reading(g.Power, 1000, "W"),
				p.clock(g.Until), word(joinNotes(p.words.Note(standing, p.Time), cmp.Or(g.Reason, h.Note))),
			})
			for _, s := range g.Shares {
				none, note := cell{rank: nothing}, p.words.Note(findStanding(&h, s.Name), p.Time)
				rows = append(rows, []cell{word(h.Name), word(g.Index), none, word("share"), word(cmp.Or(s.Account, s.Owner)), word(s.String()), none, none, none, none, none, none, word(note)})
			}
		}
	}
	return rows
}

func queueRows(p *Picture, _ []rune) (rows [][]cell) {
	for i, w := range p.Queue {
		waited, name, why := p.Time.Sub(w.Since), word(w.Name), p.words.ExplainWait(&w, p.Time)
		if j, known := p.jobs[w.Job]; known {
			if j.Note == w.Why {
				j.Note = ""
			}
			name, why = jobCell(w.Job, w.Count), p.describeProgress(&j)+"; "+why
		} else if w.Count > 1 {
			name = word(count(w.Count, "container"))
		}
		rows = append(rows, []cell{
			word(fmt.Sprint(cmp.Or(w.Place, i+1))), name, word(cmp.Or(w.Account, w.User)), word(p.words.Resources(w.Wants)),
			{text: units.HumanDuration(waited), rank: -waited.Seconds()}, p.fitsAt(w.FitsAt), word(why),
		})
	}
	return rows
}

func containerRows(p *Picture, _ []rune) (rows [][]cell) {
	notes := p.noteJobs()
	for _, name := range slices.Sorted(maps.Keys(p.jobs)) {
		rows = append(rows, p.jobRow(new(p.jobs[name]), notes[name]))
	}
	for _, h := range p.Hosts {
		for _, c := range h.Containers {
			if c.Job == "" {
				rows = append(rows, p.containerRow(c, h.Name))
			}
		}
	}
	for _, c := range p.Lost {
		rows = append(rows, p.containerRow(c, c.Host))
	}
	return rows
}

func (p *Picture) containerRow(c protocol.NowContainer, host string) []cell {
	switch {
	case c.State == "waiting":
		c.State, c.Status = "queued", ""
	case c.State == "starting" && !c.Moving: // its status only repeats that
		c.Status = ""
	}
	notes := append([]string{p.words.Note(c.Standing, p.Time), cmp.Or(c.Why, c.Status)}, protocol.ListNotes(c.Conditions)...)
	return []cell{
		word(c.Name), word(cmp.Or(c.Account, c.Owner)), word(host), word(c.State), word(p.words.Type(c.Type)), word(c.Image),
		word(strings.Join(c.Ports, ", ")), word(joinNotes(notes...)),
	}
}

func hostRows(p *Picture, _ []rune) (rows [][]cell) {
	for _, h := range p.Hosts {
		free := 0.0
		for _, g := range h.GPUs {
			if p.stateOn(&g, &h) == protocol.GPUFree {
				free++
			}
		}
		if h.State == "alive" && h.Disk.Full != "" {
			h.State = "disk full"
		}
		row := []cell{
			word(h.Name), word(h.State), word(h.Role), {text: fmt.Sprintf("%g/%d", free, len(h.GPUs)), rank: -free},
			{text: fmt.Sprintf("%g/%d", float64(h.FreeMilliCPU)/1000, h.Cores), rank: -float64(h.FreeMilliCPU)}, p.gigabytes(h.FreeMemory, h.Memory),
		}
		if p.words == queuetext.Plain {
			row = append(row, cell{text: h.Disk.FormatSpace(), rank: -float64(h.Disk.Free)})
		}
		rows = append(rows, append(row, word(h.Version), word(joinNotes(h.Reason, h.Note))))
	}
	return rows
}

// nothing is the rank of an empty cell, which comes last in both directions.
const nothing = 1e18

func word(text string) cell {
	if text == "" {
		return cell{text: "-", rank: nothing}
	}
	return cell{text: text}
}

func reading(n *int, per float64, unit string) cell {
	if n == nil {
		return word("")
	}
	return cell{text: fmt.Sprintf("%.0f%s", float64(*n)/per, unit), rank: -float64(*n)}
}

func (p *Picture) gigabytes(part, all int64) cell {
	unit := " GiB"
	if p.words == queuetext.Piped {
		unit = "G"
	}
	return cell{text: fmt.Sprintf("%.1f/%.0f%s", float64(part)/units.GiB, float64(all)/units.GiB, unit), rank: -float64(part)}
}

// lastHour draws a character for each five minutes. The lowest level is for no work at all.
func lastHour(minutes []byte, levels []rune) (line cell) {
	for five := range slices.Chunk(minutes, 5) {
		sum, full := 0, 0
		for _, percent := range five {
			if percent <= 100 {
				sum, full = sum+int(percent), full+100
			}
		}
		level := ' '
		if full > 0 {
			level = levels[(sum*(len(levels)-1)+full-1)/full]
		}
		line = cell{text: line.text + string(level), rank: line.rank - float64(sum)}
	}
	if strings.TrimSpace(line.text) == "" {
		return word("")
	}
	return line
}

// clock writes a time with the date only if it is not today's.
func (p *Picture) clock(at time.Time) cell {
	if at.IsZero() {
		return word("")
	}
	return cell{text: strings.TrimPrefix(at.Local().Format("2 Jan 15:04"), p.Time.Local().Format("2 Jan ")), rank: float64(at.Unix())}
}

func (p *Picture) fitsAt(at *time.Time) cell {
	if at == nil {
		return word("")
	}
	c := p.clock(*at)
	if at.After(p.Time) {
		c.text = "~" + c.text
	} else {
		c.text = "now"
	}
	return c
}

// findAccount returns the account of the host's container with that name, or "".
func findAccount(h *protocol.NowHost, name string) string {
	if at := slices.IndexFunc(h.Containers, func(c protocol.NowContainer) bool { return c.Name == name }); at >= 0 {
		return h.Containers[at].Account
	}
	return ""
}
