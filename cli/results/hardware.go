package results

import (
	"slices"
	"strings"

	"github.com/docker/go-units"

	"ddocker/protocol"
)

// hardware is a setting that can differ without the user's doing: the scheduler chooses the GPUs, and a retry may get more memory.
type hardware struct {
	title string
	// flags are those of submit with which a user chooses it.
	flags []string
	// describe returns "" for a run that has none of it.
	describe func(*protocol.Record) string
}

var allHardware = []hardware{
	{title: "MODEL", flags: []string{"gpus", "node"}, describe: describeGPUs},
	{title: "MEMORY", flags: []string{"memory"}, describe: describeMemory},
}

// addHardware fills in the hardware, and returns the keys in which the runs differ. A difference that no flag has asked for
// is noted in t.byChance, because the seeds of a sweep are repeats on whichever GPUs they have got.
func (t *Table) addHardware(records []protocol.Record) (differences []Key) {
	for _, h := range allHardware {
		k := Key{Setup, h.title}
		var asked []string
		for i, r := range t.Rows {
			if r.Member.HasRun && !r.lacksRecord {
				r.cells[k], asked = h.describe(&records[i]), append(asked, h.listAsked(&records[i]))
			}
		}

		if len(listDistinct(listRaw(t.Rows, k))) < 2 {
			continue
		}
		differences = append(differences, k)
		if len(slices.Compact(asked)) == 1 {
			t.byChance = append(t.byChance, k)
		}
	}
	return differences
}

func (t *Table) isByChance(k Key) bool { return slices.Contains(t.byChance, k) }

func (h hardware) listAsked(record *protocol.Record) (asked string) {
	for _, name := range h.flags {
		asked += " " + record.Flags[name]
	}
	return asked
}

func describeGPUs(record *protocol.Record) string {
	models := strings.Join(listDistinct(record.GPUs), "+")
	if share := record.Resources.GPUShareBytes; share > 0 && models != "" {
		return units.BytesSize(float64(share)) + " of " + models
	}
	return models
}

func describeMemory(record *protocol.Record) string {
	if limit := record.Resources.MemoryBytes; limit > 0 {
		return units.BytesSize(float64(limit))
	}
	return "any"
}
