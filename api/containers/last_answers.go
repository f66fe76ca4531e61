package containers

import (
	"sync"

	"ddocker/consensus/ledger"
)

// A proxy such as Traefik lists and inspects all containers whenever one of them starts or ends, and drops each backend that
// it does not find running. The ledger lacks labels and addresses that it needs. So while only a host's agent is away, the
// asked node repeats what that host's engine has last told it.

// generationBytes bounds each of the two generations of a lastAnswers.
const generationBytes = 16 << 20

// lastAnswers has an engine's last answer about each running container. The zero value has none.
type lastAnswers struct {
	mu           sync.Mutex
	newer, older map[string]lastAnswer // by container; older is dropped when newer is full
	bytes        int                   // of newer
}

type lastAnswer struct {
	text []byte
	run  uint64
}

// runOf returns the run of a placement, which may be nil.
func runOf(p *ledger.Placement) uint64 {
	if p == nil {
		return 0
	}
	return p.Run
}

// note keeps an answer about a running container. The caller must not change the text afterwards.
func (m *lastAnswers) note(id string, p *ledger.Placement, text []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.newer == nil || m.bytes > generationBytes {
		m.older, m.newer, m.bytes = m.newer, map[string]lastAnswer{}, 0
	}
	m.bytes += len(text) - len(m.newer[id].text)
	m.newer[id] = lastAnswer{text, runOf(p)}
	delete(m.older, id)
}

func (m *lastAnswers) forget(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bytes -= len(m.newer[id].text)
	delete(m.newer, id)
	delete(m.older, id)
}

// recall returns the last answer about a container, or nil if it may have ended since. What was told before a host has failed
// is forgotten, because its machine may answer again after a reboot.
func (m *lastAnswers) recall(id string, p *ledger.Placement, mayServe bool) []byte {
	if !mayServe {
		m.forget(id)
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	last, ok := m.newer[id]
	if !ok {
		last = m.older[id]
	}
	if last.run != runOf(p) {
		return nil
	}
	return last.text
}
