package survey

import (
	"context"
	"fmt"

	"ddocker/machine/engine"
)

// ListVersions returns the versions of the engine's components, and the drivers that it uses.
func ListVersions(ctx context.Context, e *engine.Engine) (map[string]string, error) {
	c, err := e.Client(ctx)
	if err != nil {
		return nil, err
	}
	info, err := c.Info(ctx)
	if err != nil {
		return nil, err
	}
	versions := map[string]string{
		"cgroups": fmt.Sprintf("v%s, %s", info.CgroupVersion, info.CgroupDriver),
		"storage": info.Driver,
		"runtime": info.DefaultRuntime,
	}
	server, err := c.ServerVersion(ctx)
	for _, component := range server.Components {
		versions[component.Name] = component.Version
	}
	return versions, err
}
