package local

import (
	"bytes"
	"slices"
	"sync"
	"time"
	"unicode/utf8"
)

const (
	// logDelay is how long the engine's log may take to show a line that has ended. A preview must not pass that line.
	logDelay = 500 * time.Millisecond
	// maxSeen bounds the output that is kept for a client who reads slowly.
	maxSeen = 8 * entrySize
	// minOverlap is how many bytes must agree where the attach has begun inside an entry. Fewer may by chance.
	minOverlap = 32
)

// growingLine previews the line of one stream that the engine's log holds back, from an attach. The log decides what the
// client gets: a preview only brings bytes forward. The exception is a line that began before the attach. Its preview
// begins at a carriage return, and what that overwrites is left out.
type growingLine struct {
	mu     sync.Mutex
	ahead  []byte    // was previewed, and is not in the log yet
	seen   []byte    // of the attach, and not sent yet
	joined bool      // seen begins where the client's text ends
	owed   int       // bytes that the log has had before the attach, while joined
	sought []byte    // the last entry, if its line goes on and the attach may still bring it
	moved  time.Time // when the attach last had the end of a line, or the log an entry that the attach had not announced
	cut    bool      // the last entry ended inside a character
}

// see takes output of the attach.
func (g *growingLine) see(output []byte) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	skipped := min(g.owed, len(output))
	g.seen, g.owed = append(g.seen, output[skipped:]...), g.owed-skipped
	if len(g.seen) > maxSeen {
		g.seen, g.joined = slices.Clone(g.seen[len(g.seen)-maxSeen/2:]), false
	}
	if bytes.IndexByte(output, '\n') >= 0 {
		g.moved = time.Now()
	}
	return nil
}

// preview returns the whole characters by which the line has grown.
func (g *growingLine) preview() []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.moved) < logDelay || len(g.ahead) > maxSeen {
		return nil
	}
	g.skipSeen(g.sought)
	g.sought = nil
	if end := bytes.LastIndexByte(g.seen, '\n'); end >= 0 {
		g.seen, g.joined = g.seen[end+1:], true
	}
	if !g.joined {
		start := bytes.IndexByte(g.seen, '\r')
		if start < 0 || start == len(g.seen)-1 { // a terminal ends each line with one
			return nil
		}
		g.seen, g.joined = g.seen[start:], true
	}
	end := max(0, len(g.seen)-utf8.UTFMax)
	for end < len(g.seen) && utf8.FullRune(g.seen[end:]) {
		end++
	}
	text := g.seen[:end:end]
	g.ahead, g.seen = append(g.ahead, text...), g.seen[end:]
	return text
}

// settle takes the text of the log's next entry, and returns what the client lacks of it.
func (g *growingLine) settle(text []byte) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	ends := bytes.HasSuffix(text, []byte("\n"))
	text = g.repairCharacters(text, !ends && len(text) >= entrySize)
	if start := findOverlap(text, g.ahead); len(g.ahead) > 0 && (start == 0 || start > 0 && g.ahead[0] == '\r') {
		sent := min(len(text)-start, len(g.ahead))
		text, g.ahead = text[start+sent:], g.ahead[sent:]
	} else if len(g.ahead) > 0 { // rather twice than not at all
		text, g.ahead = slices.Concat([]byte("\r"), text), nil
	}
	if g.sought = nil; !ends && !g.skipSeen(text) {
		g.sought = bytes.Clone(text)
	}
	if ends || g.sought != nil {
		g.moved, g.joined, g.owed = time.Now(), false, 0
	}
	return text
}

// skipSeen drops what the attach has brought up to the end of text. It reports false if it cannot tell where that is.
func (g *growingLine) skipSeen(text []byte) bool {
	if len(text) == 0 {
		return true
	}
	if g.joined && bytes.HasPrefix(text, g.seen) {
		g.seen, g.owed = nil, g.owed+len(text)-len(g.seen)
		return true
	}
	end := len(text) - findOverlap(text, g.seen)
	if at := bytes.Index(g.seen, text); at >= 0 {
		end = at + len(text)
	} else if end < minOverlap || end > min(len(text), len(g.seen)) {
		return false
	}
	g.seen, g.joined = g.seen[end:], true
	return true
}

// repairCharacters moves a character that was cut between two entries into the second. The log has lost its bytes. If the
// attach lacks them too, a progress bar does without the character, and other text gets one mark.
func (g *growingLine) repairCharacters(text []byte, isFull bool) []byte {
	wasCut := g.cut
	if g.cut = isFull && bytes.HasSuffix(text, []byte(lostByte)); g.cut {
		text = bytes.TrimRight(text, lostByte)
	}
	if !wasCut {
		return text
	}
	text = bytes.TrimLeft(text, lostByte)
	known := slices.Concat(g.ahead, g.seen)
	if _, size := utf8.DecodeRune(known); size > 1 && findOverlap(text, known[size:]) == 0 {
		return slices.Concat(known[:size], text)
	}
	if bytes.IndexByte(bytes.TrimRight(text, "\r\n"), '\r') >= 0 {
		return text
	}
	return slices.Concat([]byte(lostByte), text)
}

// findOverlap returns the first position in text from which it agrees with other until one of them ends, or -1.
func findOverlap(text, other []byte) int {
	for start := range text {
		if n := min(len(text)-start, len(other)); bytes.Equal(text[start:start+n], other[:n]) {
			return start
		}
	}
	return -1
}
