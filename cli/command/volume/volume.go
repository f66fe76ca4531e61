package volume

import (
	dockercommand "github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/approval"
)

// Extend adds the cluster's own subcommands to docker's "volume".
func Extend(a *command.App, docker dockercommand.Cli, volume, cp *cobra.Command) {
	if ls, _, err := volume.Find([]string{"ls"}); err == nil {
		extendVolumeList(a, docker, ls)
	}
	if rm, _, err := volume.Find([]string{"rm"}); err == nil {
		approval.AddPreview(a, rm, approval.PlanDelete("/volumes/{}"))
	}
	if prune, _, err := volume.Find([]string{"prune"}); err == nil {
		delete(prune.Flag("all").Annotations, "version") // the agent does what old engines cannot
	}
	volume.AddCommand(newVolumeMove(a), newVolumeBackup(a), newVolumeRestore(a), newVolumeCopy(a, cp))
}
