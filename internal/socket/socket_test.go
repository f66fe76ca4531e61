package socket

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

// pair returns both ends of a connection through the kernel.
func pair(t *testing.T, network string) (near, far net.Conn) {
	t.Helper()
	ln, err := net.Listen(network, map[string]string{"tcp": "127.0.0.1:0", "unix": filepath.Join(t.TempDir(), "s")}[network])
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if far, err = net.Dial(network, ln.Addr().String()); err == nil {
		near, err = ln.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

func TestFailsAsPackageNetDoes(t *testing.T) {
	addresses := regexp.MustCompile(`\S*->\S*`)
	read := func(c net.Conn) (int, error) { return c.Read(make([]byte, 9)) }
	flood := func(c net.Conn) (int, error) { n, err := c.Write(make([]byte, 64<<20)); return min(n, 1), err }
	for name, play := range map[string]func(near, far net.Conn) (int, error){
		"end":        func(near, far net.Conn) (int, error) { far.Close(); return read(near) },
		"closed":     func(near, _ net.Conn) (int, error) { go near.Close(); return read(near) },
		"late read":  func(near, _ net.Conn) (int, error) { go near.SetDeadline(time.Now()); return read(near) },
		"no room":    func(near, _ net.Conn) (int, error) { return near.Read(nil) },
		"no bytes":   func(near, _ net.Conn) (int, error) { return near.Write(nil) },
		"half ended": func(near, _ net.Conn) (int, error) { near.(stream).CloseWrite(); return flood(near) },
		"late write": func(near, far net.Conn) (int, error) {
			go func() { read(far); near.SetDeadline(time.Now()) }()
			return flood(near)
		},
		"reset": func(near, far net.Conn) (int, error) {
			near.Write(make([]byte, 99))
			read(far)
			far.Close()
			return read(near)
		},
	} {
		for _, network := range []string{"tcp", "unix"} {
			near, far := pair(t, network)
			got, want := fmt.Sprint(play(Direct(near), far)), fmt.Sprint(play(pair(t, network)))
			if addresses.ReplaceAllString(got, "") != addresses.ReplaceAllString(want, "") {
				t.Errorf("%s, %s: %s, want %s", name, network, got, want)
			}
		}
	}
}

func TestAStreamArrivesWhole(t *testing.T) {
	sent := make([]byte, 16<<20)
	rand.NewChaCha8([32]byte{}).Read(sent)
	for _, network := range []string{"tcp", "unix"} {
		near, far := pair(t, network)
		go func() {
			io.CopyBuffer(Direct(far), io.LimitReader(bytes.NewReader(sent), 4<<20), make([]byte, 999))
			Direct(far).Write(sent[4<<20:])
			far.Close()
		}()
		if got, err := io.ReadAll(Gather(near)); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("%s: %d of %d bytes: %v", network, len(got), len(sent), err)
		}
	}
}

// flooded returns a connection on which a long stream has come so far.
func flooded(t *testing.T) (near *gatherer, far net.Conn) {
	c, far := pair(t, "unix")
	near = Gather(c).(*gatherer)
	near.Write([]byte("?"))
	for near.quick < floodReads {
		far.Write([]byte("x"))
		near.Read(make([]byte, 1))
	}
	return near, far
}

func TestGatheringEnds(t *testing.T) {
	near, far := flooded(t)
	p := make([]byte, 99)
	for _, piece := range []string{"the last bytes before a pause", "and after it"} {
		io.WriteString(far, piece)
		if n, err := near.Read(p); string(p[:n]) != piece || err != nil {
			t.Errorf("read %q, %v", p[:n], err)
		}
	}
	near.Write([]byte("?"))
	far.Write([]byte("!"))
	if near.Read(p); near.quick != 0 {
		t.Error("an answer is held back")
	}
}

// The kernel reports a reset only once.
func TestGatheringKeepsAReset(t *testing.T) {
	near, far := flooded(t)
	io.WriteString(far, "half")
	far.Close()
	if got, err := io.ReadAll(near); string(got) != "half" || err == nil {
		t.Errorf("read %q, %v", got, err)
	}
}

// A net.Conn may be read by several goroutines. The race detector is the judge of the rest.
func TestTwoReadersShareAGatheredStream(t *testing.T) {
	const size = 1 << 20
	near, far := flooded(t)
	far.Read(make([]byte, 1))
	got := make(chan int64)
	for range 2 {
		go func() { n, _ := io.Copy(io.Discard, near); got <- n }()
	}
	far.Write(make([]byte, size))
	far.Close()
	if n := <-got + <-got; n != size {
		t.Errorf("%d bytes of %d", n, size)
	}
}
