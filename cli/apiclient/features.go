package apiclient

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"ddocker/protocol"
)

// Creator is a client of Docker's API that checks each create before it sends it.
type Creator interface {
	client.APIClient
	// Check returns the error with which ContainerCreate would refuse to send the request.
	Check(ctx context.Context, request client.ContainerCreateOptions) error
}

// CheckShare refuses requests for GPUs if one asks for a share and the agent is too old for that.
func CheckShare[R any](ctx context.Context, agent client.APIClient, requests []R, options func(R) map[string]string) error {
	if !slices.ContainsFunc(requests, func(r R) bool { return options(r)[protocol.OptionShare] != "" }) {
		return nil
	}
	return RequireFeature(ctx, agent, protocol.FeatureShares, "shares of a GPU")
}

// DeviceOptions lets [CheckShare] read Docker's requests.
func DeviceOptions(r container.DeviceRequest) map[string]string { return r.Options }

// GPUOptions lets [CheckShare] read the cluster's own requests.
func GPUOptions(r protocol.GPURequest) map[string]string { return r.Options }

// HasFeature reports whether the agent has a feature. One that lacks it would ignore what asks for it.
func HasFeature(ctx context.Context, agent client.APIClient, feature protocol.Feature) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, ReadTimeout)
	defer cancel()
	var head AnswerHead
	_, err := agent.Ping(head.Record(ctx), client.PingOptions{})
	return slices.Contains(strings.Split(head.Header.Get(protocol.HeaderFeatures), ","), string(feature)), err
}

// RequireFeature returns an error unless the agent has the feature, which the user knows as what.
func RequireFeature(ctx context.Context, agent client.APIClient, feature protocol.Feature, what string) error {
	has, err := HasFeature(ctx, agent, feature)
	if err == nil && !has {
		err = fmt.Errorf("the agent is too old for %s, so nothing was done: %s", what, AdviseUpgrade)
	}
	return err
}
