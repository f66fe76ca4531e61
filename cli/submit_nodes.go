package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"ddocker/cli/code"
	"ddocker/cli/jobs"
	"ddocker/cli/turns"
	"ddocker/protocol"
)

// nodesFlags are the flags of a job whose members run together, each on a host of its own.
type nodesFlags struct {
	nodes     uint // 0 for other jobs
	mpi, rdma bool
	rank0     bool
}

func (o *nodesFlags) addFlags(f *pflag.FlagSet) {
	f.UintVar(&o.nodes, "nodes", 0, "Run on `N` hosts, with the requested resources on each")
	f.BoolVar(&o.mpi, "mpi", false, "With --nodes: run the command on rank 0, and sshd on the others")
	f.BoolVar(&o.rank0, "end-with-rank0", false, "With --nodes: end the job when rank 0 ends")
	f.BoolVar(&o.rdma, "rdma", false, "With --nodes: use hosts with InfiniBand or RoCE, and their devices")
}

// checkNodes refuses what does not go with --nodes, or needs it. Given says that the flag is on the command line.
func (o *submitOptions) checkNodes(given bool) error {
	switch {
	case !given && (o.mpi || o.rdma || o.rank0):
		return errors.New("--mpi, --rdma and --end-with-rank0 need --nodes")
	case !given:
	case o.nodes < 1 || o.nodes > protocol.MaxNodes:
		return fmt.Errorf("--nodes takes a number from 1 to %d", protocol.MaxNodes)
	case len(o.hosts) > 0 && len(o.hosts) < int(o.nodes):
		return fmt.Errorf("--nodes %d needs %[1]d hosts, but --node allows only %s: list more hosts with commas, or leave out --node", o.nodes, strings.Join(o.hosts, ", "))
	case o.runsFile != "":
		return errors.New("--runs cannot be combined with --nodes: submit a job for each run")
	case len(o.each) > 0:
		return errors.New("--each cannot be combined with --nodes: submit a job for each value")
	case o.parallel > 0:
		return errors.New("--parallel cannot be combined with --nodes: all members run at once")
	case o.failover != "" && o.failover != "false":
		return errors.New("--failover cannot be combined with --nodes: use --retries N to restart the job after a failure")
	case o.docker.given("hostname"):
		return errors.New("--hostname cannot be combined with --nodes: the members find each other by their own names")
	}
	return nil
}

// labels adds the labels for the flags.
func (o *nodesFlags) labels(to map[string]string) {
	if o.nodes > 0 {
		to[protocol.LabelJobNodes] = fmt.Sprint(o.nodes)
	}
	if o.mpi {
		to[protocol.LabelJobMPI] = ""
	}
	if o.rdma {
		to[protocol.LabelJobRDMA] = ""
	}
	if o.rank0 {
		to[protocol.LabelJobRank0] = ""
	}
}

// warnOfLauncher warns of a command whose processes would not form one training. The tree may be nil.
func (a *app) warnOfLauncher(o *submitOptions, tree *code.Tree) {
	if o.nodes < 2 || o.mpi {
		return
	}
	var dir fs.FS
	if tree != nil {
		dir = os.DirFS(tree.Root)
	}
	severalGPUs := o.serviceType != "" // only the cluster knows how many a type has
	for i, r := range o.request.HostConfig.DeviceRequests {
		severalGPUs = i > 0 || r.Count+len(r.DeviceIDs) != 1 // the count of "all" is -1
	}
	command := strings.Join(slices.Concat(o.request.Config.Entrypoint, o.command), " ")
	if warning := jobs.ReadLaunch(strings.ReplaceAll(command, code.Dir+"/", ""), dir).Check(severalGPUs); warning != "" {
		a.warn(warning)
	}
}

func (o *submitOptions) memberName(p jobs.Point) string {
	if o.nodes > 0 {
		return protocol.RankName(o.name, p.Index-1)
	}
	return protocol.MemberName(o.name, p.Index)
}

// prepareMPI wraps the command, and gives the members a key: that of those that exist, or a new one.
func (a *app) prepareMPI(ctx context.Context, cluster *connection, o *submitOptions) error {
	config, h := o.request.Config, o.request.HostConfig
	err := a.withImage(ctx, cluster, o.image, o.pull, func() error {
		ctx, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		image, err := cluster.docker.ImageInspect(ctx, o.image)
		if err == nil && image.Config != nil && config.Entrypoint == nil {
			if config.Entrypoint = image.Config.Entrypoint; len(o.command) == 0 {
				o.command = image.Config.Cmd
			}
		}
		return err
	})
	if err == nil && o.key == "" {
		o.key, err = jobs.NewKey()
	}
	config.Entrypoint = jobs.WrapForMPI(slices.DeleteFunc(config.Entrypoint, func(word string) bool { return word == "" }))
	config.Env = append(config.Env, jobs.VariableKey+"="+o.key)
	config.Labels[protocol.LabelSecrets] = strings.TrimPrefix(config.Labels[protocol.LabelSecrets]+","+jobs.VariableKey, ",")
	mounts := map[string]string{jobs.MPIDir: "mode=1777,size=4m"}
	maps.Copy(mounts, h.Tmpfs)
	h.Tmpfs = mounts
	return err
}

// findKey returns the value of jobs.VariableKey among variables, or "".
func findKey(env []string) string {
	for _, variable := range env {
		if key, ok := strings.CutPrefix(variable, jobs.VariableKey+"="); ok {
			return key
		}
	}
	return ""
}

// tellGang says how a job with --nodes fares that has just got all its members.
func (a *app) tellGang(ctx context.Context, cluster *connection, name string) {
	looks := 0
	job, err := a.awaitJob(ctx, cluster, name, func(job *protocol.Job) bool {
		looks++ // the leader calls it within moments if there is room
		return job.Waits == 0 || job.Note != "" || looks > 4
	})
	switch {
	case err != nil:
		a.warn(describe(err))
	case job.HasEnded():
		fmt.Fprintf(a.Stderr, "Job %[1]s has ended: see \"ddocker jobs %[1]s\".\n", name)
	case job.Waits == 0:
		fmt.Fprintf(a.Stderr, "Job %s starts on %s.\n", name, strings.Join(job.Hosts, ", "))
	default:
		if position, w, err := cluster.standing(ctx, name); err == nil && position > 0 {
			fmt.Fprintf(a.Stderr, "Job %s is %s in the queue: %s.\n", name, ordinal(position), oneLine(turns.Plain.ExplainWait(&w, time.Now())))
		} else {
			fmt.Fprintf(a.Stderr, "Job %s was submitted with %s.\n", name, count(job.Size(), "member"))
		}
	}
}
