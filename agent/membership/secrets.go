package membership

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"ddocker/consensus/ledger"
	"ddocker/internal/durable"
	"ddocker/trust/identity"
)

// fileSecrets has this node's secretState, in JSON.
const fileSecrets = "rotations.json"

// progress is how far a node has followed the rotations of one key.
type progress struct {
	Index uint64       `json:",omitempty"` // position of the latest rotation in the log
	Stage ledger.Stage `json:",omitempty"`
}

// before reports whether h is behind o.
func (h progress) before(o progress) bool {
	return h.Index < o.Index || h.Index == o.Index && h.Stage.Before(o.Stage)
}

// secretState is what a node has of the cluster's secrets, apart from certificates. It never goes
// back: a replica of the ledger that lags behind changes nothing.
type secretState struct {
	CA, Gossip progress
	// Salts has the salts of the gossip keys, that of the current key first. A key is an HMAC of
	// its salt under the key with which the cluster was founded. The salt "" stands for that first
	// key itself. So neither the first key alone, which a removed node has, nor the ledger alone
	// yields the others.
	Salts []string
}

// Secrets has this node's secretState, and keeps it across restarts.
type Secrets struct {
	path string
	root []byte // the key with which the cluster was founded

	mu  sync.Mutex // guards now
	now secretState
}

// LoadSecrets reads the secrets from the data directory dir.
func LoadSecrets(dir string) (*Secrets, error) {
	s := &Secrets{path: filepath.Join(dir, fileSecrets), now: secretState{Salts: []string{""}}}
	var err error
	if s.root, err = os.ReadFile(filepath.Join(dir, fileKey)); err != nil {
		return nil, fmt.Errorf("read the gossip key: %w", err)
	}
	text, err := os.ReadFile(s.path)
	if os.IsNotExist(err) {
		return s, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &s.now)
	}
	if err == nil && len(s.now.Salts) == 0 {
		err = errors.New("it names no key")
	}
	if err != nil {
		return nil, fmt.Errorf("read %s, which records the keys that the cluster uses: %w; move the file away and start the agent again, which then asks the other hosts", s.path, err)
	}
	return s, nil
}

// Get returns the current state.
func (s *Secrets) Get() secretState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

// set calls change with the current state and saves the result.
func (s *Secrets) set(change func(*secretState)) error {
	s.mu.Lock()
	now := s.now
	change(&now)
	s.now = now
	text, err := json.Marshal(now)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	return durable.Write(s.path, text)
}

// BuildKey returns a key that is the same on all nodes, and never changes: a new one would empty the build caches.
func (s *Secrets) BuildKey() []byte {
	mac := hmac.New(sha256.New, s.root)
	mac.Write([]byte("ddocker build key"))
	return mac.Sum(nil)
}

// Keys returns the gossip keys, the current one first.
func (s *Secrets) Keys() (list [][]byte) {
	for _, salt := range s.Get().Salts {
		if salt == "" {
			list = append(list, s.root)
			continue
		}
		mac := hmac.New(sha256.New, s.root)
		mac.Write([]byte("ddocker gossip key " + salt))
		list = append(list, mac.Sum(nil))
	}
	return list
}

// progressOf returns the progress of a node that has followed these rotations of one key. They are
// sorted, oldest first.
func progressOf(list []ledger.Rotation) (h progress) {
	if len(list) > 0 {
		last := list[len(list)-1]
		h = progress{last.Index, last.Stage}
	}
	return h
}

// saltsAfter returns the salts of a node that has followed these rotations of the gossip key.
func saltsAfter(list []ledger.Rotation) []string {
	before := ""
	for _, r := range list {
		switch r.Stage {
		case ledger.Install:
			return []string{before, r.Data}
		case ledger.Use:
			return []string{r.Data, before}
		}
		before = r.Data
	}
	return []string{before}
}

// succession is the data of a rotation of the CA's key. All fields are certificates in PEM.
type succession struct {
	Next   []byte // the new CA
	Link   []byte // the new CA, signed by the former one
	Former []byte
}

func parseSuccession(r ledger.Rotation) (s succession, err error) {
	if err = json.Unmarshal([]byte(r.Data), &s); err != nil {
		err = fmt.Errorf("read rotation %s of the CA's key: %w", r.ID, err)
	}
	return s, err
}

// trustAfter returns the authorities that a node trusts after it has followed these rotations of
// the CA's key. There must be at least one rotation.
func trustAfter(list []ledger.Rotation) (t identity.Trust, err error) {
	for _, r := range list {
		s, err := parseSuccession(r)
		if err != nil {
			return t, err
		}
		switch r.Stage {
		case ledger.Install:
			t.Roots = slices.Concat(s.Former, s.Next)
		case ledger.Use:
			t.Roots = slices.Concat(s.Next, s.Former)
			t.Links = slices.Concat(s.Link, t.Links)
		case ledger.Done:
			t.Roots = s.Next
			t.Links = slices.Concat(s.Link, s.Former, t.Links)
		}
	}
	return t, nil
}
