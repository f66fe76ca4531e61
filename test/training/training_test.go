//go:build training

package training

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

// findTools returns the absolute paths of what build.sh has installed, and of the scripts.
func findTools(t *testing.T) (tools, code string) {
	t.Helper()
	tools, err := filepath.EvalSymlinks("../../bin/training")
	if err == nil {
		tools, err = filepath.Abs(tools)
	}
	code, _ = filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	return tools, code
}

// A user on a laptop trains over two hosts, one with the newest engine and one with the oldest.
func TestTraining(t *testing.T) {
	tools, code := findTools(t)
	l := lab.StartForTest(t, 2, "h1=overlay2", "h2=installed")
	for _, h := range l.Hosts() {
		h.GPUs(t, "gpu", "gpu")
	}
	l.Cluster(t)
	alice := l.Host(1).NewLaptop(t, "alice")
	l.Host(1).DDocker(t, "import", tools+"/debian.tar", "debian")
	allow := func(words string) {
		alice.Want(t, `echo '{"type": {"1": [1, 1, ""]}, "buffer": {"cpu": 0, "mem": 0}, "allow": [`+words+`],
			"additional_options": ["-v `+tools+`:`+tools+`:ro"]}' >info.json`, "")
		l.Host(1).DDocker(t, "config", "apply", alice.Home+"/info.json")
	}
	submit, torchrun := "ddocker submit --nodes 2 --code "+code+" ", " debian "+tools+"/torch/bin/torchrun allreduce.py"
	const both = `(?s)(-\d \(h\d\) \| sum 3\n.*){2}`

	allow("")
	t.Run("rights", func(t *testing.T) {
		alice.Want(t, "! "+submit+"--network host debian true", `allow it with "host-network"`)
		alice.Want(t, "! "+submit+"--rdma debian true", `allow it with "rdma"`)
	})
	allow(`"host-network"`)
	t.Run("torchrun", func(t *testing.T) { alice.Want(t, submit+"--follow"+torchrun, both) })
	t.Run("torchrun on the hosts' network", func(t *testing.T) { alice.Want(t, submit+"--follow --network host"+torchrun, both) })

	t.Run("a killed member", func(t *testing.T) {
		following := alice.Start(t, submit+"--follow --name llm"+torchrun+" --stay")
		following.Expect(t, both)
		alice.Want(t, "ddocker exec llm-1 bash -c 'kill -9 -1'", "")
		killed := time.Now()
		if following.Wait(t) == 0 || !strings.Contains(following.Output(), "llm: llm-1 failed first") {
			t.Error(following.Output())
		}
		t.Log("the job has ended after", time.Since(killed))
		alice.Want(t, "ddocker jobs llm", `llm-0 .* stopped .* ended because of llm-1`)
	})

	alice.Want(t, "ddocker run --name adding debian useradd -u 1234 ann && ddocker commit adding users:1", "")
	t.Run("the manual", func(t *testing.T) { typeManual(t, alice, tools, code) })
	t.Run("Open MPI without a shell", func(t *testing.T) {
		alice.Want(t, "! "+submit+"--follow --mpi --user daemon debian true", "needs a user with a shell")
	})
	for name, flags := range map[string]string{"as root": "", "as a user": "--user ann", "on the hosts' network": "--network host"} {
		t.Run("Open MPI "+name, func(t *testing.T) {
			alice.Want(t, submit+flags+` --follow --mpi -e WORDS="it's  two" users:1 mpirun python3 allreduce_mpi.py`, `(?s)(sum 3 on \S+ as \d+ with it's  two in /workspace\n.*){2}`)
		})
	}
	t.Run("the key of MPI is in no image", func(t *testing.T) {
		alice.Want(t, submit+"--follow --name key --mpi debian true && ddocker commit key-1 saved:1 && ddocker image inspect saved:1 >image && ! grep 'PRIVATE KEY' image &&"+
			"ddocker run --rm --entrypoint sh saved:1 -c '! find /ddocker -name key | grep .'", "")
	})
}
