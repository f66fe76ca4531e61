package agent

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/doctor/report"
	"ddocker/internal/systemd"
	"ddocker/machine/freezer"
	"ddocker/machine/gpu"
	"ddocker/network/mesh/names"
)

const agentHelp = `Run the agent, which makes this machine's Docker Engine part of a cluster.

The first start creates a new cluster, unless --join and --token are given: then
this machine joins the cluster of that host. Later starts need neither flag, even
if the machine has a new address. Containers keep running when the agent stops.

The agent needs one port, for both TCP and UDP. All traffic on it is encrypted.
Remote clients use the Docker API on this port, with a certificate of the
cluster. Local users in the group "ddocker" use the unix socket. Multi-host
networks also need UDP port 7723.

Without root, the data and the socket are in ~/.local/state/ddocker/HOSTNAME,
and the user administers the cluster that the agent creates.

Every flag can also be set in the environment: DDOCKER_DATA_DIR sets --data-dir.`

const agentExamples = `  # the first machine
  sudo ddocker agent

  # every other machine; the token is printed by "ddocker token" on the first
  sudo ddocker agent --join gpu1 --token ddt1-...`

// Commands returns the commands that run the agent and its parts. Version is that of ddocker.
func Commands(version string) []*cobra.Command {
	return []*cobra.Command{agentCommand(version), nvmlCommand(), freezeCommand(), deviceCommand(), cudaCommand(), recordCommand(), isolateCommand(), dismantleCommand()}
}

// nvmlCommand returns the hidden command that the agent runs to read GPUs. NVIDIA's library may
// crash; then only this process ends, and not the agent.
func nvmlCommand() *cobra.Command {
	return &cobra.Command{
		Use: "nvml-child", Hidden: true, Args: cobra.NoArgs, SilenceUsage: true,
		RunE: func(c *cobra.Command, _ []string) error {
			return gpu.Child(c.Context(), c.OutOrStdout())
		},
	}
}

// freezeCommand returns the hidden command that freezes containers for the agent, and thaws them whatever becomes of the agent.
func freezeCommand() *cobra.Command {
	return &cobra.Command{
		Use: freezer.Command, Hidden: true, Args: cobra.MinimumNArgs(1), SilenceUsage: true,
		RunE: func(c *cobra.Command, args []string) error {
			return freezer.Child(c.InOrStdin(), c.OutOrStdout(), args[0], args[1:])
		},
	}
}

func agentCommand(version string) *cobra.Command {
	cfg := link.Config{Version: version}
	var level string
	c := &cobra.Command{
		Use: "agent", Short: "Run the agent of this machine",
		Long: agentHelp, Example: agentExamples, Args: cobra.NoArgs, SilenceUsage: true,
		PreRunE: func(c *cobra.Command, _ []string) error { return fromEnvironment(c.LocalNonPersistentFlags()) },
		RunE: func(c *cobra.Command, _ []string) (err error) {
			var l slog.Level
			if err := l.UnmarshalText([]byte(level)); err != nil {
				return fmt.Errorf("--log-level %q: must be debug, info, warn or error", level)
			}
			recent := &report.Log{Dir: cfg.DataDir}
			cfg.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(recent, os.Stderr), &slog.HandlerOptions{Level: l}))
			cfg.Net, cfg.RelayNet = link.NodeNetwork(), link.RelayNetwork()
			if cfg.Crash, err = crashPoint(os.Getenv(crashVariable)); err != nil {
				return err
			}
			systemd.Protect()
			if os.Geteuid() != 0 {
				if err := prepareWithoutRoot(&cfg); err != nil {
					refuseClients(err)
					return err
				}
			}
			if err := freezer.ThawAll(freezer.Notes); err != nil {
				cfg.Logger.Error("containers that were paused for a backup may still be frozen", "err", err)
			}
			err = runAgent(c.Context(), cfg)
			if err != nil {
				slog.New(slog.NewTextHandler(recent, nil)).Error("the agent has ended", "err", err)
			}
			// If the agent did not get as far as its stored sockets, the engine must answer in containers.
			names.New(names.Config{Logger: cfg.Logger}).Close()
			var left *membership.Departure
			if err != nil && refuseClients(err) && errors.As(err, &left) && left.Left {
				cfg.Logger.Error("the agent does not start", "err", err)
				return nil // a client made systemd start the agent: systemd must not try again
			}
			return err
		},
	}
	host, _ := os.Hostname() // without a host name, the user has to set --name
	host, _, _ = strings.Cut(host, ".")
	f := c.Flags()
	f.StringVar(&cfg.DataDir, "data-dir", defaultDataDir(), "keep certificates and the cluster's state in this `directory`")
	f.StringVar(&cfg.Listen, "listen", ":"+link.DefaultPort, "listen on this `address`, TCP and UDP")
	f.StringVar(&cfg.Advertise, "advertise", "", "`address` at which other hosts reach this host (default: this machine's address, with the port of --listen)")
	f.StringVar(&cfg.Socket, "socket", defaultSocket(), "serve local clients on this unix socket `path`")
	f.StringVar(&cfg.InfoFile, "config", "", "`info.json` with the settings for a new cluster, and with hosts to try when rejoining")
	f.StringVar(&cfg.DockerHost, "docker-host", "", "`address` of this machine's Docker Engine (default: DOCKER_HOST, or unix:///var/run/docker.sock)")
	f.StringVar(&cfg.Name, "name", host, "`name` of this host, unique in the cluster")
	f.StringVar(&cfg.Join, "join", "", "join the cluster of this `host[:port]`")
	f.StringVar(&cfg.Token, "token", "", "join `token`, as \"ddocker token\" prints it")
	f.StringVar(&level, "log-level", "info", "lowest level of messages to log: debug, info, warn or error")
	// The manual pages must not name the home of the user who builds them.
	f.Lookup("data-dir").DefValue, f.Lookup("socket").DefValue = systemDataDir, systemSocket
	return c
}

func variableOf(flag string) string {
	return "DDOCKER_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// fromEnvironment sets the flags that are missing on the command line from environment variables,
// such as DDOCKER_DATA_DIR for --data-dir.
func fromEnvironment(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		key := variableOf(f.Name)
		value, ok := os.LookupEnv(key)
		if f.Name == "docker-host" && !ok {
			value, ok = os.LookupEnv("DOCKER_HOST")
		}
		if ok && value != "" && !f.Changed && err == nil {
			if err = flags.Set(f.Name, value); err != nil {
				err = fmt.Errorf("%s: %w", key, err)
			}
		}
	})
	return err
}
