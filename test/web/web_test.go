//go:build web

package web

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"ddocker/test/lab"
)

// alice, a member, and carol, an administrator, look from their laptops. bob has both A100.
func TestPage(t *testing.T) {
	tools, err := filepath.Abs("../../bin/web")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("DDOCKER_LAB_DISKS", "h1=200m")
	l := lab.StartForTest(t, 3, "h2=installed")
	const titan, a100 = "gpu mem=12288 util=0 model=NVIDIA TITAN Xp", "gpu mem=81920 used=6000 util=93 model=NVIDIA A100-SXM4-80GB"
	l.Host(1).GPUs(t, titan, titan, titan)
	l.Host(3).GPUs(t, a100, a100)
	l.Cluster(t)
	alice, bob, carol := l.Host(1).NewLaptop(t, "alice"), l.Host(1).NewLaptop(t, "bob"), l.Host(1).NewLaptop(t, "carol")
	l.Host(1).DDocker(t, "user", "role", "-y", "carol", "admin")
	carol.Want(t, `echo '{"type": {"<b>small</b>": [1, 1, ""], "1 A100": [1, 1, "A100-SXM4-80GB"]}, "buffer": {"cpu": 0, "mem": 0}, "stopped": "rest"}' | ddocker config apply --yes -`, "")
	for _, name := range []string{"train", "evaluate_a_model_with_a_very_long_name_and_no_space_in_it"} {
		lab.Eventually(t, time.Minute, func() error { // until the GPUs are offered
			return bob.Command(t.Context(), "ddocker create --gpus 1:A100-SXM4-80GB --ports 0 --time 5h --name "+name+" busybox sleep 9999").Run()
		})
	}
	// It has no terminal, runs on the oldest engine, and its server shows the headers that it gets.
	alice.Want(t, `ddocker run -d --init --name site -l ddocker.node=h2 busybox sh -c '
		mkdir -p /w/cgi-bin; printf "#!/bin/sh\necho Content-Type: text/plain\necho\nbusybox env\n" >/w/cgi-bin/index.cgi; busybox chmod +x /w/cgi-bin/*
		echo "<img src=x> größer" >&2; printf "10%%\r\033[32m100%%\033[0m\n"; exec busybox httpd -f -p 127.0.0.1:8000 -h /w'`, "")
	lab.Eventually(t, time.Minute, func() error { // the page keeps its first answer for minutes
		return bob.Command(t.Context(), "ddocker usage | grep ^bob").Run()
	})
	alice.Want(t, `mkdir code; touch code/train.py; { export -p; echo 'cd ~/code; exec ddocker "$@"'; } >as-alice`, "")

	play := exec.CommandContext(t.Context(), "node", "play.js", tools, l.Script(),
		alice.Start(t, `printf '#!/bin/sh\necho $1 >opened\n' >bin/show; chmod +x bin/show
			BROWSER=show ddocker web & until [ -s opened ]; do sleep 0.1; done; cat opened; wait`).Expect(t, `(http\S+ticket=\w+)\n`)[1],
		carol.Start(t, "ddocker web").Expect(t, `(http\S+)\n`)[1], alice.Home+"/as-alice")
	play.Env = append(append(os.Environ(), l.Env()...), "NODE_PATH="+tools+"/node_modules")
	play.Stdout, play.Stderr = os.Stdout, os.Stderr
	if err := play.Run(); err != nil {
		t.Fatalf("%s: see %s/failed-*.png", err, tools)
	}
}
