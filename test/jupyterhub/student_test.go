//go:build jupyterhub

package jupyterhub

import (
	"crypto/tls"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

// student is a browser.
type student struct {
	name, hub string
	client    *http.Client
}

var failure = regexp.MustCompile(`(?s)has failed\..*?<p>(\w[^\n]*)</p>`)

func (c *class) logIn(t *testing.T, name string) *student {
	t.Helper()
	jar, _ := cookiejar.New(nil) // it never fails
	way := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: c.trusted, ServerName: hubName}, DisableKeepAlives: true}
	s := &student{name, "https://" + c.Host(1).Address(t), &http.Client{Jar: jar, Transport: way, Timeout: time.Minute}}
	s.await(t, "/hub/login", "Sign in")
	s.submit(t, http.MethodPost, "/hub/login", url.Values{"username": {name}, "password": {"any"}})
	return s
}

// open returns the page to which a request leads.
func (s *student) open(method, path string, form url.Values) (string, error) {
	r, err := http.NewRequest(method, s.hub+path, strings.NewReader(form.Encode()))
	if err != nil {
		return "", err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Sec-Fetch-Mode", "navigate")
	answer, err := s.client.Do(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	return html.UnescapeString(string(page)), err
}

// submit sends a request with the hub's token against forged requests.
func (s *student) submit(t *testing.T, method, path string, form url.Values) {
	t.Helper()
	s.open(http.MethodGet, "/hub/home", nil) // renews the token; the request below reports errors
	hub, _ := url.Parse(s.hub + "/hub/")
	for _, cookie := range s.client.Jar.Cookies(hub) {
		if cookie.Name == "_xsrf" {
			path += "?_xsrf=" + url.QueryEscape(cookie.Value)
		}
	}
	_, err := s.open(method, path, form)
	check(t, err)
}

func (s *student) await(t *testing.T, path, pattern string) {
	t.Helper()
	lab.Eventually(t, 3*time.Minute, func() error {
		page, err := s.open(http.MethodGet, path, nil)
		if err == nil && !regexp.MustCompile(pattern).MatchString(page) {
			err = fmt.Errorf("%s at %s: want %q, got:\n%s", s.name, path, pattern, page)
		}
		return err
	})
}

// spawn starts a server, whose name may be empty. It returns the reason of a failure that the hub shows, or "" when the server answers.
func (s *student) spawn(t *testing.T, server string) (refusal string) {
	t.Helper()
	whose := strings.TrimSuffix(url.PathEscape(s.name)+"/"+server, "/")
	s.await(t, "/hub/spawn/"+whose, "")
	lab.Eventually(t, 2*time.Minute, func() error {
		page, err := s.open(http.MethodGet, "/hub/spawn-pending/"+whose, nil)
		if shown := failure.FindStringSubmatch(page); shown != nil {
			refusal = shown[1]
		} else if !strings.Contains(page, "<title>JupyterLab") {
			return fmt.Errorf("the server %s does not start (%v):\n%s", whose, err, page)
		}
		return nil
	})
	t.Logf("%s sees %q", whose, refusal)
	return refusal
}

func (s *student) start(t *testing.T) {
	t.Helper()
	if refusal := s.spawn(t, ""); refusal != "" {
		t.FailNow()
	}
}

func (s *student) stop(t *testing.T) {
	t.Helper()
	s.submit(t, http.MethodDelete, "/hub/api/users/"+url.PathEscape(s.name)+"/server", nil)
	s.awaitStop(t)
}

func (s *student) awaitStop(t *testing.T) {
	t.Helper()
	s.await(t, "/hub/spawn-pending/"+url.PathEscape(s.name), "Server not running")
}

// wantFile reads a file of the student's home through the hub.
func (s *student) wantFile(t *testing.T, name, text string) {
	t.Helper()
	s.await(t, "/user/"+url.PathEscape(s.name)+"/files/"+name, "^"+text+"\n$")
}
