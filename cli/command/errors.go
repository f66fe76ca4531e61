package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
)

// ExitError ends the program with the given exit code. A nil err means that everything has been
// reported already.
type ExitError struct {
	Code int
	Err  error
}

// Error returns the text of the cause, if there is one.
func (e ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

// Unwrap returns the cause.
func (e ExitError) Unwrap() error { return e.Err }

// Refused marks err as a create or exec that was refused, which has its own exit code in docker.
func Refused(err error) error {
	if err == nil {
		return nil
	}
	return ExitError{Code: 125, Err: err}
}

// Complain prints err as one sentence on standard error.
func (a *App) Complain(err error) {
	if errors.Is(err, io.ErrUnexpectedEOF) && !a.dialed.Load() {
		err = errors.New(err.Error()) // what has ended early is no answer of an agent
	}
	text := Describe(cmp.Or(a.Level.Refusal(), err)) // docker's commands may have kept only the text of that refusal, or none of it
	fmt.Fprintln(a.Stderr, "Error: "+text+a.hintAtJob(text))
}

// Warn prints a warning.
func (a *App) Warn(text string) { fmt.Fprintln(cmp.Or(a.Warnings, a.Stderr), "WARNING: "+text) }

// Describe turns an error of any layer into the sentence that the user reads.
func Describe(err error) string {
	var unreachable *unreachableError
	if errors.As(err, &unreachable) {
		return unreachable.Error()
	}
	// The check of the level refuses from within a transport, whose errors otherwise mean a broken connection.
	if failed, ok := errors.AsType[*url.Error](err); ok {
		if refusal, ok := errors.AsType[*apiclient.APIError](failed); ok {
			return refusal.Message
		}
	}
	var broken *url.Error // only for requests to the agent: the errors of extra commands describe themselves
	if errors.As(err, &broken) && strings.Contains(broken.URL, "//"+apiclient.AgentName+"/") {
		if errors.Is(err, context.DeadlineExceeded) {
			return `the ddocker agent did not answer in time: check the hosts with "ddocker nodes", or name another agent with -H HOST`
		}
		return "the ddocker agent closed the connection (" + broken.Err.Error() + "): check the result with \"ddocker ps -a\", or name another agent with -H HOST"
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return `the ddocker agent closed the connection in the middle of its answer: check the result with "ddocker ps -a" or "ddocker images"`
	}
	text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "docker: "), "ddocker: ") // prefixes of docker's own commands
	text = strings.ReplaceAll(text, "\nError response from daemon: ", "\nError: ")       // one of several errors
	text = strings.ReplaceAll(text, "Error response from daemon: ", "")
	text = strings.ReplaceAll(text, "Run 'docker ", "Run 'ddocker ")
	return protocol.TrimEngineLayers(strings.TrimPrefix(text, "Error: "))
}

// Each calls do for every name. It reports a failure at once and continues with the next name,
// unless the agent is unreachable or has another level, or the user interrupts the command.
func (a *App) Each(ctx context.Context, names []string, do func(name string) error) error {
	var failed error
	for _, name := range names {
		err := do(name)
		if err == nil {
			continue
		}
		var unreachable *unreachableError
		if ctx.Err() != nil || errors.As(err, &unreachable) || a.Level.Refusal() != nil {
			return err
		}
		a.Complain(err)
		failed = ExitError{Code: 1}
	}
	return failed
}

// EachDone sends one request per name, which replaces {} in path. It prints the names for which the
// request succeeded.
func (a *App) EachDone(ctx context.Context, names []string, method, path string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	return a.Each(ctx, names, func(name string) error {
		if _, err := cluster.Read(ctx, method, protocol.FillPath(path, url.PathEscape(name)), nil, nil); err != nil {
			return err
		}
		fmt.Fprintln(a.Stdout, name)
		return nil
	})
}

// PassWarning shows the warning in the headers of an answer, if there is one.
func (a *App) PassWarning(h http.Header) {
	if text, err := url.PathUnescape(h.Get(protocol.HeaderWarning)); err == nil && text != "" {
		a.Warn(text)
	}
}
