package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

type auditOptions struct {
	follow, json       bool
	user, since, until string
	tail               int
}

func newAudit(a *app) *cobra.Command {
	o := &auditOptions{}
	c := &cobra.Command{
		Use:   "audit [OPTIONS]",
		Short: "Show who did what in the cluster, from where, and with what result",
		Long: "Show who did what in the cluster, from where, and with what result.\n\n" +
			"The audit log records every change, every request that showed the contents of a\n" +
			"container or image, and every request that was denied. It does not record lists.\n" +
			"A container that is stopped to make way has an entry of the user \"(cluster)\".\n" +
			"Admins see all entries, users those of their own requests and containers.\n\n" +
			"A request that takes longer than a second has two entries: one with the result\n" +
			"\"open\" while it runs, and one when it has ended. Each host keeps the newest 64 MiB\n" +
			"of entries about the requests it received.",
		Example: "  ddocker audit --since 1h --user alice\n" +
			"  ddocker audit -f --json | jq .",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.audit(c.Context(), o) },
	}
	c.Flags().BoolVarP(&o.follow, "follow", "f", false, "Follow the log: print new entries as they come")
	c.Flags().BoolVar(&o.json, "json", false, "Print one JSON object per line, with all recorded fields")
	c.Flags().StringVarP(&o.user, "user", "u", "", "Show only this user's requests, and the stops of this user's containers")
	c.Flags().StringVar(&o.since, "since", "", "Show only requests made since then: 10m (ago), or a time such as 2006-01-02T15:04:05")
	c.Flags().StringVar(&o.until, "until", "", "Show only requests made before then, written like --since")
	c.Flags().IntVarP(&o.tail, "tail", "n", 100, "Number of newest entries to show, at most 10000")
	return c
}

func (a *app) audit(ctx context.Context, o *auditOptions) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	query := url.Values{"tail": {strconv.Itoa(o.tail)}}
	for key, value := range map[string]string{"user": o.user, "since": o.since, "until": o.until} {
		if value != "" {
			query.Set(key, value)
		}
	}
	if o.follow {
		query.Set("follow", "1")
	} else {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, readTimeout)
		defer cancel()
	}
	answer, err := cluster.send(ctx, http.MethodGet, protocol.PathAudit, query, nil)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if silent := answer.Header.Get(protocol.HeaderSilent); silent != "" {
		fmt.Fprintf(a.Stderr, "The entries of these hosts are missing because they do not answer: %s\n", strings.ReplaceAll(silent, ",", ", "))
	}
	lines := bufio.NewScanner(answer.Body)
	lines.Buffer(nil, 1<<20)
	if !o.json {
		fmt.Fprintf(a.Stdout, auditColumns, "TIME", "HOST", "USER", "FROM", "RESULT", "TOOK", "REQUEST")
	}
	for lines.Scan() {
		if o.json {
			fmt.Fprintf(a.Stdout, "%s\n", lines.Bytes())
		} else if err := writeDeed(a.Stdout, lines.Bytes()); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("follow the audit log: %w", err)
	}
	return nil
}

// auditColumns formats one line for people. The widths are fixed because later lines are not known
// yet.
const auditColumns = "%-19s  %-12s  %-12s  %-21s  %-6s  %-7s  %s\n"

func writeDeed(w io.Writer, line []byte) error {
	var d protocol.AuditEntry
	if err := understand(protocol.PathAudit, line, &d); err != nil {
		return err
	}
	if d.Lost > 0 {
		fmt.Fprintf(w, "(host %s lost %s before this one)\n", d.Node, count(d.Lost, "record"))
	}
	_, err := fmt.Fprintf(w, auditColumns, d.Time.Local().Format(time.DateTime), d.Node, firstOf(d.User, "-"), d.From,
		auditResult(&d), (time.Duration(d.Millis) * time.Millisecond).String(), oneLine(auditRequest(&d)))
	return err
}

func auditResult(d *protocol.AuditEntry) string {
	if d.Open {
		return "open"
	}
	if d.Status == 0 {
		return "ended" // the client broke it off, or its agent ended
	}
	return strconv.Itoa(d.Status)
}

// auditRequest describes the request and its outcome.
func auditRequest(d *protocol.AuditEntry) string {
	if args, err := url.ParseQuery(d.Args); err == nil && d.User == protocol.ClusterUser && args.Has("reason") {
		return turns.DescribeRecord(d.Object, d.Owner, &protocol.Stop{Reason: protocol.Reason(args.Get("reason")), For: args.Get("for"), User: args.Get("user")})
	}
	path := strings.Replace(d.Route, "{}", d.Object, 1)
	text := d.Method + " " + path
	if d.Args != "" {
		text += "?" + d.Args
	}
	if path == d.Route && d.Object != "" && !strings.Contains(d.Args, d.Object) {
		text += " " + d.Object
	}
	if d.Made != "" && d.Made != d.Object {
		text += " -> " + d.Made[:min(12, len(d.Made))]
	}
	if d.Error != "" {
		text += ": " + d.Error
	}
	return text
}
