package fleet

import (
	"context"
	"encoding/json"

	"ddocker/api/local"
	"ddocker/api/types"
)

// Activities asks a node which of its containers run and sleep, by their IDs. It is the figure that decides who makes way.
func (a *Fleet) Activities(ctx context.Context, node string) (running map[string]types.Activity, err error) {
	body, err := a.Hosts.Get(ctx, node, local.PathActivities, nil)
	if err == nil {
		err = json.Unmarshal(body, &running)
	}
	return running, err
}
