package agent

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/volume"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// shopService is a service of the compose project shop.
type shopService struct {
	name   string
	env    []string
	labels map[string]string
}

// create makes a container of the service on the host, as compose does.
func (s shopService) create(h *member, name string) error {
	labels := map[string]string{"com.docker.compose.project": "shop", "com.docker.compose.service": s.name}
	maps.Copy(labels, s.labels)
	config := &container.Config{Image: busybox, Env: s.env, Labels: labels}
	_, err := h.docker().ContainerCreate(h.of.soon(), config, &container.HostConfig{NetworkMode: "shop_default"}, nil, nil, name)
	return err
}

// createAtOnce creates containers through all hosts at the same moment, and returns their hosts, sorted.
func (s shopService) createAtOnce(w *world, names []string) string {
	w.t.Helper()
	var all sync.WaitGroup
	errs := make([]error, len(names))
	for i, name := range names {
		all.Go(func() { errs[i] = s.create(w.hosts[i%len(w.hosts)], name) })
	}
	all.Wait()
	var hosts []string
	for i, name := range names {
		w.must(nil, errs[i])
		hosts = append(hosts, w.holderOf(name).name)
	}
	slices.Sort(hosts)
	return strings.Join(hosts, " ")
}

// successorName returns the name under which compose recreates a container.
func (w *world) successorName(name string) string {
	w.t.Helper()
	in, err := w.hosts[0].docker().ContainerInspect(w.soon(), name)
	w.must(nil, err)
	return ledger.Short(in.ID) + "_" + name
}

func TestReplicasThatAreCreatedAtOnceStayApartThroughAnEdit(t *testing.T) {
	for _, c := range []replicaCase{
		{shopService{"web", []string{"affinity:com.docker.compose.service!=web"}, nil}, 1},
		{shopService{"web", []string{"affinity:container!=/shop-web-[0-9]/"}, nil}, 1},
		{shopService{"web", []string{"affinity:com.docker.compose.service!=~web"}, nil}, 2},
		{shopService{"web", nil, map[string]string{protocol.LabelFailover: "true"}}, 2},
	} {
		t.Run(fmt.Sprint(c.env, c.labels), func(t *testing.T) { inCluster(t, 3, c.play) })
	}
}

// replicaCase is a service, and how many of its replicas each host should get.
type replicaCase struct {
	shopService
	each int
}

func (c replicaCase) play(t *testing.T, w *world) {
	a := w.hosts[0]
	a.mustCreateNetwork("shop_default", network.CreateOptions{})
	w.must(a.docker().VolumeCreate(w.soon(), volume.CreateOptions{Name: "shop_data", Labels: map[string]string{"com.docker.compose.project": "shop"}}))
	w.must(nil, shopService{name: "db"}.create(a, "shop-db-1"))
	var names, hosts []string
	for i := range 3 * c.each {
		names, hosts = append(names, fmt.Sprint("shop-web-", i+1)), append(hosts, w.hosts[i/c.each].name)
	}
	w.want("the hosts", c.createAtOnce(w, names), strings.Join(hosts, " "))
	if err := c.create(a, "shop-web-9"); c.each == 1 && (err == nil || !strings.Contains(err.Error(), "does not meet "+c.env[0])) {
		t.Errorf("a fourth replica: %v", err)
	} else if c.each > 1 {
		w.must(nil, a.docker().ContainerRemove(w.soon(), "shop-web-9", container.RemoveOptions{}))
	}
	for i, name := range names {
		names[i] = w.successorName(name)
	}
	w.want("the hosts after an edit", c.createAtOnce(w, names), strings.Join(hosts, " "))
}

func TestAnAddressChangesHandsWhenComposeStopsTheOldContainer(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		a, b := w.hosts[0], w.hosts[1]
		on := func(h *member) shopService {
			return shopService{name: "web", labels: map[string]string{protocol.LabelNode: h.name}}
		}
		start := func(name string) error { return a.docker().ContainerStart(w.soon(), name, container.StartOptions{}) }
		a.mustCreateNetwork("shop_default", network.CreateOptions{EnableIPv6: new(true)})
		w.must(nil, on(a).create(a, "shop-web-1"))
		w.must(nil, start("shop-web-1"))
		had, next := *w.endpoint("shop-web-1", "shop_default").IPAMConfig, w.successorName("shop-web-1")
		w.must(nil, on(b).create(a, next))
		w.want("the addresses", fmt.Sprint(*w.endpoint(next, "shop_default").IPAMConfig), fmt.Sprint(had))

		for _, pair := range [][2]string{{"shop-web-1", next}, {next, "shop-web-1"}} {
			runs, other := pair[0], pair[1]
			if err := start(other); err == nil || !strings.Contains(err.Error(), "ddocker stop "+runs) {
				t.Fatalf("the start of %s while %s runs: %v", other, runs, err)
			}
			w.must(nil, a.docker().ContainerStop(w.soon(), runs, container.StopOptions{}))
			w.must(nil, start(other))
		}
	})
}
