package e2e

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

// apiUser is a user who speaks Docker's API with the cluster. That is several times as fast as the
// command line.
type apiUser struct {
	name   string
	client *http.Client
}

// addUser adds a user to the cluster.
func addUser(t *testing.T, l *lab.Lab, name string) *apiUser {
	return logIn(t, name, []byte(l.Host(1).DDocker(t, "user", "add", name)))
}

// logIn returns the user of a login file.
func logIn(t *testing.T, name string, login []byte) *apiUser {
	files := map[string][]byte{}
	for file, content := range readArchive(t, login) {
		files[path.Base(file)] = content
	}
	cert, err := tls.X509KeyPair(files["cert.pem"], files["key.pem"])
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(files["ca.pem"])
	way := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{cert}}}
	t.Cleanup(way.CloseIdleConnections)
	return &apiUser{name, &http.Client{Transport: way, Timeout: 2 * time.Minute}}
}

// readArchive returns the files of a tar by their names.
func readArchive(t *testing.T, archive []byte) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	for in := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := in.Next()
		if err == io.EOF {
			return files
		}
		if err == nil {
			files[h.Name], err = io.ReadAll(in)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// try sends a request to the agent at the address. The error is a refusal, or one in a stream of messages.
func (u *apiUser) try(ctx context.Context, address, method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+address+":7722/v1.41"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	login := fmt.Sprintf(`{"username":%q,"password":%q}`, u.name, registryPassword)
	req.Header.Set("X-Registry-Auth", base64.URLEncoding.EncodeToString([]byte(login)))
	req.Header.Set("X-Registry-Config", base64.URLEncoding.EncodeToString(fmt.Appendf(nil, `{%q:%s}`, registryHost, login)))
	req.Header.Set("Content-Type", "application/x-tar")
	if json.Valid(body) {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := u.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, bytes.TrimSpace(answer))
	}
	if method == http.MethodPost {
		for line := range strings.Lines(string(answer)) {
			var message struct{ ErrorDetail struct{ Message string } }
			if json.Unmarshal([]byte(line), &message) == nil && message.ErrorDetail.Message != "" {
				return nil, fmt.Errorf("%s %s: %s", method, path, message.ErrorDetail.Message)
			}
		}
	}
	return answer, err
}
