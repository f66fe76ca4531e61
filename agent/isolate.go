package agent

import (
	"cmp"
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/spf13/cobra"

	"ddocker/network/isolation"
)

// fileBridge is the file in the data directory that remembers the engine's default bridge.
const fileBridge = "bridge.json"

func newGuard(dataDir string, log *slog.Logger) *isolation.Guard {
	return isolation.New(filepath.Join(dataDir, fileBridge), log)
}

// isolateCommand returns the hidden command that ddocker.socket runs at a boot. The engine starts containers before the agent runs.
func isolateCommand() *cobra.Command {
	return &cobra.Command{
		Use: "isolate", Hidden: true, Args: cobra.NoArgs, SilenceUsage: true,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			// Setup enables the unit after its first start, and without a reload. If systemd were asked about the unit before,
			// it would go on showing it as disabled.
			var settings agentSettings
			if unitEnabled(c.Context()) {
				settings, err = findSettings("") // without the unit's settings, the default directory is still worth a try
			}
			return errors.Join(err, newGuard(cmp.Or(settings.dataDir, defaultDataDir()), slog.Default()).Restore())
		},
	}
}
