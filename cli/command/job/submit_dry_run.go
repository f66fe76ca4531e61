package job

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/containerd/errdefs"
	names "github.com/distribution/reference"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/image"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// rehearse lists what submit would do, and then refuses what submit would refuse. It changes nothing.
func rehearse(ctx context.Context, a *command.App, o *submitOptions, points []batch.Point, tree *code.Tree) error {
	listed := *o
	if err := writePlan(a, &listed, points, tree); err != nil {
		return err
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	missing, err := prepareJob(ctx, a, cluster, o, points, tree)
	if command.IsUnreachable(err) {
		a.Warn("the job is not checked against the cluster: " + command.Describe(err))
		return nil
	}
	if err != nil || len(missing) == 0 {
		return err
	}
	o.Image = listed.Image // the image with the directory does not exist yet
	if o.earlier != nil {
		o.earlier.tellPlan(a, o.Name)
	}
	return tryMembers(ctx, a, *cluster, *o, missing)
}

// tryMembers returns the refusal that the creates of these members would get. It changes nothing. No engine is asked to create
// anything, so it cannot foresee what only an engine refuses, such as a missing source of --mount.
func tryMembers(ctx context.Context, a *command.App, cluster apiclient.Connection, o submitOptions, missing []batch.Point) error {
	if o.earlier != nil { // it still has the job's name, and the one that it will get is free
		o.Name = o.earlier.plan.Name
	}
	if err := cluster.Creator.Check(o.memberRequest(missing[0])); err != nil {
		return err
	}
	cluster.Variables = a.Variables().Encode()
	members, requests := make([]string, len(missing)), map[string]batch.Point{}
	for i, p := range missing {
		members[i], requests[o.memberName(p)] = o.memberName(p), p
	}
	versions := container.VersionTeller{Quiet: o.Pull.Quiet}
	try := func(member string) error {
		var head apiclient.AnswerHead
		err := container.TryCreate(head.Record(ctx), &cluster, o.memberRequest(requests[member]), url.Values{"name": {member}, "check": {"1"}}, &protocol.Explanation{})
		if err != nil {
			return errors.New(command.Describe(err)) // a missing network is a refusal, too
		}
		if o.dryRun { // otherwise the create tells
			versions.Tell(a, head.Header)
		}
		return nil
	}
	if err := try(members[0]); err != nil { // what is wrong with the first member is mostly wrong with all
		return err
	}
	return apiclient.ChangeMembers(members[1:], try)
}

// checkImage is [app.PrepareImage] for a dry run: it pulls and sends nothing. With a tree, o gets the image that has the tree
// if the cluster has one.
func checkImage(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *container.CreateOptions, tree *code.Tree) error {
	isKnown, err := findImage(ctx, a, cluster, o.Image, o.Pull)
	if err == nil && o.InstallsPackages() {
		isKnown, err = o.PlanEnvironment(ctx, a, cluster, isKnown)
	}
	if err != nil || tree == nil {
		return err
	}
	tree.Confirmed = tree.Confirmed || console.IsTerminal(a.Stdin) && console.IsTerminal(a.Stderr) // submit would ask
	if err := image.CheckCodeSize(ctx, a, tree); err != nil {
		return err
	}
	layer, err := tree.Pack(ctx)
	if err != nil {
		return err
	}
	defer layer.Close()
	var found protocol.CodeImage
	if query, _ := image.DescribeCode(tree, layer, o.Image); isKnown {
		err = cluster.Get(ctx, protocol.PathCode, query, &found)
	}
	o.Image = found.Name
	return err
}

// findImage reports whether the cluster has an image. It returns an error if a pull is due and the registry does not offer the image.
func findImage(ctx context.Context, a *command.App, cluster *apiclient.Connection, text string, terms image.PullTerms) (isKnown bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	_, err = cluster.Docker.ImageInspect(ctx, text)
	name, unnamed := names.ParseNormalizedNamed(text)
	isPulled := terms.Policy == image.PullAlways || errdefs.IsNotFound(err) && terms.Policy != image.PullNever
	if isKnown = err == nil; !isPulled || unnamed != nil {
		return isKnown, err
	}
	auth, err := image.RegistryAuth(a, name)
	if err == nil {
		_, err = cluster.Docker.DistributionInspect(ctx, names.TagNameOnly(name).String(), auth)
	}
	if err != nil {
		return false, fmt.Errorf("image %s cannot be pulled: %s", text, command.Describe(err))
	}
	return isKnown, nil
}
