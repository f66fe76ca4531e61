package local

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"ddocker/machine/gpu"
)

// HeaderBusyGPUs comes with a host's own list of containers. It has the load of the host's GPUs,
// as "UUID=PERCENT,…", without those whose load is unknown.
const HeaderBusyGPUs = "Ddocker-Gpus-Busy"

// WriteLoads writes the load of the GPUs into the headers of a list, unless there is no GPU.
func WriteLoads(h http.Header, state gpu.State) {
	var words []string
	for _, g := range state.GPUs {
		if g.Utilization != gpu.Unread {
			words = append(words, g.UUID+"="+strconv.Itoa(g.Utilization))
		}
	}
	if len(words) > 0 {
		h.Set(HeaderBusyGPUs, strings.Join(words, ","))
	}
}

// ReadLoads reads what WriteLoads wrote.
func ReadLoads(h http.Header) map[string]int {
	text := h.Get(HeaderBusyGPUs)
	if text == "" {
		return nil
	}
	busy := map[string]int{}
	for word := range strings.SplitSeq(text, ",") {
		uuid, number, _ := strings.Cut(word, "=")
		if percent, err := strconv.Atoi(number); err == nil {
			busy[uuid] = percent
		}
	}
	return busy
}

// gpus sends what this node knows about its GPUs.
func (l *Local) gpus(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(l.Cfg.Usage.GPUs())
}
