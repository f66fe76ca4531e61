package command

import (
	"context"

	"github.com/moby/moby/client"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
)

// checkedClient is the client through which all creates go. It refuses those that the cluster would misunderstand.
type checkedClient struct {
	client.APIClient
	a *App
}

// Check refuses a request with paths of a laptop, or with something that the agent would ignore.
func (c checkedClient) Check(ctx context.Context, request client.ContainerCreateOptions) (err error) {
	if err = c.a.RefuseLaptopPaths(request.HostConfig); err == nil && request.Config.Labels[protocol.LabelSecrets] != "" {
		err = apiclient.RequireFeature(ctx, c, protocol.FeatureSecrets, "--secret")
	}
	if err == nil && request.Config.Labels[protocol.LabelBackup] != "" {
		err = apiclient.RequireFeature(ctx, c, protocol.FeatureBackup, "--backup")
	}
	if pause := request.Config.Labels[protocol.LabelBackupPause]; err == nil && pause != "" && pause != "false" {
		err = apiclient.RequireFeature(ctx, c, protocol.FeaturePause, "--pause")
	}
	if err == nil && request.Config.Labels[protocol.LabelBackupKeep] != "" {
		err = apiclient.RequireFeature(ctx, c, protocol.FeaturePoints, "--keep")
	}
	if delay, set := request.Config.Labels[protocol.LabelFailover]; err == nil && set && delay != "false" {
		err = apiclient.RequireFeature(ctx, c, protocol.FeatureFailover, "--failover")
	}
	if err == nil && request.Config.Labels[protocol.LabelData] != "" {
		err = apiclient.RequireFeature(ctx, c, protocol.FeatureDatasets, "--data")
	}
	if _, set := request.Config.Labels[protocol.LabelAccount]; err == nil && set {
		err = apiclient.RequireFeature(ctx, c, protocol.FeatureAccounts, "the label "+protocol.LabelAccount)
	}
	if err == nil {
		err = apiclient.CheckShare(ctx, c, request.HostConfig.DeviceRequests, apiclient.DeviceOptions)
	}
	return err
}

// ContainerCreate checks the request, and sends it.
func (c checkedClient) ContainerCreate(ctx context.Context, request client.ContainerCreateOptions) (none client.ContainerCreateResult, err error) {
	if err := c.Check(ctx, request); err != nil {
		return none, err
	}
	var local []string
	if c.a.mayShareFiles() {
		request.HostConfig, local = requireLocalPaths(*request.HostConfig)
	}
	c.a.Lingers.Store(true) // the container may have to be removed, or get the signal
	created, err := c.APIClient.ContainerCreate(ctx, request)
	if err != nil {
		err = adviseOnLocalPaths(err, local)
	}
	return created, err
}
