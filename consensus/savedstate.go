package consensus

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"ddocker/consensus/ledger"
)

// saveEvery is the greatest age of a node's saved ledger state while the ledger changes.
const saveEvery = time.Minute

// maxJournal is how many commands the journal takes before the whole state is written again. It
// bounds the time of a start.
const maxJournal = 8192

// savedState describes the last state that was saved. It is used by one goroutine at a time: that of
// Open, then feedLoop, and after its end Run.
type savedState struct {
	index  uint64
	at     time.Time // of the last attempt
	failed bool      // the last attempt failed
	// commands and bytes are what the journal still takes: nothing after a start or a failure,
	// because it may end with a part of a record.
	commands, bytes int
}

// journalHead is the first line of a record in the journal. A record is the length and the CRC-32
// of a packed message, 4 bytes each, and the message.
type journalHead struct {
	clusterView
	After uint64 `json:"after"` // index of the command before the record's first
}

// loadState restores the saved state. It is called by Open, before raft starts.
func (c *Consensus) loadState() {
	if err := c.restoreState(); err != nil {
		c.log.Warn("cannot read the saved cluster state, waiting for a server to send it", "error", err)
	}
	c.saved = savedState{index: c.Applied(), at: time.Now()}
}

func (c *Consensus) restoreState() error {
	state, journal, err := c.stores.fed.load()
	if err != nil || state == nil {
		return err
	}
	in := bufio.NewReader(bytes.NewReader(state))
	line, err := in.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("read the saved cluster state: %w", err)
	}
	var o clusterView
	if err := json.Unmarshal(line, &o); err != nil {
		return fmt.Errorf("read the saved cluster state: %w", err)
	}
	if err := c.fsm.Restore(io.NopCloser(in)); err != nil {
		return err
	}
	o, err = c.replay(journal, o)
	o.Leader = ""
	c.remote.remember(o)
	return err
}

// replay applies the records of the journal up to the first that is damaged, or that does not
// continue the ledger, as after a crash that left a new state with the old journal. It returns the
// view of the last record, or o.
func (c *Consensus) replay(journal []byte, o clusterView) (clusterView, error) {
	for len(journal) >= 8 {
		size, sum, rest := binary.BigEndian.Uint32(journal), binary.BigEndian.Uint32(journal[4:]), journal[8:]
		if uint64(size) > uint64(len(rest)) || crc32.ChecksumIEEE(rest[:size]) != sum {
			break
		}
		var head journalHead
		entries, err := unpack(rest[:size], &head)
		if err != nil || head.After != c.Applied() {
			break
		}
		if err := c.fsm.feed(entries); err != nil {
			return o, err
		}
		o, journal = head.clusterView, rest[size:]
	}
	return o, nil
}

// saveIfDue saves this replica's state if it is due: once a minute while the ledger changes, or
// after maxUnsaved commands unless the last attempt failed.
func (c *Consensus) saveIfDue() {
	index, old := c.Applied(), time.Since(c.saved.at) >= saveEvery
	if index > c.saved.index && old || index >= c.saved.index+maxUnsaved && !c.saved.failed {
		if !c.saveCommands(index) {
			c.saveState()
		}
	}
}

// saveCommands adds the unsaved commands up to index to the journal, and reports whether it could.
func (c *Consensus) saveCommands(index uint64) bool {
	for s := &c.saved; s.index < index; {
		entries, ok := c.fsm.since(s.index)
		message, err := pack(journalHead{c.clusterView(), s.index}, entries)
		s.commands, s.bytes = s.commands-len(entries), s.bytes-len(message)
		if !ok || err != nil || s.commands < 0 || s.bytes < 0 {
			return false
		}
		record := binary.BigEndian.AppendUint32(nil, uint32(len(message)))
		record = binary.BigEndian.AppendUint32(record, crc32.ChecksumIEEE(message))
		if c.stores.fed.add(append(record, message...)) != nil {
			return false
		}
		s.index, s.at = entries[len(entries)-1].Index, time.Now()
	}
	return true
}

// saveState saves this replica's state: the known servers in the first line, then a snapshot of the
// ledger.
func (c *Consensus) saveState() {
	var snapshot ledger.Snapshot
	var index uint64
	c.View(func(l *ledger.Ledger) { snapshot, index = l.Snapshot(), l.Index() })
	c.saved.at, c.saved.commands = time.Now(), 0
	var out bytes.Buffer
	err := json.NewEncoder(&out).Encode(c.clusterView())
	if err == nil {
		_, err = snapshot.WriteTo(&out)
	}
	if err == nil {
		err = c.stores.fed.save(out.Bytes())
	}
	failed := c.saved.failed
	if c.saved.failed = err != nil; !c.saved.failed {
		c.saved.index, c.saved.commands, c.saved.bytes = index, maxJournal, max(out.Len(), maxFeedBytes)
	} else if !failed {
		c.log.Warn("cannot save the cluster state for the next start", "error", err)
	}
}
