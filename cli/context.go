package cli

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	"github.com/docker/cli/cli/config/configfile"
	dockercontext "github.com/docker/cli/cli/context"
	"github.com/docker/cli/cli/context/docker"
	"github.com/docker/cli/cli/context/store"
	"github.com/spf13/cobra"

	"ddocker/cli/platform"
)

const (
	// contextName is the name of the docker context for the cluster.
	contextName = "ddocker"
	// contextText is the description of that context.
	contextText = "All machines of the ddocker cluster"
)

func newContext(a *app) *cobra.Command {
	install := &cobra.Command{
		Use:   "install",
		Short: "Make plain docker use the cluster",
		Long: "Make plain docker, docker compose and every other tool that reads docker contexts\n" +
			"use the cluster, through this machine's agent or the one that -H names.\n\n" +
			"The command creates or updates the docker context \"ddocker\" and selects it.",
		Example:           "  ddocker context install\n  ddocker -H ssh://alice@gpu1 context install",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.installContext(c.Context()) },
	}
	uninstall := &cobra.Command{
		Use:               "uninstall",
		Short:             "Switch plain docker back to this machine's Docker Engine, and log out",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(*cobra.Command, []string) error { return a.uninstallContext(true) },
	}
	return newGroup("context", "Switch plain docker between the cluster and this machine's Docker Engine", install, uninstall)
}

// dockerContexts opens docker's configuration file and its store of contexts.
func (a *app) dockerContexts() (*configfile.ConfigFile, *store.ContextStore, error) {
	file, err := config.Load(a.dockerDir())
	if err != nil {
		return nil, nil, fmt.Errorf("read docker's configuration: %v", err) // not wrapped: describe would report a broken connection
	}
	return file, store.New(filepath.Join(a.dockerDir(), "contexts"), command.DefaultContextStoreConfig()), nil
}

func (a *app) installContext(ctx context.Context) error {
	endpoints, err := a.hosts()
	if err != nil {
		return err
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	if _, err := cluster.nodes(ctx); errdefs.IsNotFound(err) {
		return fmt.Errorf("%v is a Docker Engine, not a ddocker agent: name an agent with -H", endpoints[0])
	} else if err != nil {
		return err
	}
	if login := a.routedLogin(); login != nil {
		endpoints[0] = a.router.endpointForDocker(login)
	}
	file, contexts, err := a.dockerContexts()
	if err != nil {
		return err
	}
	if err := a.writeContext(contexts, endpoints[0]); err != nil {
		return fmt.Errorf("write docker's context %s: %w", contextName, err)
	}
	previous := cmp.Or(file.CurrentContext, command.DefaultContextName)
	if previous != contextName {
		file.CurrentContext = contextName
		if err := file.Save(); err != nil {
			return fmt.Errorf("select docker's context %s: %w", contextName, err)
		}
	}
	fmt.Fprintf(a.Stdout, "docker now uses the cluster at %v, by its context %q\n", endpoints[0].dockerHost(), contextName)
	if len(endpoints) > 1 {
		fmt.Fprintln(a.Stderr, "WARNING: a docker context names only one host: docker does not try the others when that host is down")
	}
	if previous == contextName {
		previous = command.DefaultContextName
	}
	fmt.Fprintf(a.Stderr, "To switch back for a while: docker context use %s; for good: ddocker context uninstall\n", previous)
	for _, name := range []string{"DOCKER_HOST", "DOCKER_CONTEXT"} {
		if value := a.Getenv(name); value != "" && value != contextName {
			fmt.Fprintf(a.Stderr, "WARNING: %s is set to %s in the environment, which overrides the context: unset it\n", name, value)
		}
	}
	return nil
}

// writeContext creates docker's context for the cluster, or replaces it.
func (a *app) writeContext(contexts *store.ContextStore, e endpoint) error {
	material, err := a.contextTLS(e)
	if err != nil {
		return err
	}
	if err := platform.MakePrivateDir(filepath.Dir(contexts.GetStorageInfo(contextName).TLSPath)); err != nil {
		return err
	}
	err = contexts.CreateOrUpdate(store.Metadata{
		Name:      contextName,
		Metadata:  command.DockerContext{Description: contextText},
		Endpoints: map[string]any{docker.DockerEndpoint: docker.EndpointMeta{Host: e.dockerHost()}},
	})
	if err != nil {
		return err
	}
	return contexts.ResetTLSMaterial(contextName, material)
}

// contextTLS returns the user's certificate for an agent that is reached over TCP, and nothing for
// other endpoints. docker checks that the agent's certificate names the host: it names the address
// that the agent advertises.
func (a *app) contextTLS(e endpoint) (*store.ContextTLSData, error) {
	material := &store.ContextTLSData{}
	if e.network != "tcp" {
		return material, nil
	}
	file := func(name string) string { return filepath.Join(a.certificates(), name) }
	data, err := dockercontext.TLSDataFromFiles(file("ca.pem"), file("cert.pem"), file("key.pem"))
	if err != nil {
		return nil, err
	}
	material.Endpoints = map[string]store.EndpointTLSData{docker.DockerEndpoint: *data.ToStoreTLSData()}
	return material, nil
}

// dockerHost returns the endpoint in docker's notation. For docker, ssh:// without a path means the
// host's plain engine, so the agent's socket is added.
func (e endpoint) dockerHost() string {
	if path, err := filepath.Abs(e.address); e.network == "unix" && err == nil {
		return "unix://" + path
	}
	if e.network == "ssh" && !strings.Contains(e.address, "/") {
		return e.String() + defaultSocket
	}
	return e.String()
}

// uninstallContext removes the login and docker's context. With advise, it says how to revoke the login's key.
func (a *app) uninstallContext(advise bool) error {
	login := readSSHLogin(a.ownDir())
	if out, err := a.logOut(); err != nil {
		return err
	} else if out {
		fmt.Fprintln(a.Stdout, "ddocker uses this machine's own agent again")
	}
	if advise && login != nil && time.Now().Before(login.Expires) {
		fmt.Fprintf(a.Stdout, "The cluster still accepts copies of the key. To revoke it, run on a host: ddocker user keys revoke %.12s\n", login.Key)
	}
	file, contexts, err := a.dockerContexts()
	if err != nil {
		return err
	}
	if file.CurrentContext == contextName {
		file.CurrentContext = ""
		if err := file.Save(); err != nil {
			return fmt.Errorf("select docker's default context: %w", err)
		}
	}
	if _, err := contexts.GetMetadata(contextName); errdefs.IsNotFound(err) {
		fmt.Fprintf(a.Stdout, "docker has no context %q: nothing to remove\n", contextName)
		return nil
	}
	if err := contexts.Remove(contextName); err != nil {
		return fmt.Errorf("remove docker's context %s: %w", contextName, err)
	}
	fmt.Fprintf(a.Stdout, "docker's context %q is removed; docker uses %q\n", contextName, cmp.Or(file.CurrentContext, command.DefaultContextName))
	return nil
}
