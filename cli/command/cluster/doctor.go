package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

const doctorHelp = "Check all hosts, and show what is wrong and how to fix it.\n\n" +
	"The checks cover GPUs and drivers, Docker, disks, memory, clocks, the network, network directories, users, and the cluster itself. " +
	"Doctor changes nothing. Run a line that begins with $ as root on the host in that row.\n\n" +
	"If there are problems, the exit code is 1. Notes are advice, and do not change the exit code. " +
	"In a pipe and with --format, notes are shown only with --notes, so a healthy cluster prints nothing.\n\n" +
	"With --gpus, doctor instead runs a small CUDA program in a container on each free GPU. It pulls nothing, and preempts nobody. " +
	"The exit code is 1 if a step fails, or if no GPU could be tested.\n\n" +
	"With --report, doctor gathers versions, checks, settings, recent logs and the GPU driver's answers, without secrets."

// NewDoctor returns the command "ddocker doctor".
func NewDoctor(a *command.App) *cobra.Command {
	l, notes := &table.Listing{}, false
	var gpus bool
	var reportFile string
	var nodes []string
	c := &cobra.Command{
		Use: "doctor [OPTIONS]", Short: "Find problems on all hosts, and suggest fixes", Long: doctorHelp,
		Example:           "  ddocker doctor\n  ddocker doctor --format '{{.Host}} {{.Check}}: {{.Command}}'\n  ddocker doctor --gpus --node gpu1\n  ddocker doctor --report report.json",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			switch {
			case c.Flags().Changed("report"):
				return runReport(c.Context(), a, *l, reportFile, nodes, gpus)
			case gpus:
				_, err := runGPUTest(c.Context(), a, *l, nodes, a.Stdout)
				return err
			case len(nodes) > 0:
				return errors.New("--node needs --gpus or --report: the other checks always cover all hosts")
			}
			if !c.Flags().Changed("notes") {
				notes = a.ConsoleSize() != nil && !c.Flags().Changed("format")
			}
			return runDoctor(c.Context(), a, *l, notes)
		},
	}
	c.Flags().BoolVar(&notes, "notes", false, "Also show advice (the default on a terminal)")
	c.Flags().BoolVar(&gpus, "gpus", false, "Test free GPUs with CUDA")
	c.Flags().StringVar(&reportFile, "report", "", "Write a bug report to `file`")
	c.Flags().StringSliceVar(&nodes, "node", nil, "Test or report only these `hosts`")
	l.FormatFlag(c)
	return c
}

func runDoctor(ctx context.Context, a *command.App, l table.Listing, notes bool) error {
	rows := table.Layout{Titles: table.Titles{"Host": "HOST", "Check": "CHECK", "Problem": "WHAT IS WRONG", "Command": "COMMAND", "Advice": "ADVICE", "Note": "NOTE"}}
	if err := table.Write(io.Discard, rows, l, []protocol.Complaint{{}}); err != nil { // a bad format must show on a healthy day, too
		return err
	}
	text, alone, err := askChecks(ctx, a)
	if err != nil {
		return err
	}
	var result protocol.Checks
	if err := apiclient.Understand(protocol.PathChecks, text, &result); err != nil {
		return err
	}
	if !notes {
		result.Notes = nil
	}
	all := append(result.Complaints, result.Notes...)
	if len(all) == 0 {
		return nil
	}
	if format, _ := rows.Template(l); format != "" {
		err = table.Write(a.Stdout, rows, l, all)
	} else if writeComplaints(a, all); !alone {
		fmt.Fprintln(a.Stdout, summarizeChecks(result))
	}
	if len(result.Complaints) > 0 {
		return command.ExitError{Code: 1, Err: err}
	}
	return err
}

func summarizeChecks(c protocol.Checks) string {
	line := fmt.Sprintf("%s on %s, %s", console.Count(len(c.Names), "check"), console.Count(c.Hosts, "host"), console.Count(len(c.Complaints), "complaint"))
	if len(c.Notes) > 0 {
		line += ", " + console.Count(len(c.Notes), "note")
	}
	return line
}

// askChecks has all hosts look now. If this machine's agent does not answer, it checks this machine
// alone.
func askChecks(ctx context.Context, a *command.App) (text []byte, alone bool, err error) {
	cluster, err := a.Connect()
	if err != nil {
		return nil, false, err
	}
	if hosts, _ := a.Hosts(); len(hosts) == 1 && hosts[0].Network == "unix" && a.CheckAlone != nil {
		if why := agentDown(ctx, cluster, hosts[0]); why != "" {
			text, err = a.CheckAlone(ctx, why)
			return text, true, err
		}
	}
	text, err = cluster.Read(ctx, http.MethodGet, protocol.PathChecks, url.Values{"now": {"1"}}, nil)
	return text, false, err
}

// agentDown returns what is wrong with an agent that does not serve requests, or "".
func agentDown(ctx context.Context, cluster *apiclient.Connection, at command.Endpoint) string {
	const patience = 8 * time.Second // systemd may have to start it first
	soon, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err := cluster.Read(soon, http.MethodGet, protocol.PathRaft, nil, nil) // this needs neither engine nor leader
	refusal, refused := errors.AsType[*apiclient.APIError](err)
	switch {
	case refused && refusal.Kind == protocol.KindLevel: // it runs, and waits for an upgrade
		return ""
	case refused && refusal.Status == http.StatusServiceUnavailable: // it says why it does not start
		return refusal.Message
	case err == nil, refused, ctx.Err() != nil, command.IsSocketDenied(err):
		return ""
	}
	return "the ddocker agent does not answer at " + at.String()
}

// writeComplaints prints the table. Sentences are wrapped; commands never are, so that they can be
// copied.
func writeComplaints(a *command.App, all []protocol.Complaint) {
	width := 60
	if size := a.ConsoleSize(); size != nil {
		host := len("HOST")
		for _, c := range all {
			host = max(host, len(c.Host))
		}
		width = min(max((int(size[1])-host-6)/2, 30), 80)
	}
	columns := tabwriter.NewWriter(a.Stdout, 0, 1, 3, ' ', 0)
	defer columns.Flush()
	fmt.Fprintln(columns, "HOST\tWHAT IS WRONG\tWHAT TO DO")
	for _, c := range all {
		if c.Note {
			c.Problem = "note: " + c.Problem
		}
		wrong, do := wrapWords(c.Problem, width), wrapWords(c.Advice, width)
		if c.Command != "" {
			do = append([]string{"$ " + c.Command}, do...)
		}
		for i := range max(len(wrong), len(do)) {
			wrong, do = append(wrong, ""), append(do, "")
			fmt.Fprintf(columns, "%s\t%s\t%s\n", c.Host, wrong[i], do[i])
			c.Host = ""
		}
	}
}

func wrapWords(text string, width int) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && utf8.RuneCountInString(lines[last]+word) < width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
