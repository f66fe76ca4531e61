//go:build services

package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

// shop is alice's project. Its proxy runs on h1, and h3 is the host that fails.
type shop struct {
	*lab.Lab
	alice *user
	url   string
}

// An ordinary user keeps a compose project alive while one host is cut off, comes back, is powered off, and is removed.
func TestAHostDiesUnderAProject(t *testing.T) {
	s := openShop(t)
	for _, chapter := range []struct {
		name string
		play func(*testing.T)
	}{
		{"deploy", s.deploy}, {"the agent restarts", s.restartAgent}, {"cut off", s.cutOff}, {"back", s.comeBack},
		{"powered off", s.powerOff}, {"removed", s.remove}, {"all advice was followed", s.alice.wantAllFollowed},
	} {
		if !t.Run(chapter.name, chapter.play) {
			return
		}
	}
}

func openShop(t *testing.T) *shop {
	l := lab.StartForTest(t, 3, "h2=installed")
	l.Cluster(t)
	// Without WireGuard in the kernel, encrypted packets need the agent, which the story stops.
	if r := l.Host(1).Run("sh", "-c", `ddocker config show | sed '1s/{/{"network_encryption": "off",/' | ddocker config apply --yes -`); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	proxy, alice := l.Host(1).Address(t), newUser(t, l)
	alice.prelude += fmt.Sprintf(`export COMPOSE_FILE=$testdata/compose.yaml PROXY_HOST=%s
		export LOGIN_CA=$(<.ddocker/ca.pem) LOGIN_CERT=$(<.ddocker/cert.pem) LOGIN_KEY=$(<.ddocker/key.pem)
		`, proxy)
	alice.want(t, `docker import -c 'ENTRYPOINT ["/bin/traefik"]' $tools/traefik.tar traefik; docker import $tools/redis.tar redis`, "")
	return &shop{l, alice, "http://" + proxy + ":8080"}
}

// wantReplicas waits until thirty requests in a row succeed, and three replicas have answered them.
func (s *shop) wantReplicas(t *testing.T) {
	t.Helper()
	s.alice.await(t, `for i in $(seq 30); do curl -sfm 1 `+s.url+`; done >pages; grep '^hello from ' pages | sort -u | wc -l`, `^3\n$`)
}

// wantReplicasOn waits until the replicas run on the hosts that the pattern matches, in sorted order.
func (s *shop) wantReplicasOn(t *testing.T, hosts string) {
	t.Helper()
	s.alice.await(t, `ddocker ps --filter status=running --filter name=shop-web --format '{{.Host}}' | sort | xargs`, `^`+hosts+`\n$`)
	s.wantReplicas(t)
}

func (s *shop) awaitProtection(t *testing.T) {
	t.Helper()
	s.alice.await(t, `docker inspect -f '{{.Ddocker.Failover.State}}' $(docker compose ps -q web)`, `^(protected\n){3}$`)
}

// store writes an order into Redis, and backs it up.
func (s *shop) store(t *testing.T, order string) {
	t.Helper()
	s.alice.await(t, "docker compose exec -T redis redis-cli set order "+order, "OK")
	s.alice.want(t, "ddocker backup shop-redis-1 now", "")
}

// wantOrder asks Redis by its name, from a replica.
func (s *shop) wantOrder(t *testing.T, order string) {
	t.Helper()
	s.alice.await(t, `docker compose exec -T web sh -c 'printf "get order\r\nquit\r\n" | nc -w 1 redis 6379'`, order)
}

func (s *shop) deploy(t *testing.T) {
	s.alice.want(t, "docker compose up -d", "")
	s.wantReplicasOn(t, "h1 h2 h3")
	s.alice.want(t, `[ $(ddocker ps --filter name=shop-redis --format '{{.Host}}') = h3 ] || ddocker move shop-redis-1 h3`, "")
	s.store(t, "first")
	s.alice.want(t, "docker compose exec -T redis redis-cli set unsaved newest", "OK")
	s.awaitProtection(t)
}

func (s *shop) restartAgent(t *testing.T) {
	s.Host(3).StopAgent(t)
	s.alice.want(t, "docker run --rm --label ddocker.node=h1 busybox true", "") // makes Traefik look again
	// This lasts longer than the delay of the failover.
	s.alice.want(t, `for i in $(seq 60); do curl -sfm 2 `+s.url+`; sleep 0.25; done >pages; tail -n 12 pages | sort -u | wc -l`, `^3\n$`)
	s.Host(3).StartAgent(t)
	s.wantReplicasOn(t, "h1 h2 h3")
}

func (s *shop) cutOff(t *testing.T) {
	s.Host(3).Cut(t)
	s.wantReplicasOn(t, "h1 h[12] h2")
	s.alice.want(t, "docker compose ps -a", `shop-redis-1 .*(?i:unreachable|host down)`)
	s.alice.want(t, "docker compose logs", `proxy-1|web-\d|shop-redis-1`)
	s.alice.want(t, "docker compose port proxy 80", `:8080\n`)
	s.alice.want(t, "docker inspect -f '{{.State.Status}}' shop-redis-1", `^unreachable\n$`)
	s.alice.want(t, "ddocker why shop-redis-1", `h3`)

	s.alice.wantRefusal(t, "docker compose up -d", `shop-redis-1 is on host h3`)
	s.alice.follow(t, "ddocker rm -f shop-redis-1")
	s.alice.wantRefusal(t, "docker compose up -d", `volume shop_data is on host h3`)
	s.alice.follow(t, "ddocker volume restore shop_data")
	s.alice.follow(t, "ddocker start --from-backup shop-redis-1")
	s.alice.want(t, "docker compose up -d", "")
	s.wantOrder(t, "first")
}

func (s *shop) comeBack(t *testing.T) {
	s.Host(3).Mend(t)
	s.alice.await(t, `ddocker ps -a --filter status=exited --format '{{.Names}}' | sort | xargs`, `^shop-redis-1-on-h3 shop-web-\d-on-h3\n$`)
	s.wantReplicas(t)
	s.alice.want(t, "docker compose up -d --remove-orphans; docker compose ps -a --format '{{.Name}}' | xargs", `(?m)^shop-proxy-1 shop-redis-1 shop-web-1 shop-web-2 shop-web-3$`)
	s.alice.want(t, "docker run --rm -v shop_data-on-h3:/old busybox sh -c 'cat /old/appendonlydir/*.aof'", "newest")
	s.alice.await(t, "ddocker notices | grep -c 'h3 is back'", `^2\n$`)
	s.alice.want(t, "ddocker notices", `shop-web-\d has failed over`)
	s.alice.follow(t, "ddocker cp shop-redis-1-on-h3", "PATH", "/data")
	s.alice.follow(t, "ddocker cp shop-web-", "PATH", "/tmp/index.html")
	s.alice.want(t, "cat index.html data/appendonlydir/*.aof", "(?s)hello from .*newest")

	// The leftovers block nothing.
	s.alice.want(t, "ddocker move shop-redis-1 h3; docker compose up -d --force-recreate web", "")
	s.wantReplicasOn(t, "h1 h2 h3")
	s.wantOrder(t, "first")
	s.alice.follow(t, "ddocker rm -v shop-redis-1-on-h3")
	s.alice.follow(t, "ddocker rm -v shop-web-")
	s.alice.want(t, "docker volume ls -q", `^shop_data\n$`)
	s.store(t, "second")
	s.awaitProtection(t)
}

func (s *shop) powerOff(t *testing.T) {
	if err := s.Do("poweroff", "3"); err != nil {
		t.Fatal(err)
	}
	s.wantReplicasOn(t, "h1 h[12] h2")
	s.alice.follow(t, "docker compose down")
	s.alice.want(t, "docker compose ps -aq | wc -l", `^0\n$`)
	s.alice.wantRefusal(t, "docker compose up -d", `shop_data`)
	s.alice.want(t, "docker compose up -d proxy web", "")
	s.wantReplicasOn(t, "h1 h[12] h2")
}

func (s *shop) remove(t *testing.T) {
	lab.Eventually(t, time.Minute, func() error {
		if r := s.Host(1).Run("ddocker", "node", "rm", "h3"); r.Code != 0 {
			return fmt.Errorf("node rm: %s", strings.TrimSpace(r.Stderr))
		}
		return nil
	})
	s.alice.wantRefusal(t, "docker compose up -d", `volume shop_data is on host h3`)

	// The empty volume comes only on request, and costs no backup.
	s.alice.follow(t, "ddocker volume rm shop_data")
	s.alice.follow(t, "docker compose up -d")
	s.alice.await(t, "docker compose exec -T redis redis-cli dbsize", `^0\n$`)
	s.alice.await(t, "ddocker backup shop-redis-1 now", "") // or it is a matter of timing whether this container leaves a backup
	s.alice.want(t, "docker compose down -v", "")

	s.alice.follow(t, "ddocker volume restore ") // by the backup's ID, which sorts first
	s.alice.follow(t, "ddocker start --from-backup shop-redis-1")
	s.alice.want(t, "docker compose up -d", "")
	s.wantOrder(t, "second")

	// The container that h3 had has left a backup too. Its ID sorts before the name.
	s.alice.follow(t, "ddocker start --from-backup ", "--from-backup", "--from-backup --yes")
	s.alice.want(t, "docker rm $(docker ps -aq --filter name=shop-redis-1-replaced)", "")
	s.wantOrder(t, "second")
	s.wantReplicas(t)
	s.alice.follow(t, "ddocker backup shop-redis-1 off", " off", " off --yes")
	s.alice.want(t, "docker compose down -v; docker ps -aq | wc -l", `(?m)^0$`)
	s.alice.want(t, "ddocker volume backup", `(?m)^shop_data .* removed .*expires on `)
}
