package container

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/backup"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/image"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// addClusterFlags adds the flags that run, create, submit and why have beside docker's. The directory in o is the default of --code.
func addClusterFlags(a *command.App, c *cobra.Command, o *CreateOptions) {
	f := c.Flags()
	f.StringVar(&o.ServiceType, "type", "", "Use one of the lab's container sizes, by `NAME` or number")
	f.StringSliceVar(&o.Hosts, "node", nil, "Run on this `HOST`, or on any of HOST1,HOST2")
	f.StringVar(&o.Ports, "ports", "", "Publish `N` free ports, each with the same number inside and outside")
	f.StringVar(&o.Image, "image", "", "Use this `IMAGE`; all arguments are then the command")
	f.StringVar(&o.Code.Dir, "code", o.Code.Dir, "Copy `DIR` to "+code.Dir+" in the container")
	f.BoolVar(&o.Code.none, "no-code", false, "Send no directory")
	f.BoolVarP(&o.Code.Yes, "yes", "y", false, "Send the directory even if it is over "+image.FormatCodeSize(image.LargeCode))
	f.Func("packages", "Add the Python packages in `FILE` to the image: a requirements.txt, uv.lock[EXTRA,...] or environment.yml", o.Packages.set)
	f.StringArrayVar(&o.data, "data", nil, "Mount a dataset read-only, as `NAME[@VERSION]:/PATH`")
	f.StringArrayVar(&o.secrets, "secret", nil, secretUsage)
	f.StringVar(&o.backup, "backup", "", backup.FlagUsage)
	f.StringVar(&o.keep, "keep", "", "With --backup: keep the restore points of the last `N` periods")
	backup.AcceptPause(c)
	f.StringVar(&o.Failover, "failover", "", "Start it on another host when its machine is unreachable; --failover=`DELAY` sets the wait (default: 10s; 2m for a job; 10m with --backup)")
	f.Lookup("failover").NoOptDefVal = "true"
	o.patienceFlags(c)
	c.MarkFlagDirname("code")
	c.RegisterFlagCompletionFunc("failover", cobra.FixedCompletions([]string{"10s", "2m", "10m"}, cobra.ShellCompDirectiveNoFileComp))
	c.RegisterFlagCompletionFunc("type", completion.Names(a, 0, completion.TypeNames))
	c.RegisterFlagCompletionFunc("data", completeData(a))
	c.RegisterFlagCompletionFunc("gpus", completion.Names(a, 0, completion.GPURequests))
	c.RegisterFlagCompletionFunc("image", completion.Names(a, 0, completion.ImageNames))
}

// TakeArguments reads the image, unless --image has named it, and the command.
func (o *CreateOptions) TakeArguments(args []string) {
	if o.Image == "" && len(args) > 0 {
		o.Image, args = args[0], args[1:]
	}
	if len(args) > 0 {
		o.Command = args
	}
}

// NeedImage is the check of the arguments of a command that cannot ask for the image.
func (o *CreateOptions) NeedImage(c *cobra.Command, args []string) error {
	if o.Image != "" {
		return nil
	}
	return syntax.Arguments(1, -1)(c, args)
}

func (o *CreateOptions) checkPorts() error {
	if _, err := console.NumberBelow(protocol.MaxPorts+1, 0)(o.Ports); err != nil {
		return fmt.Errorf("invalid --ports: %w", err)
	}
	return nil
}

// failoverValue matches the words that are more likely a value of --failover than an image.
var failoverValue = regexp.MustCompile(`^(?i)(\d{1,6}|([\d.]+(s|sec|m|min|h|d))+|true|false|yes|no|on|off)$`)

// checkFailover refuses a --failover whose value would be lost.
func checkFailover(a *command.App, c *cobra.Command, o *CreateOptions) error {
	flags := c.Flags()
	if flags.Changed("failover") && o.Failover == "" { // mostly from a variable that was not set
		return errors.New("--failover= is empty: write --failover, or name a delay, as in --failover=5m")
	}
	if next := flags.Arg(0); failoverValue.MatchString(next) && a.Args[len(a.Args)-flags.NArg()-1] == "--failover" {
		return fmt.Errorf("--failover takes its value after an equals sign: write --failover=%s", next)
	}
	return nil
}

// allLabels returns the labels for the cluster's flags, except those of secrets and datasets.
func (o *CreateOptions) allLabels() map[string]string {
	labels := map[string]string{}
	for label, value := range map[string]string{
		protocol.LabelType: o.ServiceType, protocol.LabelPorts: o.Ports, protocol.LabelBackup: o.backup, protocol.LabelNode: matchHosts(o.Hosts),
		protocol.LabelFailover: o.Failover, protocol.LabelBackupKeep: o.keep,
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
func (o *CreateOptions) checkHosts(ctx context.Context, cluster *apiclient.Connection) error {
	if len(o.Hosts) == 0 {
		return nil
	}
	known, err := completion.NodeNames(ctx, cluster)
	if err != nil {
		return err
	}
	for _, name := range o.Hosts {
		if !slices.Contains(known, name) {
			return fmt.Errorf("--node: the cluster has no host %q: its hosts are %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

// checkTimes lets the agent, which has the rules for --time, --backup and --failover, refuse them in a dry run. Any other failure
// is left for the create to report.
func checkTimes(ctx context.Context, a *command.App, cluster apiclient.Connection, o *CreateOptions) error {
	if o.Time == "" && o.backup == "" && o.Failover == "" && o.keep == "" {
		return nil
	}
	trial := &CreateOptions{Image: AnyImage, Ports: "0", backup: o.backup, keep: o.keep, Failover: o.Failover, Patience: o.Patience}
	trial.Request.Config, trial.Request.HostConfig = &container.Config{}, &container.HostConfig{AutoRemove: o.Request.HostConfig.AutoRemove}
	err := WhyNew(ctx, a, &cluster, trial, &protocol.Explanation{})
	if refusal, ok := errors.AsType[*apiclient.APIError](err); ok && refusal.Status == http.StatusBadRequest {
		return err
	}
	return nil
}
