package login

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/platform"
)

const (
	// loginLimit is the largest accepted login file, in bytes.
	loginLimit = 1 << 20
	// archiveTLS is the directory of the certificates in the archive of a docker context.
	archiveTLS = "tls/docker/"
)

// certificateFiles returns the names of the files that a client needs to authenticate.
func certificateFiles() []string { return []string{"ca.pem", "cert.pem", "key.pem"} }

// loginFiles returns the names of all files that a login may have.
func loginFiles() []string {
	return append(certificateFiles(), command.SSHLoginFile, command.SparesFile, command.RouteFile, command.HostsFile)
}

// ExtendLogin lets docker's login also accept a host to reach with ssh, or a file that "user add" wrote.
func ExtendLogin(a *command.App, login *cobra.Command) {
	prepare, registry := login.PreRunE, login.RunE
	login.Use = "login [OPTIONS] [ssh://HOST|FILE|SERVER]"
	login.Short = "Log in to the cluster (over ssh or with a login file), or to a registry"
	login.Long = "Log in to the cluster. From then on, ddocker on this machine uses the cluster as you. So does " +
		"docker, through its context \"ddocker\". Log out with \"ddocker logout --cluster\".\n\n" +
		"With ssh://[USER@]HOST[:PORT], you log in with your account on that host, which must be in the group ddocker. " +
		"The login lasts 30 days. It also sets up ssh to your containers, like \"ddocker ssh --install\".\n\n" +
		"FILE is a login file that an administrator created with \"ddocker user add\"; \"-\" reads the file from standard input.\n\n" +
		"Any other argument is the registry to log in to. Without an argument, that is Docker Hub."
	login.Example = "  ddocker login ssh://gpu1\n  ddocker login alice.ddocker.tar\n  ssh root@gpu1 ddocker user add alice -o - | ddocker login -"
	login.ValidArgsFunction = nil // files
	login.PreRunE = func(c *cobra.Command, args []string) error {
		if len(args) == 1 && (strings.HasPrefix(args[0], "ssh://") || isFile(args[0])) {
			return nil
		}
		return prepare(c, args)
	}
	login.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 1 && strings.HasPrefix(args[0], "ssh://") {
			return loginThroughSSH(c.Context(), a, args[0])
		}
		if len(args) == 1 && isFile(args[0]) {
			return runLogin(c.Context(), a, args[0])
		}
		return registry(c, args)
	}
}

// isFile reports whether the argument means a file. No registry has such a name.
func isFile(name string) bool {
	info, err := os.Stat(name)
	return name == "-" || strings.HasSuffix(name, ".tar") || err == nil && !info.IsDir()
}

func runLogin(ctx context.Context, a *command.App, file string) error {
	text, err := a.ReadLimited(file, loginLimit)
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	hosts, user, files, err := readLogin(text)
	if err != nil {
		return fmt.Errorf("log in: %s is not a file that \"ddocker user add\" wrote: %w", file, err)
	}
	own := a.OwnDir()
	if err := platform.MakePrivateDir(own); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	trial, err := os.MkdirTemp(own, ".login-") // keeps the previous login until the new one works
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	defer os.RemoveAll(trial)
	files[command.HostsFile] = []byte(hosts + "\n")
	if err := writeFiles(trial, files); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	a.Host, a.Tried = hosts, trial
	if err := installContext(ctx, a); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	if err := keepLogin(a, trial); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	fmt.Fprintf(a.Stdout, "ddocker now uses the cluster at %s, as %s\n", hosts, user)
	warnOfOverride(a)
	return nil
}

func warnOfOverride(a *command.App) {
	for _, name := range []string{"DDOCKER_HOST", "DOCKER_CERT_PATH"} {
		if a.Getenv(name) != "" {
			a.Warn(name + " is set in the environment, which overrides the login: unset it")
		}
	}
}

func writeFiles(dir string, files map[string][]byte) error {
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// keepLogin replaces the user's login by the one in a directory.
func keepLogin(a *command.App, dir string) error {
	for _, name := range loginFiles() {
		err := os.Rename(filepath.Join(dir, name), filepath.Join(a.OwnDir(), name))
		if os.IsNotExist(err) {
			err = os.Remove(filepath.Join(a.OwnDir(), name))
		}
		if err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	return nil
}

// readLogin reads the archive of a docker context. It returns the hosts of the cluster, the name of
// the user, and the files with which that user authenticates.
func readLogin(text []byte) (hosts, user string, files map[string][]byte, err error) {
	all := map[string][]byte{}
	left := int64(loginLimit) // a sparse member is larger than the archive
	for r := tar.NewReader(bytes.NewReader(text)); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		}
		if err == nil && h.Size > left {
			return "", "", nil, fmt.Errorf("its content has more than %d bytes", loginLimit)
		}
		if err == nil {
			all[h.Name], err = io.ReadAll(r)
			left -= int64(len(all[h.Name]))
		}
		if err != nil {
			return "", "", nil, fmt.Errorf("read it as a tar archive: %v", err) // not wrapped: describe would report a broken connection
		}
	}
	var meta struct {
		Metadata  struct{ Hosts string }
		Endpoints map[string]struct{ Host string }
	}
	if err := json.Unmarshal(all["meta.json"], &meta); err != nil {
		return "", "", nil, fmt.Errorf("read its meta.json: %w", err)
	}
	hosts = cmp.Or(meta.Metadata.Hosts, meta.Endpoints["docker"].Host)
	if hosts == "" {
		return "", "", nil, errors.New("it names no host")
	}
	if _, err := command.ParseHosts(hosts); err != nil {
		return "", "", nil, err
	}
	files = map[string][]byte{}
	for _, name := range certificateFiles() {
		if files[name] = all[archiveTLS+name]; files[name] == nil {
			return "", "", nil, fmt.Errorf("it has no %s", name)
		}
	}
	pair, err := tls.X509KeyPair(files["cert.pem"], files["key.pem"])
	if err != nil {
		return "", "", nil, err
	}
	return hosts, pair.Leaf.Subject.CommonName, files, nil
}

// logOut removes the login. It reports whether there was one.
func logOut(a *command.App) (done bool, err error) {
	if a.LoggedIn() == "" {
		return false, nil
	}
	for _, name := range loginFiles() {
		if err := os.Remove(filepath.Join(a.OwnDir(), name)); err != nil && !os.IsNotExist(err) {
			return false, fmt.Errorf("end the login: %w", err)
		}
	}
	return true, nil
}
