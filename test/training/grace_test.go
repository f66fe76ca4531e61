//go:build training

package training

import (
	"fmt"
	"testing"
	"time"

	"ddocker/test/lab"
)

// Each checkpoint takes longer than its launcher would allow, and the stop ends with the last one.
func TestWorkersHaveTheWholeGrace(t *testing.T) {
	tools, code := findTools(t)
	l := lab.StartForTest(t, 2, "h1=overlay2", "h2=installed")
	l.Cluster(t)
	alice := l.Recommended(t, lab.Extras{Mounts: []string{tools}}).NewUser(t, l.Host(1), "alice")
	l.Host(1).DDocker(t, "import", tools+"/debian.tar", "debian")
	l.Host(1).DDocker(t, "image", "share", "debian")
	path := func(dir string) string { return "-e PATH=" + tools + "/" + dir + "/bin:/usr/bin:/usr/sbin " }

	const stop, stopped, mpi = "ddocker jobs stop $job", "stopped", "--nodes 2 --mpi "
	for _, c := range []struct {
		job, submit    string
		workers, saves int
		end, state     string
	}{
		{"script", "debian sh -c 'python3 save.py 12; true'", 1, 1, stop, stopped},
		{"restart", "debian sh -c 'python3 save.py 3; true'", 1, 1, "ddocker restart $job", "runs"},
		{"limit", "--time-limit 20s --retries 1 debian sh -c 'python3 save.py 3; true'", 1, 1, "! ddocker jobs wait $job", "failed .*time limit of 20s reached"},
		{"torchrun", path("torch") + "--nodes 2 debian torchrun save.py 1 33", 2, 2, stop, stopped},
		{"failing", path("torch") + "debian sh -c 'python -m torch.distributed.run --nproc-per-node 2 save.py 33 0; true'", 2, 1, stop, stopped},
		{"mpi4", mpi + "debian mpirun python3 save.py 1 8", 2, 2, stop, stopped},
		{"mpi4-shell", mpi + "debian sh -c 'mpiexec python3 save.py 8 1 | cat'", 2, 2, stop, stopped},
		{"mpi5", path("mpi5") + mpi + "debian mpirun python save.py 1 8", 2, 2, stop, stopped},
		{"move", path("mpi5") + "--node h1 debian mpirun -n 1 python save.py 8", 1, 1, "ddocker move $job h2", "runs"},
	} {
		t.Run(c.job, func(t *testing.T) {
			alice.Want(t, fmt.Sprintf(`ddocker submit --code %s --name %s %s
				for _ in {1..100}; do [ "$(ddocker logs %[2]s 2>&1 | grep -c training$)" = %[4]d ] && exit; sleep 1; done
				ddocker logs %[2]s; false`,
				code, c.job, c.submit, c.workers), "")
			began := time.Now()
			alice.Want(t, "job="+c.job+"; "+c.end+"; ddocker jobs $job", c.state)
			if took := time.Since(began); took > 90*time.Second {
				t.Error("the stop has taken", took)
			}
			alice.Want(t, "ddocker logs "+c.job, fmt.Sprintf(`(?s)(saved after 1 signal, loader True.*){%d}`, c.saves))
			alice.Want(t, "ddocker jobs rm -f "+c.job, "")
		})
	}
}
