package engine

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/creack/pty"
)

func TestAKeyInAnyTerminalIsSeen(t *testing.T) {
	keyboard, terminal, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer keyboard.Close()
	defer terminal.Close()
	e, run, mark := new(Engine), &Run{root: "/proc/self/root"}, time.Now().AddDate(1, 0, 0).Truncate(time.Second) // later than other terminals
	marked := os.Chtimes(terminal.Name(), mark, mark)
	_, printed := terminal.WriteString("output\n")
	if err := errors.Join(marked, printed); err != nil || !e.LastKey(run).Equal(mark) {
		t.Fatalf("after output the last key is at %v, want %v: %v", e.LastKey(run), mark, err)
	}
	_, typed := keyboard.WriteString("\n")
	_, read := terminal.Read(make([]byte, 1))
	if err := errors.Join(typed, read); err != nil || time.Since(e.LastKey(run)).Abs() > time.Hour {
		t.Errorf("after a key the last one is at %v: %v", e.LastKey(run), err)
	}
}
