package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// gpuTestTime is enough for a host with dozens of MIG devices, each of which fails slowly.
const gpuTestTime = time.Hour

// runGPUTest has the hosts test their GPUs, and prints the steps. It returns them also if the test has failed.
func runGPUTest(ctx context.Context, a *command.App, l table.Listing, names []string, out io.Writer) ([]protocol.GPUStep, error) {
	layout := table.Layout{
		Columns: "{{.Host}}\t{{or .GPU \"-\"}}\t{{.Step}}\t{{.Result}}\t{{.Detail}}",
		Titles:  table.Titles{"Host": "HOST", "GPU": "GPU", "Step": "STEP", "Result": "RESULT", "Detail": "DETAIL"},
	}
	if err := table.Write(io.Discard, layout, l, []protocol.GPUStep{{}}); err != nil { // before the long wait
		return nil, err
	}
	cluster, err := a.Connect()
	if err != nil {
		return nil, err
	}
	nodes, err := cluster.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	if nodes, err = selectNodes(nodes, names); err != nil {
		return nil, err
	}
	if a.ConsoleSize() != nil {
		fmt.Fprintln(a.Stderr, "Testing the free GPUs. Each host takes one GPU at a time, for some seconds.")
	}
	steps, err := testGPUs(ctx, cluster, nodes)
	if err != nil {
		return nil, err
	}
	return steps, cmp.Or(table.Write(out, layout, l, steps), judgeSteps(steps))
}

func testGPUs(ctx context.Context, cluster *apiclient.Connection, nodes []protocol.Node) (steps []protocol.GPUStep, err error) {
	answers, errs := askHosts(nodes, func(host string, answer *[]protocol.GPUStep) error {
		ctx, cancel := context.WithTimeout(ctx, gpuTestTime)
		defer cancel()
		return cluster.AwaitAnswer(ctx, protocol.FillPath(protocol.PathGPUTest, host), nil, nil, answer)
	})
	for i, err := range errs {
		result := protocol.StepFailed
		switch refusal, refused := errors.AsType[*apiclient.APIError](err); {
		case err == nil:
			steps = append(steps, answers[i]...)
			continue
		case refused && refusal.Status == http.StatusForbidden:
			return nil, err
		case errors.Is(err, errHostDown):
			result = protocol.StepSkipped
		}
		steps = append(steps, protocol.GPUStep{Host: nodes[i].Name, Step: protocol.StepStart, Result: result, Detail: err.Error()})
	}
	return steps, ctx.Err()
}

// judgeSteps returns an error if a step has failed, or if the steps prove nothing.
func judgeSteps(steps []protocol.GPUStep) error {
	failed, hasComputed := 0, false
	for _, s := range steps {
		if s.Result == protocol.StepFailed {
			failed++
		}
		hasComputed = hasComputed || s.Step == protocol.StepKernel && s.Result == protocol.StepPassed
	}
	switch {
	case failed > 0:
		return fmt.Errorf(`%s failed: "ddocker doctor" checks the driver and the toolkit, and "ddocker doctor --gpus --report FILE" gathers a bug report`, console.Count(failed, "step"))
	case !hasComputed:
		return errors.New(`no GPU was tested: try again when "ddocker nvidia-smi" shows a free GPU`)
	}
	return nil
}
