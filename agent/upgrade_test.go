package agent

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func gateWith(t *testing.T, name string) *upgradeGate {
	dir := t.TempDir()
	g, file := &upgradeGate{file: filepath.Join(dir, "paused")}, filepath.Join(dir, name)
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Chtimes(file, time.Now(), time.Now())); err != nil {
		t.Fatal(err)
	}
	return g
}

func TestUpgradeGateLetsRequestsEndBeforeTheAgent(t *testing.T) {
	for _, c := range []struct {
		file          string
		request, ends time.Duration
	}{{"paused", 3 * time.Second, 3 * time.Second}, {"paused", time.Hour, finishTime}, {"lock", time.Hour, 0}} {
		synctest.Test(t, func(t *testing.T) {
			g, began := gateWith(t, c.file), time.Now()
			slow := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(c.request) })
			go g.handler(slow).ServeHTTP(nil, httptest.NewRequest("GET", "/", nil))
			stop, cancel := context.WithCancel(t.Context())
			cancel()
			<-g.outlast(stop).Done()
			if took := time.Since(began).Round(time.Second); took != c.ends {
				t.Errorf("%+v: the agent ends after %s", c, took)
			}
			time.Sleep(2 * time.Hour)
		})
	}
}
