package console

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/moby/term"
)

// Prompt asks the user questions. Each answer is one line of in, typed by a person or read from a
// pipe.
type Prompt struct {
	In    *bufio.Reader
	Out   io.Writer
	Typed bool // a person types the answers
}

// Question is one question to the user.
type Question struct {
	Text string
	Flag string // the flag that answers the question in advance
}

// Ask repeats a question until accept takes the answer. It does so only if a person types: a wrong
// answer from a pipe is an error at once. So is the end of the input. accept gets "" for an empty
// answer.
func Ask[T any](ctx context.Context, p *Prompt, q Question, accept func(answer string) (T, error)) (T, error) {
	for {
		fmt.Fprint(p.Out, q.Text)
		answer, err := p.line(ctx)
		if !p.Typed || err != nil {
			fmt.Fprintln(p.Out, answer)
		}
		var value T
		if err == nil {
			value, err = accept(answer)
			if err != nil && p.Typed {
				fmt.Fprintln(p.Out, err)
				continue
			}
		}
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("no answer to %q, the input has ended: give %s", strings.TrimSpace(q.Text), q.Flag)
		}
		return value, err
	}
}

// line reads one line and removes the space around it. If ctx ends first, it returns at once. The
// prompt cannot be used after that because the read is still pending.
func (p *Prompt) line(ctx context.Context) (string, error) {
	text, err := p.RawLine(ctx)
	return strings.TrimSpace(text), err
}

// maxAnswer is the longest line that answers a question, in bytes.
const maxAnswer = 128 << 10

// RawLine is like line, but removes only the end of the line.
func (p *Prompt) RawLine(ctx context.Context) (string, error) {
	type result struct {
		text string
		err  error
	}
	read := make(chan result, 1)
	go func() {
		text, err := "", bufio.ErrBufferFull
		for err == bufio.ErrBufferFull && len(text) <= maxAnswer {
			var part []byte
			part, err = p.In.ReadSlice('\n')
			text += string(part)
		}
		if len(text) > maxAnswer {
			text, err = "", fmt.Errorf("the answer %w %d bytes", ErrTooLarge, maxAnswer)
		}
		if err == io.EOF && text != "" {
			err = nil // the last line may end without a newline
		}
		read <- result{strings.TrimRight(text, "\r\n"), err}
	}()
	select {
	case r := <-read:
		return r.text, r.err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// NumberBelow accepts a number from 0 to limit-1, and returns fallback for an empty answer.
func NumberBelow(limit, fallback int) func(string) (int, error) {
	return func(answer string) (int, error) {
		if answer == "" {
			return fallback, nil
		}
		n, err := strconv.Atoi(answer)
		if err != nil || n < 0 || n >= limit {
			return 0, fmt.Errorf("%q is not a number from 0 to %d", answer, limit-1)
		}
		return n, nil
	}
}

// YesOr accepts yes and no, and returns fallback for an empty answer.
func YesOr(fallback bool) func(string) (bool, error) {
	return func(answer string) (bool, error) {
		switch strings.ToLower(answer) {
		case "":
			return fallback, nil
		case "y", "yes":
			return true, nil
		case "n", "no":
			return false, nil
		}
		return false, errors.New("answer yes or no")
	}
}

// TextOr accepts any answer, and returns fallback for an empty one.
func TextOr(fallback string) func(string) (string, error) {
	return func(answer string) (string, error) { return cmp.Or(answer, fallback), nil }
}

// PrintMenu prints a title and the entries, numbered from 0.
func PrintMenu(w io.Writer, title string, entries []string) {
	fmt.Fprintln(w, title)
	for i, entry := range entries {
		fmt.Fprintf(w, "%d : %s\n", i, entry)
	}
}

// GoOn asks whether to continue. Usual is the default answer.
func (p *Prompt) GoOn(ctx context.Context, usual bool) (bool, error) {
	fallback := "no"
	if usual {
		fallback = "yes"
	}
	return Ask(ctx, p, Question{"Go on? (default: " + fallback + "): ", "--yes"}, func(answer string) (bool, error) {
		switch strings.ToLower(cmp.Or(answer, fallback)) {
		case "y", "yes":
			return true, nil
		case "n", "no":
			return false, nil
		}
		return false, errors.New("answer yes or no")
	})
}

// Secret asks a question at the terminal fd, which does not show the answer.
func (p *Prompt) Secret(ctx context.Context, fd uintptr, text string) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	before, err := term.SaveState(fd)
	if err != nil {
		return "", err
	}
	if err := term.DisableEcho(fd, before); err != nil {
		return "", err
	}
	defer term.RestoreTerminal(fd, before)
	fmt.Fprint(p.Out, text)
	defer fmt.Fprintln(p.Out)
	return p.RawLine(ctx)
}

// ErrTooLarge is wrapped by the errors for input that exceeds its limit.
var ErrTooLarge = errors.New("has more than")
