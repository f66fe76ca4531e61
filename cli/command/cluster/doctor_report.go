package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"ddocker/cli/apiclient"
	"ddocker/cli/bugreport"
	"ddocker/cli/command"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// runReport writes whatever the caller can get. Only a failed GPU test or a file that cannot be written is an error.
func runReport(ctx context.Context, a *command.App, l table.Listing, file string, names []string, gpus bool) error {
	if err := checkReportFile(file); err != nil {
		return err
	}
	r := &bugreport.Report{Format: bugreport.Format, Time: time.Now().UTC(), Client: a.Version + " " + runtime.GOOS + "/" + runtime.GOARCH}
	var verdict error
	if gpus { // first, so that the logs cover the test
		out := a.Stdout
		if file == "-" {
			out = a.Stderr
		}
		if r.GPUTest, verdict = runGPUTest(ctx, a, l, names, out); r.GPUTest == nil {
			r.Note("the GPU test", verdict)
		}
	}
	if err := cmp.Or(gatherReport(ctx, a, r, names), ctx.Err()); err != nil {
		return err
	}
	for _, missing := range r.Missing {
		fmt.Fprintln(a.Stderr, "Not in the report:", missing)
	}
	for _, h := range r.Hosts {
		for _, missing := range h.Missing {
			fmt.Fprintf(a.Stderr, "Not in the report: host %s: %s\n", h.Name, missing)
		}
	}
	text, err := r.Redact()
	if err != nil {
		return err
	}
	if file == "-" {
		_, err := a.Stdout.Write(text)
		return cmp.Or(err, verdict)
	}
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return fmt.Errorf("--report: %w", err)
	}
	fmt.Fprintf(a.Stderr, "Wrote %s. It names hosts, addresses, users, containers and images: read it before you share it.\n", file)
	return verdict
}

// checkReportFile finds the usual mistakes before the long wait.
func checkReportFile(file string) error {
	if info, err := os.Stat(file); file == "" || strings.HasPrefix(file, "--") || err == nil && info.IsDir() {
		return fmt.Errorf("--report %q: name a file, such as report.json, or - for standard output", file)
	}
	if _, err := os.Stat(filepath.Dir(file)); err != nil {
		return fmt.Errorf("--report: %w", err)
	}
	return nil
}

func gatherReport(ctx context.Context, a *command.App, r *bugreport.Report, names []string) error {
	text, alone, err := askChecks(ctx, a)
	if err == nil {
		err = apiclient.Understand(protocol.PathChecks, text, &r.Checks)
	}
	r.Note("the checks", err)
	if alone {
		r.Note("the settings and other hosts", errors.New("this machine's agent does not answer"))
		r.Hosts = append(r.Hosts, a.ReportAlone(ctx, a.Version))
		return nil
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	r.Note("the settings", cluster.Get(ctx, protocol.PathSettings, nil, &r.Settings))
	if r.Nodes, err = cluster.Nodes(ctx); err != nil {
		r.Note("the hosts", err)
		return nil
	}
	nodes, err := selectNodes(r.Nodes, names)
	if err != nil {
		return err
	}
	hosts, errs := askHosts(nodes, func(host string, answer *protocol.HostReport) error {
		return cluster.Get(ctx, protocol.FillPath(protocol.PathHostReport, host), nil, answer)
	})
	for i, err := range errs {
		if r.Note("host "+nodes[i].Name, err); err == nil {
			r.Hosts = append(r.Hosts, hosts[i])
		}
	}
	return nil
}
