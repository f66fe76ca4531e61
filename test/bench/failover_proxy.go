package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"

	"ddocker/protocol"
	"ddocker/test/lab"
)

const (
	// traefikAt is where make bench puts the files of Traefik's image.
	traefikAt = "bin/services/traefik.tar"
	replicas  = 3
	// watchProxy is how long requests are sent after a cut. It includes the failover.
	watchProxy = 15 * time.Second
)

// throughProxy measures for how long Traefik, with its defaults, fails requests when one of three replicas loses its host.
func (b *bench) throughProxy(ctx context.Context, c *cluster) error {
	for _, command := range [][]string{{"import", traefikAt, "traefik"}, {"image", "replicate", "--all", "traefik"}} {
		if _, err := c.script(ctx, append([]string{"exec", "1", "ddocker"}, command...)...); err != nil {
			return err
		}
	}
	var failing sample
	for round := range b.size(b.n-2, 1) {
		if err := c.cutReplica(ctx, round%2, &failing); err != nil {
			return err
		}
	}
	b.report("Traefik with three replicas: from a cut until the last request that fails", failing.median()/1000, "%.1f s", failing.String())
	return nil
}

// cutReplica adds the time from the cut of a host until the last failing request was sent. Rank 0 is the leader.
func (c *cluster) cutReplica(ctx context.Context, rank int, failing *sample) error {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	ours := ownContender{c}
	hosts, err := ours.whole(ctx)
	if err != nil {
		return err
	}
	url, err := c.deployProxy(ctx, hosts[2])
	if err != nil {
		return err
	}
	err = c.whileCut(ctx, hosts[rank], func(cut time.Time) error {
		last := findLastFailure(ctx, url)
		if last.IsZero() {
			return fmt.Errorf("no request has failed, so %s had no replica", hosts[rank])
		}
		failing.add(last.Sub(cut))
		return nil
	})
	if err == nil {
		_, err = ours.whole(ctx)
	}
	if err != nil {
		return err
	}
	return ours.clear(ctx)
}

// deployProxy runs the replicas, and Traefik on a host. It returns Traefik's URL when every replica has answered there.
func (c *cluster) deployProxy(ctx context.Context, name string) (url string, err error) {
	for i := range replicas {
		config := container.Config{Labels: map[string]string{
			protocol.LabelFailover: "true", "com.docker.compose.project": "shop", "com.docker.compose.service": "web",
			"traefik.http.routers.web.rule": "PathPrefix(`/`)", "traefik.http.services.web.loadbalancer.server.port": "8000",
		}}
		script := fmt.Sprintf("echo %d >/tmp/index.html; exec busybox httpd -f -p 8000 -h /tmp", i)
		if err := c.entry().run(ctx, fmt.Sprint("web-", i), script, config, container.HostConfig{}); err != nil {
			return "", err
		}
	}
	config := *sleeper(name)
	config.Image, config.Labels["traefik.enable"], config.ExposedPorts = "traefik", "false", nat.PortSet{"80/tcp": {}}
	config.Cmd = []string{"traefik", "--providers.docker", "--global.checkNewVersion=false"}
	mounts := container.HostConfig{
		Binds:        []string{"/var/run/docker.sock:/var/run/docker.sock"},
		PortBindings: nat.PortMap{"80/tcp": {{HostPort: publishedPort}}},
	}
	if err := c.entry().runConfig(ctx, "traefik", config, mounts); err != nil {
		return "", err
	}
	host, err := c.findHost(name)
	if err != nil {
		return "", err
	}
	url, seen := "http://"+host.address+":"+publishedPort, map[string]bool{}
	err = lab.Poll(ctx, func() error {
		page, err := getPage(ctx, url)
		if err == nil {
			seen[page] = true
		}
		if len(seen) < replicas {
			return errors.Join(err, fmt.Errorf("%d replicas have answered", len(seen)))
		}
		return nil
	})
	return url, errors.Join(err, c.awaitStandbys(ctx, replicas))
}

// findLastFailure sends twenty requests a second for a while, and returns when it sent the last that failed.
func findLastFailure(ctx context.Context, url string) (last time.Time) {
	var mu sync.Mutex
	var requests sync.WaitGroup
	for end := time.Now().Add(watchProxy); time.Now().Before(end) && pause(ctx, 50*time.Millisecond) == nil; {
		sent := time.Now()
		requests.Go(func() {
			_, err := getPage(ctx, url)
			mu.Lock()
			defer mu.Unlock()
			if err != nil && sent.After(last) {
				last = sent
			}
		})
	}
	requests.Wait()
	return last
}

// getPage fails unless the page arrives within two seconds.
func getPage(ctx context.Context, url string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s", url, resp.Status)
	}
	return string(page), err
}
