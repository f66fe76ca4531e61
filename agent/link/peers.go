package link

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"ddocker/internal/durable"
)

// PeersFile is the file in the data directory with the addresses of the other nodes.
const PeersFile = "peers.json"

// Peers remembers the addresses of the other nodes across restarts. If all nodes were off, an agent
// needs them to find the others again.
type Peers struct {
	path string

	mu   sync.Mutex // guards byID
	byID map[string]string
}

// LoadPeers reads the addresses from the data directory dir. They are only hints, so a file that is
// missing or damaged counts as empty.
func LoadPeers(dir string) *Peers {
	p := &Peers{path: filepath.Join(dir, PeersFile), byID: map[string]string{}}
	if text, err := os.ReadFile(p.path); err == nil {
		if json.Unmarshal(text, &p.byID) != nil || p.byID == nil {
			p.byID = map[string]string{}
		}
	}
	return p
}

func (p *Peers) address(id string) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	addr, ok := p.byID[id]
	return addr, ok
}

// Addresses returns the addresses of all nodes in p, sorted.
func (p *Peers) Addresses() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Values(p.byID))
}

// Update forgets the nodes for which gone returns true, adds the given addresses by node ID, and
// saves the result if it differs.
func (p *Peers) Update(addrs map[string]string, gone func(id string) bool) error {
	p.mu.Lock()
	before := len(p.byID)
	changed := false
	maps.DeleteFunc(p.byID, func(id, _ string) bool { return gone(id) })
	for id, addr := range addrs {
		changed = changed || p.byID[id] != addr
		p.byID[id] = addr
	}
	changed = changed || len(p.byID) != before
	text, err := json.Marshal(p.byID)
	p.mu.Unlock()
	if !changed || err != nil {
		return err
	}
	return durable.Write(p.path, text)
}

// ForgetNone returns false for every node. It is for calls of Learn that forget no node.
func ForgetNone(string) bool { return false }
