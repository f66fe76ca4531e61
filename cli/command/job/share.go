package job

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/protocol"
)

const (
	whatSharingOpens = "its logs with all that it prints, its results and records, the code that was sent, and the files that it writes"
	whatStaysPrivate = "Its variables, secrets and image stay private, as do the directories, named volumes and datasets that it mounts."
)

func newJobsShare(a *command.App) *cobra.Command {
	c := newJobsChange(a, "share", "Let all users read jobs", func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
		return setSharing(ctx, a, cluster, job, http.MethodPost)
	})
	c.Long = "Let all users read a job: " + whatSharingOpens + ". " + whatStaysPrivate + "\n\n" +
		"The job stays shared after a retry, with new members, and when you submit it again with --rerun. " +
		`Its --output is a dataset, which "ddocker dataset share" shares.`
	c.Example = "  ddocker jobs share lr"
	return orJobOfThatName(a, c)
}

func newJobsUnshare(a *command.App) *cobra.Command {
	c := newJobsChange(a, "unshare", "Make jobs private", func(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
		return setSharing(ctx, a, cluster, job, http.MethodDelete)
	})
	c.Long = "Let only the owner and administrators read a job and its earlier runs. Other users keep what they have copied."
	c.Example = "  ddocker jobs unshare lr"
	return orJobOfThatName(a, c)
}

func setSharing(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, method string) error {
	if isPart(ctx, cluster, job) {
		return fmt.Errorf(`%s is a member of job %s, and only a whole job is shared or private: name the job`, job.Members[0].Name, job.Name)
	}
	return sendSharing(ctx, a, cluster, job.Name, method)
}

// sendSharing changes the sharing of a job, and says who reads what from now on.
func sendSharing(ctx context.Context, a *command.App, cluster *apiclient.Connection, name, method string) error {
	var now protocol.JobSharing
	if err := cluster.Decode(ctx, method, protocol.FillPath(protocol.PathJobShare, name), nil, &now); err != nil {
		return err
	}

	if now.Shared {
		fmt.Fprintf(a.Stderr, "All users can read job %s: %s. %s\n", name, whatSharingOpens, whatStaysPrivate)
	} else {
		fmt.Fprintf(a.Stderr, "Only its owner and administrators can read job %s.\n", name)
	}
	if len(now.EarlierRuns) > 0 {
		fmt.Fprintf(a.Stderr, "Its earlier runs are private too: %s.\n", strings.Join(now.EarlierRuns, ", "))
	}

	switch {
	case now.Output == "", now.OutputShared == now.Shared:
	case now.Shared:
		fmt.Fprintf(a.Stderr, "Its output, the dataset %s, is not shared with it: \"ddocker dataset share %[1]s\" shares all its versions.\n", now.Output)
	default:
		a.Warn(fmt.Sprintf(`all users can still read its output, the dataset %s: "ddocker dataset unshare %[1]s" makes that private`, now.Output))
	}
	return nil
}

// shareNewRun shares a job that has its first member if its earlier run was shared.
func shareNewRun(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *submitOptions) {
	if o.earlier == nil || !o.earlier.plan.Shared {
		return
	}
	if err := sendSharing(ctx, a, cluster, o.Name, http.MethodPost); err != nil {
		a.Warn(fmt.Sprintf(`job %s may be private, unlike its earlier run, so run "ddocker jobs share %[1]s": %s`, o.Name, command.Describe(err)))
	}
}
