package login

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// ExtendLogout lets docker's logout end the login to the cluster, or say that this login stays.
func ExtendLogout(a *command.App, logout *cobra.Command) {
	prepare, registry := logout.PreRunE, logout.RunE
	logout.Short = "Log out from a registry, or with --cluster from the cluster"
	logout.Long = "Log out from a registry. Without an argument, that is Docker Hub. You stay logged in to the cluster.\n\n" +
		"With --cluster, end the login to the cluster instead: revoke its key, and remove the key and\n" +
		"docker's context \"ddocker\" from this machine. If the login was made with a file, that file\n" +
		"stops working on all machines. To keep the file valid, use \"ddocker context uninstall\"."
	logout.Example = "  ddocker logout --cluster\n  ddocker logout registry.example.org"
	cluster := logout.Flags().Bool("cluster", false, "End the login to the cluster, and revoke its key")
	logout.PreRunE = func(c *cobra.Command, args []string) error {
		if *cluster && len(args) > 0 {
			return syntax.UsageError{Command: c, Code: 1, Message: "--cluster takes no registry: log out from the registry with a separate command"}
		} else if *cluster {
			return nil
		}
		if hosts := a.LoggedIn(); hosts != "" {
			a.Warn(fmt.Sprintf(`this machine stays logged in to the cluster at %s. "ddocker logout --cluster" ends that login and revokes its key; `+
				`"ddocker context uninstall" only removes the key from this machine`, hosts))
		}
		return prepare(c, args)
	}
	logout.RunE = func(c *cobra.Command, args []string) error {
		if *cluster {
			return endLogin(c.Context(), a)
		}
		return registry(c, args)
	}
}

// endLogin revokes the key of the login and removes its files. The files go also if the cluster cannot be reached: the
// user may be about to leave this machine.
func endLogin(ctx context.Context, a *command.App) error {
	if a.LoggedIn() == "" {
		fmt.Fprintln(a.Stderr, "This machine has no login to a cluster.")
		return uninstallContext(a, false)
	}
	failed := revokeLogin(ctx, a)
	if ctx.Err() != nil {
		return failed
	}
	return errors.Join(uninstallContext(a, false), failed)
}

func revokeLogin(ctx context.Context, a *command.App) error {
	own := a.OwnDir()
	pair, err := tls.LoadX509KeyPair(filepath.Join(own, "cert.pem"), filepath.Join(own, "key.pem"))
	if err != nil {
		return fmt.Errorf(`the key was not revoked, because it cannot be read (%v): find it with "ddocker user keys" on a host`, err)
	}
	if time.Now().After(pair.Leaf.NotAfter) {
		return nil
	}
	id := fmt.Sprintf("%.12s", command.HashKey(pair.Leaf.RawSubjectPublicKeyInfo))
	a.Host, a.Tried = a.LoggedIn(), own // the login's cluster, whatever -H and the environment say
	cluster, err := a.Connect()
	if err == nil {
		_, err = cluster.Read(ctx, http.MethodDelete, protocol.FillPath(protocol.PathUserKey, id), nil, nil)
	}
	if err != nil {
		return fmt.Errorf(`the cluster has not confirmed that key %s is revoked, so a copy of it may still work: run "ddocker user keys revoke %[1]s" on a host (%s)`, id, command.Describe(err))
	}
	fmt.Fprintf(a.Stdout, "Key %s of %s is revoked\n", id, pair.Leaf.Subject.CommonName)
	return nil
}
