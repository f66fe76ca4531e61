package login

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	dockercommand "github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	"github.com/docker/cli/cli/config/configfile"
	dockercontext "github.com/docker/cli/cli/context"
	"github.com/docker/cli/cli/context/docker"
	"github.com/docker/cli/cli/context/store"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/platform"
	"ddocker/cli/syntax"
)

const (
	// ContextName is the name of the docker context for the cluster.
	ContextName = "ddocker"
	// contextText is the description of that context.
	contextText = "All machines of the ddocker cluster"
)

// NewContext returns the command "ddocker context".
func NewContext(a *command.App) *cobra.Command {
	install := &cobra.Command{
		Use:   "install",
		Short: "Make plain docker use the cluster",
		Long: "Make plain docker, docker compose and every other tool that reads docker contexts\n" +
			"use the cluster, through this machine's agent or the one that -H names.\n\n" +
			"The command creates or updates the docker context \"ddocker\" and selects it.",
		Example:           "  ddocker context install\n  ddocker -H ssh://alice@gpu1 context install",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return installContext(c.Context(), a) },
	}
	uninstall := &cobra.Command{
		Use:               "uninstall",
		Short:             "Switch plain docker back to this machine's Docker Engine, and log out",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(*cobra.Command, []string) error { return uninstallContext(a, true) },
	}
	return syntax.NewGroup("context", "Switch plain docker between the cluster and this machine's Docker Engine", install, uninstall)
}

// dockerContexts opens docker's configuration file and its store of contexts.
func dockerContexts(a *command.App) (*configfile.ConfigFile, *store.ContextStore, error) {
	file, err := config.Load(a.DockerDir())
	if err != nil {
		return nil, nil, fmt.Errorf("read docker's configuration: %v", err) // not wrapped: describe would report a broken connection
	}
	return file, store.New(filepath.Join(a.DockerDir(), "contexts"), dockercommand.DefaultContextStoreConfig()), nil
}

func installContext(ctx context.Context, a *command.App) error {
	endpoints, err := a.Hosts()
	if err != nil {
		return err
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	if _, err := cluster.Nodes(ctx); err != nil {
		return err
	}
	if login := a.RoutedLogin(); login != nil {
		endpoints[0] = a.Router.EndpointForDocker(login)
	}
	file, contexts, err := dockerContexts(a)
	if err != nil {
		return err
	}
	if err := writeContext(a, contexts, endpoints[0]); err != nil {
		return fmt.Errorf("write docker's context %s: %w", ContextName, err)
	}
	previous := cmp.Or(file.CurrentContext, dockercommand.DefaultContextName)
	if previous != ContextName {
		file.CurrentContext = ContextName
		if err := file.Save(); err != nil {
			return fmt.Errorf("select docker's context %s: %w", ContextName, err)
		}
	}
	fmt.Fprintf(a.Stdout, "docker now uses the cluster at %v, by its context %q\n", endpoints[0].DockerHost(), ContextName)
	if len(endpoints) > 1 {
		fmt.Fprintln(a.Stderr, "WARNING: a docker context names only one host: docker does not try the others when that host is down")
	}
	if previous == ContextName {
		previous = dockercommand.DefaultContextName
	}
	fmt.Fprintf(a.Stderr, "To switch back for a while: docker context use %s; for good: ddocker context uninstall\n", previous)
	for _, name := range []string{"DOCKER_HOST", "DOCKER_CONTEXT"} {
		if value := a.Getenv(name); value != "" && value != ContextName {
			fmt.Fprintf(a.Stderr, "WARNING: %s is set to %s in the environment, which overrides the context: unset it\n", name, value)
		}
	}
	return nil
}

// writeContext creates docker's context for the cluster, or replaces it.
func writeContext(a *command.App, contexts *store.ContextStore, e command.Endpoint) error {
	material, err := contextTLS(a, e)
	if err != nil {
		return err
	}
	if err := platform.MakePrivateDir(filepath.Dir(contexts.GetStorageInfo(ContextName).TLSPath)); err != nil {
		return err
	}
	err = contexts.CreateOrUpdate(store.Metadata{
		Name:      ContextName,
		Metadata:  dockercommand.DockerContext{Description: contextText},
		Endpoints: map[string]any{docker.DockerEndpoint: docker.EndpointMeta{Host: e.DockerHost()}},
	})
	if err != nil {
		return err
	}
	return contexts.ResetTLSMaterial(ContextName, material)
}

// contextTLS returns the user's certificate for an agent that is reached over TCP, and nothing for
// other endpoints. docker checks that the agent's certificate names the host: it names the address
// that the agent advertises.
func contextTLS(a *command.App, e command.Endpoint) (*store.ContextTLSData, error) {
	material := &store.ContextTLSData{}
	if e.Network != "tcp" {
		return material, nil
	}
	file := func(name string) string { return filepath.Join(a.Certificates(), name) }
	data, err := dockercontext.TLSDataFromFiles(file("ca.pem"), file("cert.pem"), file("key.pem"))
	if err != nil {
		return nil, err
	}
	material.Endpoints = map[string]store.EndpointTLSData{docker.DockerEndpoint: *data.ToStoreTLSData()}
	return material, nil
}

// uninstallContext removes the login and docker's context. With advise, it says how to revoke the login's key.
func uninstallContext(a *command.App, advise bool) error {
	login := command.ReadSSHLogin(a.OwnDir())
	if out, err := logOut(a); err != nil {
		return err
	} else if out {
		fmt.Fprintln(a.Stdout, "ddocker uses this machine's own agent again")
	}
	if advise && login != nil && time.Now().Before(login.Expires) {
		fmt.Fprintf(a.Stdout, "The cluster still accepts copies of the key. To revoke it, run on a host: ddocker user keys revoke %.12s\n", login.Key)
	}
	file, contexts, err := dockerContexts(a)
	if err != nil {
		return err
	}
	if file.CurrentContext == ContextName {
		file.CurrentContext = ""
		if err := file.Save(); err != nil {
			return fmt.Errorf("select docker's default context: %w", err)
		}
	}
	if _, err := contexts.GetMetadata(ContextName); errdefs.IsNotFound(err) {
		fmt.Fprintf(a.Stdout, "docker has no context %q: nothing to remove\n", ContextName)
		return nil
	}
	if err := contexts.Remove(ContextName); err != nil {
		return fmt.Errorf("remove docker's context %s: %w", ContextName, err)
	}
	fmt.Fprintf(a.Stdout, "docker's context %q is removed; docker uses %q\n", ContextName, cmp.Or(file.CurrentContext, dockercommand.DefaultContextName))
	return nil
}

// ContextArchive returns a docker context in the format of "docker context import". docker uses the
// first host only, "ddocker login" all of them.
func ContextArchive(hosts []string, ca, cert, key []byte) ([]byte, error) {
	meta, err := json.Marshal(map[string]any{
		"Name": ContextName, "Metadata": map[string]any{"Description": contextText, "Hosts": strings.Join(hosts, ",")},
		"Endpoints": map[string]any{"docker": map[string]any{"Host": hosts[0], "SkipTLSVerify": false}},
	})
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range []struct {
		name string
		text []byte
	}{{"meta.json", meta}, {archiveTLS + "ca.pem", ca}, {archiveTLS + "cert.pem", cert}, {archiveTLS + "key.pem", key}} {
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: 0o600, Size: int64(len(f.text))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.text); err != nil {
			return nil, err
		}
	}
	err = w.Close()
	return b.Bytes(), err
}
