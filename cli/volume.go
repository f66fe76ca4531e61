package cli

import (
	"context"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
)

// extendVolume adds the cluster's own subcommands to docker's "volume".
func (a *app) extendVolume(docker command.Cli, volume, cp *cobra.Command) {
	if ls, _, err := volume.Find([]string{"ls"}); err == nil {
		a.extendVolumeList(docker, ls)
	}
	if prune, _, err := volume.Find([]string{"prune"}); err == nil {
		delete(prune.Flag("all").Annotations, "version") // the agent does what old engines cannot
	}
	volume.AddCommand(newVolumeMove(a), newVolumeBackup(a), newVolumeRestore(a), newVolumeCopy(a, cp))
}

func volumeNames(ctx context.Context, c *connection) (names []string, err error) {
	var list struct{ Volumes []struct{ Name string } }
	err = c.get(ctx, "/volumes", nil, &list)
	for _, v := range list.Volumes {
		names = append(names, v.Name)
	}
	return names, err
}
