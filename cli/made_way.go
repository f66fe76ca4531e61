package cli

import (
	"context"
	"fmt"
	"time"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// stopTime bounds the question why a session in a container has ended.
const stopTime = time.Second

// noteJoined records the container whose streams the command has joined.
func (a *app) noteJoined(container string) { a.joined.Store(&container) }

// showStop says so if the command's session has ended because its container makes way, and then returns the container's
// name. A script whose command has succeeded is spared the question.
func (a *app) showStop(ctx context.Context, exitCode int) (name string) {
	container := a.joined.Load()
	if container == nil || ctx.Err() != nil || exitCode == 0 && !isTerminal(a.Stderr) {
		return ""
	}
	cluster, ok := a.connectAgain()
	if !ok {
		return ""
	}
	line, name := cluster.explainStop(ctx, *container)
	if line != "" {
		fmt.Fprintln(a.Stderr, "! "+line)
	}
	return name
}

// explainStop returns a line that says that a container is making way or has done so, and the container's name. Both
// are empty if that is not so, or not known.
func (c *connection) explainStop(ctx context.Context, container string) (line, name string) {
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	var x protocol.Explanation
	if c.get(ctx, protocol.FillPath(protocol.PathWhy, container), nil, &x) != nil {
		return "", ""
	}
	var stop *protocol.Stop
	if x.Standing != nil {
		stop = x.Standing.Stop
	} else if x.Prospect != nil {
		stop = x.Prospect.MadeWay
	}
	if stop == nil || stop.Stage == protocol.StopNoticed {
		return "", ""
	}
	return oneLine(x.Name + " " + turns.Plain.DescribeStop(stop, time.Now()) + `. Its files stay: see "ddocker why ` + x.Name + `"`), x.Name
}
