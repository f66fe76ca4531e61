package code

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ddocker/cli/platform"
	"ddocker/protocol"
)

// memoryLife is how long a directory is remembered after its last whole layer.
const memoryLife = 30 * 24 * time.Hour

// Memory is a directory that has the description of each tree's last whole layer. It is only a cache: without it, a tree is
// sent whole. The empty Memory keeps nothing.
type Memory string

// fileOf depends on the level, because another release may pack the same file in another way.
func (m Memory) fileOf(t *Tree) string {
	return filepath.Join(string(m), fmt.Sprintf("%d-%x", protocol.Level, sha256.Sum256([]byte(t.Root))))
}

// Recall returns the last whole layer of a tree, or nil.
func (m Memory) Recall(t *Tree) (whole *Whole) {
	if m == "" {
		return nil
	}
	stored, err := os.ReadFile(m.fileOf(t))
	if err != nil || len(stored) < sha256.Size || sha256.Sum256(stored[sha256.Size:]) != [sha256.Size]byte(stored) {
		return nil
	}
	if gob.NewDecoder(bytes.NewReader(stored[sha256.Size:])).Decode(&whole) != nil {
		return nil
	}
	return whole
}

// Remember notes that the cluster has this layer of a tree, if it is a large whole one, and forgets old trees.
func (m Memory) Remember(t *Tree, l *Layer) error {
	if m == "" || l.Whole != "" || l.Size() < minWhole {
		return nil
	}
	var encoded bytes.Buffer
	whole := Whole{Digest: l.Digest, Size: l.Size(), HasRealTimes: l.hasRealTimes, Entries: l.entries}
	if err := errors.Join(gob.NewEncoder(&encoded).Encode(whole), platform.MakePrivateDir(string(m))); err != nil {
		return err
	}

	others, err := os.ReadDir(string(m))
	for _, other := range others {
		if info, failed := other.Info(); failed == nil && time.Since(info.ModTime()) > memoryLife {
			err = errors.Join(err, os.Remove(filepath.Join(string(m), other.Name())))
		}
	}

	// The checksum shows a file that a crash has cut short, or that two submits have written at once.
	sum := sha256.Sum256(encoded.Bytes())
	return errors.Join(err, os.WriteFile(m.fileOf(t), append(sum[:], encoded.Bytes()...), 0o600))
}
