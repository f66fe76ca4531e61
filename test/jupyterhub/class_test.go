//go:build jupyterhub

package jupyterhub

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

const hubName = "class.example"

// class is a cluster with three GPUs each on h1 and h2. The administrator types on h1.
type class struct {
	*lab.Lab
	dir, tools    string
	blocks        map[string][]string // the page's, by language
	trusted       *x509.CertPool
	ann, ben, zoe *student
}

func TestAClassOnSixGPUs(t *testing.T) {
	c := prepareClass(t)
	for _, chapter := range []struct {
		name string
		play func(*testing.T)
	}{
		{"deploy", c.deploy}, {"packed shares", c.startServers}, {"quota", c.exceedQuota}, {"full", c.fillCluster},
		{"the volume follows", c.comeBack}, {"the hub's host dies", c.loseHub}, {"a student's host dies", c.loseHome},
	} {
		if !t.Run(chapter.name, chapter.play) {
			out, _ := c.try(t, "ddocker ps -a; ddocker logs --tail 40 class-hub-1")
			t.Fatal(out)
		}
	}
}

func (c *class) try(t *testing.T, script string) (string, error) {
	prelude := fmt.Sprintf("cd %s; export TOOLS=%s/env DOCKER_CONFIG=$PWD/.docker COMPOSE_PROGRESS=plain\n", c.dir, c.tools)
	out, err := c.Host(1).Command(t.Context(), "bash", "-ec", prelude+script).CombinedOutput()
	return string(out), err
}

// want runs a script that must succeed, and print something that matches the pattern.
func (c *class) want(t *testing.T, script, pattern string) string {
	t.Helper()
	out, err := c.try(t, script)
	if t.Logf("$ %s\n%s", script, out); err != nil || !regexp.MustCompile(pattern).MatchString(out) {
		t.Fatalf("%s: %v; want %q, got:\n%s", script, err, pattern, out)
	}
	return strings.TrimSpace(out)
}

func (c *class) await(t *testing.T, script, pattern string) {
	t.Helper()
	lab.Eventually(t, 3*time.Minute, func() error {
		if out, err := c.try(t, script); err != nil || !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("%s: %v; want %q, got:\n%s", script, err, pattern, out)
		}
		return nil
	})
}

func (c *class) findHost(t *testing.T, container string) string {
	t.Helper()
	return c.want(t, "ddocker ps --filter name="+container+" --format '{{.Host}}'", `^h\d\n$`)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func prepareClass(t *testing.T) *class {
	c := &class{dir: t.TempDir(), blocks: map[string][]string{}, trusted: x509.NewCertPool()}
	page, err := os.ReadFile("../../docs/admin/jupyterhub.md")
	check(t, err)
	for _, block := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		c.blocks[block[1]] = append(c.blocks[block[1]], block[2])
	}
	here, err := os.Getwd()
	check(t, err)
	c.tools = filepath.Join(here, "../../bin/jupyterhub")
	changes, err := os.ReadFile("testdata/lab_config.py")
	check(t, err)
	// All hosts have the paths of additional_options, so this mount ties no container to a host.
	mount := c.tools + "/env:" + c.tools + "/env:ro"
	for name, text := range map[string]string{
		"compose.yaml": c.blocks["yaml"][0], "Dockerfile": c.blocks["dockerfile"][0], "jupyterhub_config.py": c.blocks["python"][0] + string(changes),
		"compose.override.yaml": `services: {hub: {volumes: ["` + mount + `"]}}`,
		"info.json":             `{"buffer": {"cpu": 0, "mem": 0}, "stopped": "rest", "additional_options": ["-v ` + mount + `"]}`,
	} {
		check(t, os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600))
	}

	c.Lab = lab.StartForTest(t, 3, "h2=installed")
	const gpu = "gpu mem=24576 model=NVIDIA GeForce RTX 3090"
	c.Host(1).GPUs(t, gpu, gpu, gpu)
	c.Host(2).GPUs(t, gpu, gpu, gpu)
	c.Cluster(t)
	c.want(t, `ddocker config apply --yes info.json; mkdir -p .docker/cli-plugins base; ln -s $TOOLS/bin/docker-compose .docker/cli-plugins/
		openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=hub -addext subjectAltName=DNS:`+hubName+` 2>/dev/null
		cp `+here+`/testdata/Dockerfile $TOOLS/../libc.tar base; cp -r `+cmp.Or(os.Getenv("HUB_PYTHON"), here+"/testdata/python")+` base/python
		ddocker build -q --build-arg TOOLS -t jupyterhub/jupyterhub:5 -t notebook base`, "")

	// The page's first transcript sets the students' limits.
	for _, typed := range regexp.MustCompile(`(?m)^root@gpu1# (.+)`).FindAllStringSubmatch(c.blocks["console"][0], -1) {
		c.want(t, typed[1], "")
	}

	certificate, err := os.ReadFile(filepath.Join(c.dir, "cert.pem"))
	check(t, err)
	c.trusted.AppendCertsFromPEM(certificate)
	return c
}

func (c *class) deploy(t *testing.T) {
	const pull = "ddocker pull IMAGE\n" // the lab has no registry, and has built the image
	c.want(t, strings.NewReplacer(pull, "", "IMAGE", "notebook", "unix:///run/ddocker/ddocker.sock", c.Host(1).Agent()).Replace(c.blocks["sh"][0]), "")
	if c.findHost(t, "class-hub") != "h3" {
		c.want(t, "ddocker move class-hub-1 h3", "")
	}
	c.ann, c.ben, c.zoe = c.logIn(t, "ann"), c.logIn(t, "ben"), c.logIn(t, "zoe.li@example.edu")
}

func (c *class) startServers(t *testing.T) {
	for _, s := range []*student{c.ann, c.ben, c.zoe} {
		s.start(t)
	}
	c.want(t, `ddocker ps --filter label=ddocker.account --format '{{.GPUs}}' | uniq -c`, `^ +3 GPU-\S+\n$`)
	c.want(t, `ddocker ps`, `(?s)ACCOUNT.*class-server-zo.* root .* zoe.li@example.edu\n`)
	c.want(t, `ddocker ps --user ann --format '{{.Names}} {{.Owner}} {{.Account}}'`, `^class-server-ann root ann\n$`)
	c.want(t, `ddocker exec class-server-ann sh -c 'echo thesis >notes.txt'`, "")
	c.ann.wantFile(t, "notes.txt", "thesis")
	c.want(t, `ddocker volume backup class-home-ann`, `every 6h`)
	c.zoe.stop(t)
}

func (c *class) exceedQuota(t *testing.T) {
	if refusal := c.ann.spawn(t, "second"); !strings.Contains(refusal, "hard limit, which is 0.25 for ann") {
		t.Error("ann's quota is not the reason")
	}
	c.want(t, `ddocker run --rm --label ddocker.account=ben --gpus 1,share=4g busybox true`, "")
}

// fill leaves no capacity for a student on a host, where ben may have a share.
func (c *class) fill(t *testing.T, host string) {
	t.Helper()
	c.want(t, `for size in 23g 19g; do
		while ddocker run -d --stop-signal KILL --label ddocker.node=`+host+` --label filler=`+host+` --gpus 1,share=$size busybox sleep 3600; do :; done
	done`, "")
}

func (c *class) fillCluster(t *testing.T) {
	c.ann.stop(t)
	c.fill(t, "h1")
	c.fill(t, "h2")
	refusal := c.ann.spawn(t, "")
	for part := range strings.SplitSeq(c.blocks["text"][0], "…") {
		if !strings.Contains(refusal, strings.Join(strings.Fields(part), " ")) {
			t.Errorf("the page promises %q", part)
		}
	}
}

func (c *class) comeBack(t *testing.T) {
	other := map[string]string{"h1": "h2", "h2": "h1"}[c.findHost(t, "class-server-ben")]
	c.want(t, `ddocker rm -f $(ddocker ps -q --filter label=filler=`+other+`)`, "")
	c.ann.start(t)
	c.ann.wantFile(t, "notes.txt", "thesis")
	c.want(t, `ddocker volume ls --filter name=class-home-ann --format '{{.Host}}'`, other)
	c.want(t, `ddocker rm -f $(ddocker ps -q --filter label=filler); ddocker volume backup class-home-ann now
		ddocker volume cp --from-backup class-home-ann:/notes.txt .; cat notes.txt`, "thesis\n$")
}

// The students keep their cookies, and zoe starts her server after the hub's last backup.
func (c *class) loseHub(t *testing.T) {
	c.want(t, "ddocker backup class-hub-1 now", "")
	c.await(t, `ddocker inspect -f '{{.Ddocker.Failover.State}}' class-hub-1`, `^protected\n$`)
	c.zoe.start(t)
	const listServers = `ddocker ps -q --filter name=class-server-ann --filter name=class-server-ben`
	before := c.want(t, listServers, "")
	check(t, c.Do("poweroff", "3"))
	c.await(t, `ddocker ps --filter name=class-hub --filter status=running --format '{{.Host}}'`, `^h[12]\n$`)
	c.ann.wantFile(t, "notes.txt", "thesis")
	c.want(t, listServers, before)
	c.want(t, `ddocker exec class-server-ben python -c 'import os, urllib.request as r; print(r.urlopen(os.environ["JUPYTERHUB_API_URL"]).read())'`, "version")
	if c.zoe.spawn(t, "") == "" {
		t.Error("the page says that the first start fails")
	}
	c.zoe.start(t)
	c.zoe.stop(t)
	check(t, c.Do("poweron", "3"))
	c.await(t, "ddocker ps -a", "class-hub-1-on-h3")
}

func (c *class) loseHome(t *testing.T) {
	if c.findHost(t, "class-server-ann") != "h2" { // the administrator and the browsers need h1
		c.ann.stop(t)
		c.want(t, "ddocker volume move class-home-ann h2", "")
		c.ann.start(t)
	}
	if c.findHost(t, "class-hub") == "h2" {
		c.want(t, "ddocker move class-hub-1 h1", "")
	}
	c.ann.wantFile(t, "notes.txt", "thesis") // a hub that has just started is still checking its servers
	c.want(t, "ddocker volume backup class-home-ann now", "")
	check(t, c.Do("poweroff", "2"))
	c.ann.awaitStop(t)
	if refusal := c.ann.spawn(t, ""); !strings.Contains(refusal, "h2") {
		t.Error("the dead host is not the reason")
	}
	c.want(t, c.blocks["sh"][1], "")
	c.ann.start(t)
	c.ann.wantFile(t, "notes.txt", "thesis")
}
