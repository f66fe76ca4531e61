package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"ddocker/protocol"
)

// checkedClient is the client through which all creates go. It refuses those that the cluster would misunderstand.
type checkedClient struct {
	client.APIClient
	a *app
}

// check refuses a request with paths of a laptop, or with something that the agent would ignore.
func (c checkedClient) check(ctx context.Context, request client.ContainerCreateOptions) (err error) {
	if err = c.a.refuseLaptopPaths(request.HostConfig); err == nil && request.Config.Labels[protocol.LabelSecrets] != "" {
		err = requireFeature(ctx, c, protocol.FeatureSecrets, "--secret")
	}
	if err == nil && request.Config.Labels[protocol.LabelBackup] != "" {
		err = requireFeature(ctx, c, protocol.FeatureBackup, "--backup")
	}
	if pause := request.Config.Labels[protocol.LabelBackupPause]; err == nil && pause != "" && pause != "false" {
		err = requireFeature(ctx, c, protocol.FeaturePause, "--pause")
	}
	if delay, set := request.Config.Labels[protocol.LabelFailover]; err == nil && set && delay != "false" {
		err = requireFeature(ctx, c, protocol.FeatureFailover, "--failover")
	}
	if _, set := request.Config.Labels[protocol.LabelAccount]; err == nil && set {
		err = requireFeature(ctx, c, protocol.FeatureAccounts, "the label "+protocol.LabelAccount)
	}
	if err == nil {
		err = checkShare(ctx, c, request.HostConfig.DeviceRequests, deviceOptions)
	}
	return err
}

// checkShare refuses requests for GPUs if one asks for a share and the agent is too old for that.
func checkShare[R any](ctx context.Context, agent client.APIClient, requests []R, options func(R) map[string]string) error {
	if !slices.ContainsFunc(requests, func(r R) bool { return options(r)[protocol.OptionShare] != "" }) {
		return nil
	}
	return requireFeature(ctx, agent, protocol.FeatureShares, "shares of a GPU")
}

func deviceOptions(r container.DeviceRequest) map[string]string { return r.Options }
func gpuOptions(r protocol.GPURequest) map[string]string        { return r.Options }

// ContainerCreate checks the request, and sends it.
func (c checkedClient) ContainerCreate(ctx context.Context, request client.ContainerCreateOptions) (none client.ContainerCreateResult, err error) {
	if err := c.check(ctx, request); err != nil {
		return none, err
	}
	var local []string
	if c.a.mayShareFiles() {
		request.HostConfig, local = requireLocalPaths(*request.HostConfig)
	}
	c.a.lingers.Store(true) // the container may have to be removed, or get the signal
	created, err := c.APIClient.ContainerCreate(ctx, request)
	if err != nil {
		err = adviseOnLocalPaths(err, local)
	}
	return created, err
}

// hasFeature reports whether the agent has a feature. One that lacks it would ignore what asks for it.
func hasFeature(ctx context.Context, agent client.APIClient, feature protocol.Feature) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var head answerHead
	_, err := agent.Ping(head.record(ctx), client.PingOptions{})
	return slices.Contains(strings.Split(head.header.Get(protocol.HeaderFeatures), ","), string(feature)), err
}

// requireFeature returns an error unless the agent has the feature, which the user knows as what.
func requireFeature(ctx context.Context, agent client.APIClient, feature protocol.Feature, what string) error {
	has, err := hasFeature(ctx, agent, feature)
	if err == nil && !has {
		err = fmt.Errorf("the agent is too old for %s, so nothing was done: %s", what, adviseUpgrade)
	}
	return err
}
