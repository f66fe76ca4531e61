package results

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/go-units"

	"ddocker/protocol"
)

// hardware is a setting that can differ without the user's doing: the scheduler chooses the GPUs, and a retry may get more memory.
// The seeds of a sweep are repeats on whatever they have got, so a mean goes by what was asked for.
type hardware struct {
	key Key
	// flags are those of submit with which a user asks for it.
	flags []string
	// describe returns "" for a run that has none of it.
	describe func(*protocol.Record) string
}

var allHardware = []hardware{
	{key: Key{Setup, "MODEL"}, flags: []string{"type", "gpus", "node"}, describe: describeGPUs},
	{key: Key{Setup, "MEMORY"}, flags: []string{"type", "memory"}, describe: describeMemory},
}

func isHardware(k Key) bool {
	return slices.ContainsFunc(allHardware, func(h hardware) bool { return h.key == k })
}

// addHardware fills in the hardware, and returns the keys in which the runs differ. A row's template is what it has asked for.
func (t *Table) addHardware(records []protocol.Record) (differences []Key) {
	for _, h := range allHardware {
		var had []string
		for i, r := range t.Rows {
			r.templates[h.key] = h.listAsked(&records[i])
			if r.lacksRecord {
				r.cells[h.key] = unknownCell
			} else if r.Member.HasRun {
				r.cells[h.key] = h.describe(&records[i])
				had = append(had, r.cells[h.key])
			}
		}

		if len(listDistinct(had)) > 1 {
			differences = append(differences, h.key)
		}
	}
	return differences
}

func (h hardware) listAsked(record *protocol.Record) (asked string) {
	for _, name := range h.flags {
		asked += fmt.Sprintf("%q", record.Flags[name])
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
