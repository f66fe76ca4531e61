package cli

import (
	"archive/tar"
	"bytes"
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

	"ddocker/cli/platform"
)

const (
	// loginLimit is the largest accepted login file, in bytes.
	loginLimit = 1 << 20
	// hostsFile is the file in which a login stores the cluster's hosts, next to its certificates.
	hostsFile = "hosts"
	// archiveTLS is the directory of the certificates in the archive of a docker context.
	archiveTLS = "tls/docker/"
)

// certificateFiles returns the names of the files that a client needs to authenticate.
func certificateFiles() []string { return []string{"ca.pem", "cert.pem", "key.pem"} }

// loginFiles returns the names of all files that a login may have.
func loginFiles() []string {
	return append(certificateFiles(), sshLoginFile, sparesFile, routeFile, hostsFile)
}

// extendLogin lets docker's login also accept a host to reach with ssh, or a file that "user add" wrote.
func (a *app) extendLogin(login *cobra.Command) {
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
			return a.loginThroughSSH(c.Context(), args[0])
		}
		if len(args) == 1 && isFile(args[0]) {
			return a.login(c.Context(), args[0])
		}
		return registry(c, args)
	}
}

// isFile reports whether the argument means a file. No registry has such a name.
func isFile(name string) bool {
	info, err := os.Stat(name)
	return name == "-" || strings.HasSuffix(name, ".tar") || err == nil && !info.IsDir()
}

func (a *app) login(ctx context.Context, file string) error {
	text, err := a.readLimited(file, loginLimit)
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	hosts, user, files, err := readLogin(text)
	if err != nil {
		return fmt.Errorf("log in: %s is not a file that \"ddocker user add\" wrote: %w", file, err)
	}
	own := a.ownDir()
	if err := platform.MakePrivateDir(own); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	trial, err := os.MkdirTemp(own, ".login-") // keeps the previous login until the new one works
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	defer os.RemoveAll(trial)
	files[hostsFile] = []byte(hosts + "\n")
	if err := writeFiles(trial, files); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	a.host, a.tried = hosts, trial
	if err := a.installContext(ctx); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	if err := a.keepLogin(trial); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	fmt.Fprintf(a.Stdout, "ddocker now uses the cluster at %s, as %s\n", hosts, user)
	a.warnOfOverride()
	return nil
}

func (a *app) warnOfOverride() {
	for _, name := range []string{"DDOCKER_HOST", "DOCKER_CERT_PATH"} {
		if a.Getenv(name) != "" {
			a.warn(name + " is set in the environment, which overrides the login: unset it")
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
func (a *app) keepLogin(dir string) error {
	for _, name := range loginFiles() {
		err := os.Rename(filepath.Join(dir, name), filepath.Join(a.ownDir(), name))
		if os.IsNotExist(err) {
			err = os.Remove(filepath.Join(a.ownDir(), name))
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
	hosts = firstOf(meta.Metadata.Hosts, meta.Endpoints["docker"].Host)
	if hosts == "" {
		return "", "", nil, errors.New("it names no host")
	}
	if _, err := parseHosts(hosts); err != nil {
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

// ownDir returns the directory for the user's own files of ddocker.
func (a *app) ownDir() string { return filepath.Join(a.home(), ".ddocker") }

// loggedIn returns the hosts of the cluster that the user has logged in to, or "" without a login.
func (a *app) loggedIn() string {
	text, err := os.ReadFile(filepath.Join(a.ownDir(), hostsFile))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text))
}

// logOut removes the login. It reports whether there was one.
func (a *app) logOut() (done bool, err error) {
	if a.loggedIn() == "" {
		return false, nil
	}
	for _, name := range loginFiles() {
		if err := os.Remove(filepath.Join(a.ownDir(), name)); err != nil && !os.IsNotExist(err) {
			return false, fmt.Errorf("end the login: %w", err)
		}
	}
	return true, nil
}
