package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// prompt asks the user questions. Each answer is one line of in, typed by a person or read from a
// pipe.
type prompt struct {
	in    *bufio.Reader
	out   io.Writer
	typed bool // a person types the answers
}

// question is one question to the user.
type question struct {
	text string
	flag string // the flag that answers the question in advance
}

// ask repeats a question until accept takes the answer. It does so only if a person types: a wrong
// answer from a pipe is an error at once. So is the end of the input. accept gets "" for an empty
// answer.
func ask[T any](ctx context.Context, p *prompt, q question, accept func(answer string) (T, error)) (T, error) {
	for {
		fmt.Fprint(p.out, q.text)
		answer, err := p.line(ctx)
		if !p.typed || err != nil {
			fmt.Fprintln(p.out, answer)
		}
		var value T
		if err == nil {
			value, err = accept(answer)
			if err != nil && p.typed {
				fmt.Fprintln(p.out, err)
				continue
			}
		}
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("no answer to %q, the input has ended: give %s", strings.TrimSpace(q.text), q.flag)
		}
		return value, err
	}
}

// askToContinue asks docker's question before a removal. Flag answers it in advance.
func (a *app) askToContinue(ctx context.Context, flag string) (bool, error) {
	p := &prompt{in: bufio.NewReader(a.Stdin), out: a.Stderr, typed: isTerminal(a.Stdin)}
	q := question{"Are you sure you want to continue? [y/N] ", flag}
	return ask(ctx, p, q, func(answer string) (bool, error) { return strings.EqualFold(answer, "y"), nil })
}

// line reads one line and removes the space around it. If ctx ends first, it returns at once. The
// prompt cannot be used after that because the read is still pending.
func (p *prompt) line(ctx context.Context) (string, error) {
	text, err := p.rawLine(ctx)
	return strings.TrimSpace(text), err
}

// maxAnswer is the longest line that answers a question, in bytes.
const maxAnswer = 128 << 10

// rawLine is like line, but removes only the end of the line.
func (p *prompt) rawLine(ctx context.Context) (string, error) {
	type result struct {
		text string
		err  error
	}
	read := make(chan result, 1)
	go func() {
		text, err := "", bufio.ErrBufferFull
		for err == bufio.ErrBufferFull && len(text) <= maxAnswer {
			var part []byte
			part, err = p.in.ReadSlice('\n')
			text += string(part)
		}
		if len(text) > maxAnswer {
			text, err = "", fmt.Errorf("the answer %w %d bytes", errTooLarge, maxAnswer)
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

// numberBelow accepts a number from 0 to limit-1, and returns fallback for an empty answer.
func numberBelow(limit, fallback int) func(string) (int, error) {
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

// yesOr accepts yes and no, and returns fallback for an empty answer.
func yesOr(fallback bool) func(string) (bool, error) {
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

// textOr accepts any answer, and returns fallback for an empty one.
func textOr(fallback string) func(string) (string, error) {
	return func(answer string) (string, error) { return firstOf(answer, fallback), nil }
}

func printMenu(w io.Writer, title string, entries []string) {
	fmt.Fprintln(w, title)
	for i, entry := range entries {
		fmt.Fprintf(w, "%d : %s\n", i, entry)
	}
}
