package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-connections/tlsconfig"

	"ddocker/test/lab"
)

// scrape measures the metrics and a year's usage of a real agent whose GPUs are all held. Like
// Prometheus, it keeps its TLS connection and accepts gzip.
func (b *bench) scrape(ctx context.Context, l *lab.Lab) error {
	gpus := b.size(gpusPerHost, 1)
	data := filepath.Join(l.Dir, "h1", "state")
	if err := errors.Join(holdAllGPUs(ctx, l, gpus), writeYear(filepath.Join(data, "usage"))); err != nil {
		return err
	}
	address, err := os.ReadFile(filepath.Join(l.Dir, "h1", "address"))
	if err != nil {
		return err
	}
	config, err := tlsconfig.Client(tlsconfig.Options{CAFile: data + "/tls/ca.pem", CertFile: data + "/tls/cert.pem", KeyFile: data + "/tls/key.pem"})
	if err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config}, Timeout: patience}
	for _, row := range []struct {
		what, path, each string
		times, samples   int
	}{
		{"a scrape over TLS, 8 held GPUs", "/metrics", `ddocker_gpu_held{container="job`, gpus, 10 * b.n},
		{"usage of a year by day and user, one host with 10 users", "/ddocker/usage?since=9000h&by=day,user", `"user9"`, 365, b.n},
	} {
		var took sample
		for range row.samples {
			began := time.Now()
			resp, err := client.Get("https://" + strings.TrimSpace(string(address)) + ":7722" + row.path)
			if err != nil {
				return err
			}
			body, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			took.add(time.Since(began))
			if n := bytes.Count(body, []byte(row.each)); err != nil || n != row.times {
				return errors.Join(err, fmt.Errorf("GET %s: %d rows, not %d: %.200s", row.path, n, row.times, body))
			}
		}
		b.report(row.what, took.median(), "%.1f ms", took.String())
	}
	return nil
}

// holdAllGPUs starts the agent of the lab's first host, and a container on each of its GPUs.
func holdAllGPUs(ctx context.Context, l *lab.Lab, n int) error {
	gpus := slices.Repeat([]string{"gpu util=42 model=NVIDIA TITAN Xp"}, n)
	err := errors.Join(l.Do(append([]string{"gpus", "1"}, gpus...)...), l.Do("agent", "1"))
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for i := 0; i < n && err == nil; i++ {
		err = lab.Poll(ctx, func() error { // the GPUs are offered a moment after the start
			return l.Do("exec", "1", "ddocker", "run", "-d", "--gpus", "1", "--name", fmt.Sprint("job", i), busybox, "sleep", "1000")
		})
	}
	return err
}

// writeYear writes the files of a year in which ten users held, worked and waited all the time.
func writeYear(dir string) error {
	var tallies []string
	for user := range 10 {
		for _, kind := range []string{"held", "worked", "waited"} {
			tallies = append(tallies, fmt.Sprintf(`{"kind":%q,"user":"user%d","model":"TITAN Xp","ms":[720000%s]}`, kind, user, strings.Repeat(",720000", 95)))
		}
	}
	text := []byte(`{"tallies":[` + strings.Join(tallies, ",") + "]}")
	err := os.MkdirAll(dir, 0o700)
	for ago := 2; ago < 367 && err == nil; ago++ {
		err = os.WriteFile(filepath.Join(dir, time.Now().UTC().AddDate(0, 0, -ago).Format(time.DateOnly)+".json"), text, 0o600)
	}
	return err
}
