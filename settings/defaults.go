package settings

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"ddocker/protocol/bytesize"
)

// The least limits that engines accept.
const (
	LeastMemory   = 6 << 20
	leastMilliCPU = 10
)

// Defaults are the limits of containers that name none of their own. They reserve nothing. 0 is no limit.
type Defaults struct {
	MilliCPU       int64 `json:",omitempty"`
	Memory         int64 `json:",omitempty"` // bytes
	MilliCPUPerGPU int64 `json:",omitempty"`
	MemoryPerGPU   int64 `json:",omitempty"`
}

// For returns the limits of a container with so many GPUs.
func (d Defaults) For(gpus int) (milliCPU, memory int64) {
	n := int64(gpus)
	return max(d.MilliCPU, n*d.MilliCPUPerGPU), max(d.Memory, n*d.MemoryPerGPU)
}

func defaultFields(d *Defaults) []field {
	return []field{
		{"cpu", func(c cursor) { d.MilliCPU = c.coresOrNone() }},
		{"mem", func(c cursor) { d.Memory = c.memoryOrNone() }},
		{"cpu_per_gpu", func(c cursor) { d.MilliCPUPerGPU = c.coresOrNone() }},
		{"mem_per_gpu", func(c cursor) { d.MemoryPerGPU = c.memoryOrNone() }},
	}
}

// coresOrNone reads a number of cores, which may have a fraction, and returns thousandths.
func (c cursor) coresOrNone() int64 {
	if c.saysNone() || c.isOff() {
		return 0
	}
	digits, ok := c.number()
	n, err := strconv.ParseFloat(digits, 64)
	if ok && (err != nil || n*1000 < leastMilliCPU || n > maxCores) {
		c.fail(`must be from 0.01 to %d cores, or "none"`, maxCores)
		return 0
	}
	return int64(math.Round(n * 1000))
}

func (c cursor) memoryOrNone() int64 {
	if c.saysNone() || c.isOff() {
		return 0
	}
	memory := c.gib(1, bytesize.Size.OfMemory)
	if 0 < memory && memory < LeastMemory {
		c.fail(`must be at least 6 MiB, such as 16 or "512m", or "none"`)
	}
	return memory
}

// formatDefaults returns a row of info.json for each default.
func formatDefaults(d Defaults) (rows []string) {
	add := func(name string, amount int64, text string) {
		if amount > 0 {
			rows = append(rows, fmt.Sprintf("%q: %s", name, text))
		}
	}
	cores := func(milli int64) string { return strconv.FormatFloat(float64(milli)/1000, 'f', -1, 64) }

	add("cpu", d.MilliCPU, cores(d.MilliCPU))
	add("mem", d.Memory, formatGiB(d.Memory))
	add("cpu_per_gpu", d.MilliCPUPerGPU, cores(d.MilliCPUPerGPU))
	add("mem_per_gpu", d.MemoryPerGPU, formatGiB(d.MemoryPerGPU))
	return rows
}

// adviseOnDefaults returns a sentence for a field of "limits" that belongs in "defaults", or "" for any other name.
func adviseOnDefaults(name string) string {
	const sentence = `"limits" has no cores or memory: give containers a default with "ddocker config set %s"`
	switch word, _, _ := strings.Cut(strings.TrimPrefix(name, "max_"), "_"); {
	case slices.Contains([]string{"cpu", "cpus", "core", "cores"}, word):
		return fmt.Sprintf(sentence, "defaults/cpu 8")
	case slices.Contains([]string{"mem", "memory", "ram"}, word):
		return fmt.Sprintf(sentence, "defaults/mem 16g")
	}
	return ""
}
