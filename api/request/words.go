package request

import (
	"encoding/json"
	"fmt"
	"strings"

	"ddocker/protocol"
	"ddocker/sched"
)

// TypeWords describes what a container holds, as in the column TYPE: "12 cpus,64g mem,1 TITAN Xp".
func TypeWords(g *sched.Grant, requests []sched.GPURequest) string {
	var words []string
	if n := g.Cores.Count(); n > 0 {
		words = append(words, cpuWords(float64(n)))
	} else if g.MilliCPU > 0 {
		words = append(words, cpuWords(float64(g.MilliCPU)/sched.Core))
	}
	if g.Memory > 0 {
		words = append(words, short(g.Memory)+" mem")
	}
	words = append(words, gpuWords(len(g.GPUs), requests)...)
	if len(words) == 0 {
		return "-"
	}
	return strings.Join(words, ",")
}

func cpuWords(n float64) string {
	if n == 1 {
		return "1 cpu"
	}
	return fmt.Sprintf("%g cpus", n)
}

// gpuWords describes n granted GPUs by what was asked for, equal ones together.
func gpuWords(n int, requests []sched.GPURequest) (words []string) {
	var kinds []sched.GPURequest
	count := map[sched.GPURequest]int{}
	for i := range n {
		var kind sched.GPURequest
		if i < len(requests) {
			kind = sched.GPURequest{Model: requests[i].Model, Profile: requests[i].Profile, Memory: requests[i].Memory, Share: requests[i].Share}
		}
		if count[kind]++; count[kind] == 1 {
			kinds = append(kinds, kind)
		}
	}
	for _, kind := range kinds {
		words = append(words, fmt.Sprintf("%d %s", count[kind], kindWords(kind, count[kind])))
	}
	return words
}

// kindWords describes n GPUs that fit a request, in the words of --gpus.
func kindWords(w sched.GPURequest, n int) string {
	words := "gpus"
	switch {
	case w.Profile != "" && w.Model != "":
		words = w.Model + " MIG " + w.Profile
	case w.Profile != "":
		words = "MIG " + w.Profile
	case w.Model != "":
		words = w.Model
	case n == 1:
		words = "gpu"
	}
	if w.Memory > 0 {
		words += " mem>=" + short(w.Memory)
	}
	if w.Share > 0 {
		words += " share=" + protocol.FormatShare(w.Share)
	}
	return words
}

// SpellShare returns what advice adds to a value of --gpus so that a share stays a share, such as ",share=8g", or "".
func SpellShare(r *sched.Request) string {
	if r.Share() == 0 {
		return ""
	}
	return ",share=" + protocol.FormatShare(r.Share())
}

// short writes a size in the format of docker's -m, such as "64g".
func short(n int64) string {
	number, unit, _ := strings.Cut(sched.Bytes(n), " ")
	return number + strings.ToLower(unit[:1])
}

// PortWords writes the granted ports as docker does: "0.0.0.0:25000->25000/tcp".
func PortWords(g *sched.Grant) []string {
	words := []string{}
	for _, b := range g.Ports {
		ip := b.IP
		if ip == "" {
			ip = "0.0.0.0"
		}
		words = append(words, fmt.Sprintf("%s:%d->%d/%s", ip, b.Host, b.Container, b.Proto))
	}
	return words
}

// ListedPorts writes the published ports of a row in an engine's own list, in the same way.
func ListedPorts(field json.RawMessage) []string {
	var ports []struct {
		IP                      string
		PrivatePort, PublicPort uint16
		Type                    string
	}
	json.Unmarshal(field, &ports)
	words := []string{}
	for _, p := range ports {
		if p.PublicPort != 0 {
			words = append(words, fmt.Sprintf("%s:%d->%d/%s", p.IP, p.PublicPort, p.PrivatePort, p.Type))
		}
	}
	return words
}
