package container

import (
	"context"
	"fmt"
	"time"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// stopTime bounds the question why a session in a container has ended.
const stopTime = time.Second

// noteJoined records the container whose streams the command has joined.
func noteJoined(a *command.App, container string) { a.Joined.Store(&container) }

// ShowStop says so if the command's session has ended because its container is preempted, and then returns the container's
// name. A script whose command has succeeded is spared the question.
func ShowStop(ctx context.Context, a *command.App, exitCode int) (name string) {
	container := a.Joined.Load()
	if container == nil || ctx.Err() != nil || exitCode == 0 && !console.IsTerminal(a.Stderr) {
		return ""
	}
	cluster, ok := a.ConnectAgain()
	if !ok {
		return ""
	}
	line, name := explainStop(ctx, cluster, *container)
	if line != "" {
		fmt.Fprintln(a.Stderr, table.FoldAfter("! ", line, console.TerminalWidth(a.Stderr)))
	}
	return name
}

// explainStop returns a line that says that a container is being preempted or has been, and the container's name. Both
// are empty if that is not so, or not known.
func explainStop(ctx context.Context, c *apiclient.Connection, container string) (line, name string) {
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	var x protocol.Explanation
	if c.Get(ctx, protocol.FillPath(protocol.PathWhy, container), nil, &x) != nil {
		return "", ""
	}
	var stop *protocol.Stop
	if x.Standing != nil {
		stop = x.Standing.Stop
	} else if x.Prospect != nil {
		stop = x.Prospect.WasPreempted
	}
	if stop == nil || stop.Stage == protocol.StopNoticed {
		return "", ""
	}
	return console.OneLine(x.Name + " " + queuetext.Plain.DescribeStop(stop, time.Now()) + `. Its files stay: see "ddocker why ` + x.Name + `"`), x.Name
}
