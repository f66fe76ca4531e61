package login_test

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/cli/command/login"
)

// knownTo starts an agent over TLS. It returns the login file of a user of that agent, an empty
// home directory, and the agent's address.
func knownTo(t *testing.T) (archive []byte, home, host string) {
	t.Helper()
	a := clitest.NewAuthority(t)
	host = a.Serves("ddocker://c/node/n1")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Cert.Raw})
	signed, secret := a.Sign(&x509.Certificate{Subject: pkix.Name{CommonName: "alice"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	der, err := x509.MarshalPKCS8PrivateKey(secret)
	if err != nil {
		t.Fatal(err)
	}
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed.Raw})
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	if archive, err = login.ContextArchive([]string{"tcp://127.0.0.1:1", "tcp://" + host}, ca, cert, key); err != nil {
		t.Fatal(err)
	}
	return archive, t.TempDir(), host
}

func TestLoginTakesTheFileForDdockerAndDocker(t *testing.T) {
	archive, home, host := knownTo(t)
	file := filepath.Join(home, "alice")
	if err := os.WriteFile(file, archive, 0o600); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"HOME": home}
	for _, args := range [][]string{{file}, {"-"}} {
		got := clitest.Execute(t, bytes.NewReader(archive), env, append([]string{"login"}, args...)...)
		if got.Code != 0 || !strings.Contains(got.Stdout, "tcp://127.0.0.1:1,tcp://"+host+", as alice\n") {
			t.Fatalf("login %s: exit code %d, %s%s", args, got.Code, got.Stdout, got.Stderr)
		}
		a := command.NewApp(command.Env{Getenv: func(name string) string { return env[name] }})
		if c, err := a.Connect(); err != nil {
			t.Fatal(err)
		} else if _, err := c.Nodes(context.WithoutCancel(t.Context())); err != nil {
			t.Errorf("ddocker does not use it: %v", err)
		}
		is, err := os.Stat(filepath.Join(home, ".ddocker", "key.pem"))
		if err != nil || is.Mode().Perm() != 0o600 {
			t.Errorf("others may read the key: %v %v", is, err)
		}
		if text, err := os.ReadFile(filepath.Join(home, ".docker", "config.json")); err != nil || !strings.Contains(string(text), `"currentContext": "ddocker"`) {
			t.Errorf("docker does not use it: %s %v", text, err)
		}
		clitest.Execute(t, strings.NewReader(""), env, "context", "uninstall").Wants(t, 0,
			"ddocker uses this machine's own agent again\ndocker's context \"ddocker\" is removed; docker uses \"default\"\n")
		if left, _ := os.ReadDir(filepath.Join(home, ".ddocker")); len(left) > 0 {
			t.Errorf("files were left behind: %v", left)
		}
	}
}

func TestLoginRefusesWhatIsNoFileOfAUser(t *testing.T) {
	archive, home, _ := knownTo(t)
	env := map[string]string{"HOME": home}
	half := bytes.Replace(archive, []byte("key.pem"), []byte("kay.pem"), 1)
	for text, want := range map[string]string{
		"":                                      "is not a file that \"ddocker user add\" wrote: read its meta.json",
		"hello":                                 "read it as a tar archive",
		strings.Repeat("x", login.LoginLimit+1): "has more than",
		string(archive[:700]):                   "read it as a tar archive",
		string(half):                            "read it as a tar archive", // its checksum
	} {
		got := clitest.Execute(t, strings.NewReader(text), env, "login", "-")
		if got.Code != 1 || !strings.Contains(got.Stderr, want) {
			t.Errorf("%.20q: exit code %d, %s", text, got.Code, got.Stderr)
		}
	}
	clitest.Execute(t, strings.NewReader(""), env, "login", "nothere.tar").Wants(t, 1, "", "Error: log in: open nothere.tar: no such file or directory\n")
	if left, _ := os.ReadDir(filepath.Join(home, ".ddocker")); len(left) > 0 {
		t.Errorf("files were left behind: %v", left)
	}
}

func TestTheLimitOfALoginFileBoundsItsContent(t *testing.T) {
	// The old GNU format keeps the real size of a sparse member in its header. This one is a single hole.
	var archive bytes.Buffer
	tar.NewWriter(&archive).WriteHeader(&tar.Header{Name: "meta.json", Typeflag: tar.TypeGNUSparse, Format: tar.FormatGNU})
	header, sum := archive.Bytes(), 0
	copy(header[483:], fmt.Sprintf("%011o", 64*login.LoginLimit))
	copy(header[148:], "        ")
	for _, b := range header {
		sum += int(b)
	}
	copy(header[148:], fmt.Sprintf("%06o\x00", sum))
	clitest.Execute(t, &archive, map[string]string{"HOME": t.TempDir()}, "login", "-").Wants(t, 1, "", "its content has more than")
}

func TestLogoutSaysThatTheLoginStaysAndEndsItWithAFlag(t *testing.T) {
	for _, reachable := range []bool{true, false} {
		archive, home, _ := knownTo(t)
		run := func(args ...string) clitest.Result {
			return clitest.Execute(t, bytes.NewReader(archive), map[string]string{"HOME": home}, args...)
		}
		run("login", "-")
		key := filepath.Join(home, ".ddocker", "key.pem")
		if got := run("logout"); got.Code != 0 || !strings.Contains(got.Stderr, "stays logged in") || !strings.Contains(got.Stderr, "logout --cluster") || !login.IsFile(key) {
			t.Errorf("without the flag: %+v", got)
		}
		code, says := 0, "of alice is revoked"
		if !reachable {
			code, says = 1, "ddocker user keys revoke"
			os.WriteFile(filepath.Join(home, ".ddocker", command.HostsFile), []byte("tcp://127.0.0.1:1"), 0o600)
		}
		got := run("logout", "--cluster")
		copies, _ := filepath.Glob(filepath.Join(home, ".docker", "contexts", "tls", "*"))
		if got.Code != code || !strings.Contains(got.Stdout+got.Stderr, says) || login.IsFile(key) || len(copies) > 0 {
			t.Errorf("with the flag: %+v, and docker has %v", got, copies)
		}
		if got := run("logout"); got.Stderr != "" {
			t.Errorf("without a login: %+v", got)
		}
	}
}
