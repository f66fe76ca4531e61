package console

import (
	"bufio"
	"errors"
	"strings"
	"testing"
)

func TestAnEndlessAnswerIsRefused(t *testing.T) {
	p := Prompt{In: bufio.NewReader(strings.NewReader(strings.Repeat("y", 2*maxAnswer)))}
	if _, err := p.line(t.Context()); !errors.Is(err, ErrTooLarge) {
		t.Errorf("an endless answer gives %v", err)
	}
}
