package container

import (
	"strconv"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"

	"ddocker/cli/table"
)

// statsRow is the usage of one container, as templates and --format json see it. The fields are
// docker's, the cluster's, and the same as numbers.
type statsRow struct {
	BlockIO   string
	CPUPerc   string
	Container string
	GPU       string
	GPUMem    string
	GPUUtil   string
	Host      string
	ID        string
	MemPerc   string
	MemUsage  string
	Name      string
	NetIO     string
	PIDs      string

	FullID string
	// IsMeasured is false if the container's host does not answer. The numbers are zero then.
	IsMeasured                        bool
	CPUPercent, MemoryPercent         float64
	MemoryBytes, MemoryLimitBytes     int64
	NetReceivedBytes, NetSentBytes    int64
	BlockReadBytes, BlockWrittenBytes int64
	Processes                         uint64
	GPUMemoryBytes                    *int64    `json:",omitempty"`
	GPUs                              []gpuLoad `json:",omitempty"`
}

// gpuLoad is one GPU of a container.
type gpuLoad struct {
	Index, UUID        string
	UtilizationPercent *int `json:",omitempty"`
}

func statsTable() table.Layout {
	return table.Layout{
		Columns: "{{.ID}}\t{{.Name}}\t{{.CPUPerc}}\t{{.MemUsage}}\t{{.MemPerc}}\t{{.NetIO}}\t{{.BlockIO}}\t{{.PIDs}}" +
			"\t{{.Host}}\t{{.GPU}}\t{{.GPUUtil}}\t{{.GPUMem}}",
		Titles: table.Titles{
			"BlockIO": "BLOCK I/O", "CPUPerc": "CPU %", "Container": "CONTAINER", "GPU": "GPU", "GPUMem": "GPU MEM",
			"GPUUtil": "GPU UTIL", "Host": "HOST", "ID": "CONTAINER ID", "MemPerc": "MEM %", "MemUsage": "MEM USAGE / LIMIT",
			"Name": "NAME", "NetIO": "NET I/O", "PIDs": "PIDS",
		},
		Screen: []table.Column{
			{Title: "CONTAINER ID", Cell: "{{.ID}}", Drop: 8}, {Title: "NAME", Cell: "{{.Name}}"}, {Title: "CPU %", Cell: "{{.CPUPerc}}"},
			{Title: "MEM USAGE / LIMIT", Cell: "{{.MemUsage}}"}, {Title: "MEM %", Cell: "{{.MemPerc}}", Drop: 7},
			{Title: "NET I/O", Cell: "{{.NetIO}}", Drop: 4}, {Title: "BLOCK I/O", Cell: "{{.BlockIO}}", Drop: 5}, {Title: "PIDS", Cell: "{{.PIDs}}", Drop: 6},
			{Title: "HOST", Cell: "{{.Host}}", Drop: 1}, {Title: "GPU", Cell: "{{.GPU}}", Optional: true, Drop: 3},
			{Title: "GPU UTIL", Cell: "{{.GPUUtil}}", Optional: true, Cut: 15}, {Title: "GPU MEM", Cell: "{{.GPUMem}}", Optional: true, Drop: 2},
		},
	}
}

// fill writes a sample into the row, with docker's own formulas. before is the previous sample's
// CPU usage, or zero if there was none.
func (r *statsRow) fill(before container.CPUStats, s *container.StatsResponse) {
	used, limit := memoryUsed(&s.MemoryStats), float64(s.MemoryStats.Limit)
	share := 0.0
	if limit > 0 {
		share = used / limit * 100
	}
	var in, out float64
	for _, n := range s.Networks {
		in, out = in+float64(n.RxBytes), out+float64(n.TxBytes)
	}
	var read, written float64
	for _, e := range s.BlkioStats.IoServiceBytesRecursive {
		switch {
		case e.Op == "":
		case e.Op[0] == 'r' || e.Op[0] == 'R':
			read += float64(e.Value)
		case e.Op[0] == 'w' || e.Op[0] == 'W':
			written += float64(e.Value)
		}
	}
	r.IsMeasured, r.CPUPercent, r.MemoryPercent, r.Processes = true, cpuPercent(before, s), share, s.PidsStats.Current
	r.MemoryBytes, r.MemoryLimitBytes = int64(used), int64(limit)
	r.NetReceivedBytes, r.NetSentBytes = int64(in), int64(out)
	r.BlockReadBytes, r.BlockWrittenBytes = int64(read), int64(written)
	r.CPUPerc, r.MemPerc = percent(r.CPUPercent), percent(share)
	r.MemUsage = units.BytesSize(used) + " / " + units.BytesSize(limit)
	r.NetIO, r.BlockIO = sizes(in, out), sizes(read, written)
	r.PIDs = strconv.FormatUint(s.PidsStats.Current, 10)
}

func sizes(a, b float64) string {
	return units.HumanSizeWithPrecision(a, 3) + " / " + units.HumanSizeWithPrecision(b, 3)
}

func percent(x float64) string { return strconv.FormatFloat(x, 'f', 2, 64) + "%" }

// cpuPercent returns the CPU usage since the previous sample, in percent of one core. Without a
// previous sample of ours, it uses the one that some engines send along.
func cpuPercent(before container.CPUStats, s *container.StatsResponse) float64 {
	if before.SystemUsage == 0 {
		before = s.PreCPUStats
	}
	if before.SystemUsage == 0 {
		return 0 // the first sample of a new container
	}
	now := &s.CPUStats
	used := float64(now.CPUUsage.TotalUsage) - float64(before.CPUUsage.TotalUsage)
	passed := float64(now.SystemUsage) - float64(before.SystemUsage)
	cores := float64(now.OnlineCPUs)
	if cores == 0 {
		cores = float64(len(now.CPUUsage.PercpuUsage))
	}
	if used <= 0 || passed <= 0 {
		return 0
	}
	return used / passed * cores * 100
}

// memoryUsed returns the container's memory without the page cache that the kernel can drop at any
// time. Its name differs between versions 1 and 2 of cgroups.
func memoryUsed(m *container.MemoryStats) float64 {
	for _, name := range []string{"total_inactive_file", "inactive_file"} {
		if idle, ok := m.Stats[name]; ok && idle < m.Usage {
			return float64(m.Usage - idle)
		}
	}
	return float64(m.Usage)
}
