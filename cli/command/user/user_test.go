package user_test

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

// clusterOfUsers returns an agent that accepts new users and certificates, and a channel with the
// hashes of their keys.
func clusterOfUsers(t *testing.T) (g *clitest.Agent, hashes chan string) {
	g, hashes = clitest.NewAgent(t), make(chan string, 8)
	g.HandleFunc("POST /ddocker/users", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Query().Get("name") == "taken" {
			w.WriteHeader(http.StatusConflict)
			io.WriteString(w, `{"message":"user taken already exists"}`)
			return
		}
		w.WriteHeader(http.StatusCreated)
	})
	g.HandleFunc("POST /ddocker/users/{name}/keys", func(w http.ResponseWriter, r *http.Request) {
		hashes <- r.URL.Query().Get("hash")
		json.NewEncoder(w).Encode(map[string]any{"CA": "the CA", "Addresses": []string{"10.0.0.1:7722", "10.0.0.2:7722"}})
	})
	return g, hashes
}

// unpacked returns the files in an archive.
func unpacked(t *testing.T, archive []byte) map[string]string {
	t.Helper()
	files := map[string]string{}
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if err == io.EOF {
			return files
		}
		if err != nil {
			t.Fatalf("%v: %q", err, archive)
		}
		text, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		files[h.Name] = string(text)
	}
}

func TestUserAddWritesAContextWhoseKeyTheClusterKnows(t *testing.T) {
	g, hashes := clusterOfUsers(t)
	file := filepath.Join(t.TempDir(), "alice.tar")
	for how, args := range map[string][]string{"in a pipe": nil, "to standard output": {"-o", "-"}, "to a file": {"-o", file}, "for an existing user": {"-o", file}} {
		t.Run(how, func(t *testing.T) {
			name := "alice"
			if how == "for an existing user" {
				name = "taken"
			}
			got := g.Runs(t, "", append([]string{"user", "add", name}, args...)...)
			if got.Code != 0 {
				t.Fatalf("exit code %d: %s", got.Code, got.Stderr)
			}
			archive := []byte(got.Stdout)
			if strings.Contains(how, "pipe") || strings.Contains(how, "output") {
			} else if text, err := os.ReadFile(file); err != nil {
				t.Fatal(err)
			} else if archive = text; strings.Count(got.Stdout, "\n") != 2 || !strings.Contains(got.Stdout, "ddocker login "+file) {
				t.Errorf("it says %q", got.Stdout)
			}
			files := unpacked(t, archive)
			block, _ := pem.Decode([]byte(files["tls/docker/cert.pem"]))
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				t.Fatal(err)
			}
			sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
			if hash := <-hashes; hash != hex.EncodeToString(sum[:]) || cert.Subject.CommonName != name {
				t.Errorf("the cluster knows the key %s of %s", hash, cert.Subject.CommonName)
			}
			if files["tls/docker/ca.pem"] != "the CA" || !strings.Contains(files["meta.json"], `"Host":"tcp://10.0.0.1:7722"`) {
				t.Errorf("it has %q", files)
			}
		})
	}
	is, err := os.Stat(file)
	if err != nil || is.Mode().Perm() != 0o600 {
		t.Errorf("others may read it: %v %v", is.Mode(), err)
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(file), ".ddocker-*")); len(left) > 0 {
		t.Errorf("files were left behind: %q", left)
	}
}

func TestUserVerbsAskForWhatTheySay(t *testing.T) {
	g, _ := clusterOfUsers(t)
	g.Answers("GET /ddocker/users", http.StatusOK, `[{"Name":"alice","Role":"admin","By":"root","Keys":2},{"Name":"bob","Role":"user","Keys":0}]`)
	g.Answers("DELETE /ddocker/users/bob", http.StatusNoContent, "")
	g.Answers("DELETE /ddocker/users/nobody", http.StatusNotFound, `{"message":"No such user: nobody"}`)
	g.Answers("POST /ddocker/users/bob/role", http.StatusNoContent, "")
	g.Runs(t, "", "user", "ls").Wants(t, 0, "NAME    ROLE    CERTIFICATES   ADDED BY\nalice   admin   2              root\nbob     user    0              -\n")
	g.Runs(t, "", "user", "ls", "-q").Wants(t, 0, "alice\nbob\n")
	g.Runs(t, "", "user", "rm", "-y", "nobody", "bob").Wants(t, 1, "bob\n", "Error: No such user: nobody\n")
	g.Runs(t, "", "user", "role", "-y", "bob", "admin").Wants(t, 0, "")
	if !g.Received("POST /ddocker/users/bob/role?role=admin") {
		t.Errorf("it did %q", g.Changes())
	}
	before := len(g.Changes())
	g.Runs(t, "", "user", "add", "carol", "-o", "/nowhere/carol.tar").Wants(t, 1, "", "Error: write /nowhere/carol.tar: no such file or directory\n")
	if len(g.Changes()) != before {
		t.Error("the user was added although the file cannot be written")
	}
	g.Runs(t, "", "user", "add", "taken", "--role", "admin").Wants(t, 1, "",
		"Error: user taken already exists: to change the role, run \"ddocker user role taken admin\"\n")
}
