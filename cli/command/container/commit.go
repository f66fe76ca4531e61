package container

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/image"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// stamp is the layout of dates in default names and tags.
const stamp = "20060102-150405"

// NewCommit returns the command "ddocker commit".
func NewCommit(a *command.App) *cobra.Command {
	o := &container.CommitOptions{}
	var secretFlags []string
	c := &cobra.Command{
		Use:   "commit [OPTIONS] CONTAINER IMAGE[:TAG]",
		Short: "Create a new image from a container's changes",
		Long: "Create a new image from a container's changes.\n\n" +
			"Without a tag, the image is tagged with the current time. The command fails if\n" +
			"another image already has the name. As long as the cluster has no IMAGE:latest,\n" +
			"run, create and submit take IMAGE for your newest such commit.\n\n" +
			"The image gets the container's variables, but not the values of its secrets. It is\n" +
			"private until you share it with \"ddocker image share\".",
		Example: "  ddocker commit abc python3_cuda\n" +
			"  ddocker commit -m 'numpy added' abc python3_cuda:numpy",
		Args:              syntax.Named(2, 2, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.ContainerNames),
		RunE: func(c *cobra.Command, args []string) error {
			names, err := secretNames(secretFlags)
			if err != nil {
				return err
			}
			if len(names) > 0 {
				o.Changes = append(o.Changes, "LABEL "+protocol.LabelSecrets+"="+strings.Join(names, ","))
			}
			o.Reference = args[1]
			return runCommit(c.Context(), a, args[0], *o)
		},
	}
	c.Flags().StringVarP(&o.Author, "author", "a", "", `Author (e.g., "John Hannibal Smith <hannibal@a-team.com>")`)
	c.Flags().StringVarP(&o.Comment, "message", "m", "", "Commit message")
	c.Flags().StringArrayVarP(&o.Changes, "change", "c", nil, "Apply Dockerfile instruction to the created image")
	c.Flags().StringArrayVar(&secretFlags, "secret", nil, "Keep the value of the variable `NAME` out of the image, too")
	c.Flags().BoolVarP(&o.Pause, "pause", "p", true, "Pause container during commit")
	return c
}

func runCommit(ctx context.Context, a *command.App, name string, o container.CommitOptions) error {
	typed := o.Reference
	if _, tag := image.SplitTag(typed); tag == "" {
		o.Reference += ":" + time.Now().Format(stamp)
		if _, err := image.ParseName(o.Reference); err != nil {
			return err
		}
		fmt.Fprintln(a.Stderr, "Committing to "+o.Reference)
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, apiclient.ChangeTimeout)
	defer cancel()
	var head apiclient.AnswerHead
	done, err := cluster.Docker.ContainerCommit(head.Record(ctx), name, o)
	if err != nil {
		return err
	}
	a.PassWarning(head.Header)
	fmt.Fprintln(a.Stdout, done.ID)
	if o.Reference == typed {
		return nil
	}

	if _, err := inspectImage(ctx, cluster, typed); err == nil {
		fmt.Fprintf(a.Stderr, "Run the image as %s. The plain name %s still means another image, %[2]s:latest.\n", o.Reference, typed)
	} else {
		fmt.Fprintf(a.Stderr, "Run the image as %s. To give it the plain name, also for docker and other users:\n  ddocker tag %[1]s %s\n", o.Reference, typed)
	}
	return nil
}

// useNewestCommit lets the name that was given to commit, without a tag, mean the caller's newest commit of that name. An image
// with the tag latest comes first. After an error the name stays, and the create reports what is wrong.
func (o *CreateOptions) useNewestCommit(ctx context.Context, a *command.App, cluster *apiclient.Connection) {
	if o.Image == "" || strings.ContainsAny(path.Base(o.Image), ":@") {
		return
	}
	if err := o.inspected.inspect(ctx, cluster, o.Image); !errdefs.IsNotFound(err) {
		return
	}

	query, _ := table.FilterQuery([]string{"reference=" + o.Image}) // the condition has its equals sign
	images, err := cluster.Images(ctx, query)
	var me protocol.Account
	if err != nil || len(images) == 0 || cluster.Get(ctx, protocol.PathAccount, nil, &me) != nil {
		return
	}

	newest := ""
	for _, listed := range images {
		for name, owner := range listed.Ddocker.Owners {
			_, tag := image.SplitTag(name)
			if _, err := time.Parse(stamp, tag); err == nil && owner == me.User && slices.Contains(listed.RepoTags, name) {
				newest = max(newest, name)
			}
		}
	}
	if newest != "" {
		fmt.Fprintf(a.Stderr, "Using your newest commit of that name, %s.\n", newest)
		o.Image = newest
	}
}
