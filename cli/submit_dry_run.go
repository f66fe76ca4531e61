package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/containerd/errdefs"
	names "github.com/distribution/reference"

	"ddocker/cli/code"
	"ddocker/cli/jobs"
	"ddocker/protocol"
)

// rehearse lists what submit would do, and then refuses what submit would refuse. It changes nothing.
func (a *app) rehearse(ctx context.Context, o *submitOptions, points []jobs.Point, tree *code.Tree) error {
	listed := *o
	if err := a.writePlan(&listed, points, tree); err != nil {
		return err
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	missing, err := a.prepareJob(ctx, cluster, o, points, tree)
	if isUnreachable(err) {
		a.warn("the job is not checked against the cluster: " + describe(err))
		return nil
	}
	if err != nil || len(missing) == 0 {
		return err
	}
	o.image = listed.image // the image with the directory does not exist yet
	if err := cluster.creator.check(ctx, o.memberRequest(missing[0])); err != nil {
		return err
	}
	cluster.variables = a.variables().Encode()
	members, requests := make([]string, len(missing)), map[string]jobs.Point{}
	for i, p := range missing {
		members[i], requests[o.memberName(p)] = o.memberName(p), p
	}
	try := func(member string) error {
		err := cluster.tryCreate(ctx, o.memberRequest(requests[member]), url.Values{"name": {member}, "check": {"1"}}, &protocol.Explanation{})
		if err != nil {
			return errors.New(describe(err)) // a missing network is a refusal, too
		}
		return nil
	}
	if err := try(members[0]); err != nil { // what is wrong with the first member is mostly wrong with all
		return err
	}
	return changeMembers(members[1:], try)
}

// checkImage is [app.prepareImage] for a dry run: it pulls and sends nothing. With a tree, o gets the image that has the tree
// if the cluster has one.
func (a *app) checkImage(ctx context.Context, cluster *connection, o *createOptions, tree *code.Tree) error {
	isKnown, err := a.findImage(ctx, cluster, o.image, o.pull)
	if err != nil || tree == nil {
		return err
	}
	tree.Confirmed = tree.Confirmed || isTerminal(a.Stdin) && isTerminal(a.Stderr) // submit would ask
	if err := a.checkCodeSize(ctx, tree); err != nil {
		return err
	}
	layer, err := tree.Pack(ctx)
	if err != nil {
		return err
	}
	defer layer.Close()
	var found protocol.CodeImage
	if query, _ := describeCode(tree, layer, o.image); isKnown {
		err = cluster.get(ctx, protocol.PathCode, query, &found)
	}
	o.image = found.Name
	return err
}

// findImage reports whether the cluster has an image. It returns an error if a pull is due and the registry does not offer the image.
func (a *app) findImage(ctx context.Context, cluster *connection, text string, terms pullTerms) (isKnown bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	_, err = cluster.docker.ImageInspect(ctx, text)
	name, unnamed := names.ParseNormalizedNamed(text)
	isPulled := terms.policy == pullAlways || errdefs.IsNotFound(err) && terms.policy != pullNever
	if isKnown = err == nil; !isPulled || unnamed != nil {
		return isKnown, err
	}
	auth, err := a.registryAuth(name)
	if err == nil {
		_, err = cluster.docker.DistributionInspect(ctx, names.TagNameOnly(name).String(), auth)
	}
	if err != nil {
		return false, fmt.Errorf("image %s cannot be pulled: %s", text, describe(err))
	}
	return isKnown, nil
}
