package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/spf13/cobra"

	"ddocker/cli/code"
	"ddocker/protocol"
)

// addClusterFlags adds the flags that run, create, submit and why have beside docker's. The directory in o is the default of --code.
func (a *app) addClusterFlags(c *cobra.Command, o *createOptions) {
	f := c.Flags()
	f.StringVar(&o.serviceType, "type", "", "Use one of the lab's container sizes, by `NAME` or number")
	f.StringSliceVar(&o.hosts, "node", nil, "Run on this `HOST`, or on any of HOST1,HOST2")
	f.StringVar(&o.ports, "ports", "", "Publish `N` free ports, each with the same number inside and outside")
	f.StringVar(&o.image, "image", "", "Use this `IMAGE`; all arguments are then the command")
	f.StringVar(&o.code.dir, "code", o.code.dir, "Copy `DIR` to "+code.Dir+" in the container")
	f.BoolVar(&o.code.none, "no-code", false, "Send no directory")
	f.BoolVar(&o.code.yes, "yes", false, "Send the directory even if it is over "+formatCodeSize(largeCode))
	f.StringArrayVar(&o.secrets, "secret", nil, secretUsage)
	f.StringVar(&o.backup, "backup", "", backupUsage)
	f.BoolFunc("pause", "With --backup: pause it for up to 5 seconds if consistency needs that (default with --failover; --pause=false turns it off)", func(text string) error {
		pause, err := strconv.ParseBool(text)
		o.pause = strconv.FormatBool(pause)
		return err
	})
	f.StringVar(&o.failover, "failover", "", "Start it on another host when its machine is unreachable; --failover=`DELAY` sets the wait (default: 10s; 2m for a job; 10m with --backup)")
	f.Lookup("failover").NoOptDefVal = "true"
	o.patienceFlags(c)
	c.MarkFlagDirname("code")
	c.RegisterFlagCompletionFunc("failover", cobra.FixedCompletions([]string{"10s", "2m", "10m"}, cobra.ShellCompDirectiveNoFileComp))
	c.RegisterFlagCompletionFunc("type", a.completeNames(0, typeNames))
	c.RegisterFlagCompletionFunc("node", a.completeNames(0, nodeNames))
	c.RegisterFlagCompletionFunc("gpus", a.completeNames(0, gpuRequests))
	c.RegisterFlagCompletionFunc("image", a.completeNames(0, imageNames))
}

// takeArguments reads the image, unless --image has named it, and the command.
func (o *createOptions) takeArguments(args []string) {
	if o.image == "" && len(args) > 0 {
		o.image, args = args[0], args[1:]
	}
	if len(args) > 0 {
		o.command = args
	}
}

// needImage is the check of the arguments of a command that cannot ask for the image.
func (o *createOptions) needImage(c *cobra.Command, args []string) error {
	if o.image != "" {
		return nil
	}
	return arguments(1, -1)(c, args)
}

func (o *createOptions) checkPorts() error {
	if _, err := numberBelow(protocol.MaxPorts+1, 0)(o.ports); err != nil {
		return fmt.Errorf("invalid --ports: %w", err)
	}
	return nil
}

// failoverValue matches the words that are more likely a value of --failover than an image.
var failoverValue = regexp.MustCompile(`^(?i)(\d{1,6}|([\d.]+(s|sec|m|min|h|d))+|true|false|yes|no|on|off)$`)

// checkFailover refuses a --failover whose value would be lost.
func (a *app) checkFailover(c *cobra.Command, o *createOptions) error {
	flags := c.Flags()
	if flags.Changed("failover") && o.failover == "" { // mostly from a variable that was not set
		return errors.New("--failover= is empty: write --failover, or name a delay, as in --failover=5m")
	}
	if next := flags.Arg(0); failoverValue.MatchString(next) && a.Args[len(a.Args)-flags.NArg()-1] == "--failover" {
		return fmt.Errorf("--failover takes its value after an equals sign: write --failover=%s", next)
	}
	return nil
}

// allLabels returns the labels for the cluster's flags, except those of secrets.
func (o *createOptions) allLabels() map[string]string {
	labels := map[string]string{}
	for label, value := range map[string]string{
		protocol.LabelType: o.serviceType, protocol.LabelPorts: o.ports, protocol.LabelBackup: o.backup, protocol.LabelNode: matchHosts(o.hosts),
		protocol.LabelFailover: o.failover, protocol.LabelBackupPause: o.pause,
	} {
		if value != "" {
			labels[label] = value
		}
	}
	o.labels(labels)
	return labels
}

// matchHosts returns the value of [protocol.LabelNode] that allows exactly these hosts.
func matchHosts(hosts []string) string {
	if len(hosts) < 2 {
		return strings.Join(hosts, "")
	}
	var patterns []string
	for _, name := range hosts {
		patterns = append(patterns, regexp.QuoteMeta(name))
	}
	return "/^(" + strings.Join(patterns, "|") + ")$/"
}

// checkHosts refuses a --node that the cluster does not have.
func (o *createOptions) checkHosts(ctx context.Context, cluster *connection) error {
	if len(o.hosts) == 0 {
		return nil
	}
	known, err := nodeNames(ctx, cluster)
	if err != nil {
		return err
	}
	for _, name := range o.hosts {
		if !slices.Contains(known, name) {
			return fmt.Errorf("--node: the cluster has no host %q: its hosts are %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

// checkTimes lets the agent, which has the rules for --time, --backup and --failover, refuse them in a dry run. Any other failure
// is left for the create to report.
func (a *app) checkTimes(ctx context.Context, cluster connection, o *createOptions) error {
	if o.time == "" && o.backup == "" && o.failover == "" && o.pause == "" {
		return nil
	}
	trial := &createOptions{image: anyImage, ports: "0", backup: o.backup, pause: o.pause, failover: o.failover, patience: o.patience}
	trial.request.Config, trial.request.HostConfig = &container.Config{}, &container.HostConfig{AutoRemove: o.request.HostConfig.AutoRemove}
	err := a.whyNew(ctx, &cluster, trial, &protocol.Explanation{})
	if refusal, ok := errors.AsType[*apiError](err); ok && refusal.status == http.StatusBadRequest {
		return err
	}
	return nil
}
