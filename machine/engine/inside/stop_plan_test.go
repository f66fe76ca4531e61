package inside

import (
	"path"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// parseProcesses reads a tree: one process a line, indented by a space for each ancestor. The first is the container's.
// After the command come marks: ! it catches SIGTERM, * all signals, @ it has a new terminal, + a new process group,
// & a script has started it in the background.
func parseProcesses(text string) (all []*process) {
	var above []*process
	for i, line := range strings.Split(text, "\n") {
		command := strings.Trim(line, " !*@+&")
		p := &process{pid: 100 + i, group: 100 + i, command: command, program: path.Base(strings.Fields(command)[0]), isInit: i == 0}
		if above = above[:len(line)-len(strings.TrimLeft(line, " "))]; len(above) > 0 {
			parent := above[len(above)-1]
			p.parent, p.group, p.terminal = parent.pid, parent.group, parent.terminal
		}
		for _, mark := range line {
			switch mark {
			case '!':
				p.caught = 1 << (unix.SIGTERM - 1)
			case '*':
				p.caught = ^uint64(0)
			case '@':
				p.group, p.terminal = p.pid, p.pid
			case '&':
				p.ignored = 1 << (unix.SIGQUIT - 1)
			case '+':
				p.group = p.pid
			}
		}
		all, above = append(all, p), append(above, p)
	}
	return all
}

func TestTheStopSignalGoesToTheNearestHandlers(t *testing.T) {
	for _, c := range []struct {
		name, tree string
		want       []int // lines of the tree
		first      Hearing
	}{
		{"a training with loaders", "python train!\n python train!", nil, Handled},
		{"below a shell, with a pipe", "sh -c\n python train!\n  python train!\n tee log", []int{1}, Dropped},
		{"loaders of one without a handler", "sh -c\n python train\n  python train!", nil, Dropped},
		{"below a launcher", "bash run.sh\n bash run.sh\n  conda run\n   python a!\n   python b!", []int{3, 4}, Dropped},
		{"a wrapper that handles it", "sh -c\n uv run!\n  python train!+", []int{2}, Dropped},
		{"a shell with a trap that passes it on", "sh run.sh!\n python train!&", nil, Handled},
		{"a shell whose trap must wait", "sh run.sh!\n python train!\n  python train!", []int{1}, Handled},
		{"bash with a trap for EXIT", "bash run.sh*\n python train!", []int{1}, Fatal},
		{"a program in Go", "server*\n worker!", nil, Handled},
		{"in exec", "sleep infinity\nbash*@\n python train!+", []int{2}, Dropped},
		{"--init and a training", "docker-init\n tini\n  python train!+\n   python train!", nil, Handled},
		{"--init and a shell", "docker-init\n sh -c+\n  python train!", []int{2}, Fatal},
		{"--init and nohup", "docker-init\n sleep infinity+\n python train!+", []int{2}, Fatal},
		{"in tmux", "sleep infinity\n tmux!+\n  bash*@\n   python train!+\n  bash*@", []int{3}, Dropped},
		{"in Jupyter's terminal", "tini\n jupyter!+\n  kernel!+\n  bash*@\n   python train!+", []int{4}, Handled},
		{"in an editor's terminal", "sleep infinity\nnode!\n node pty!\n  bash*@\n   python train!+", []int{4}, Dropped},
		{"below sshd", "sshd!\n sshd alice!+\n  python train!+", []int{2}, Fatal},
	} {
		found, first := planStop(parseProcesses(c.tree), 100, unix.SIGTERM)
		if got := linesOf(found); !slices.Equal(got, c.want) || first != c.first {
			t.Errorf("%s: got %v and %d, want %v and %d", c.name, got, first, c.want, c.first)
		}
	}
}

func linesOf(found []*process) (lines []int) {
	for _, p := range found {
		lines = append(lines, p.pid-100)
	}
	return lines
}

func TestTheWorkersOfALauncherGetTheSignalAndTheLauncherIsAwaited(t *testing.T) {
	for _, c := range []struct {
		name, tree         string
		signalled, awaited []int // lines of the tree
	}{
		{"torchrun with loaders", "python3.12 /bin/torchrun a!\n python -u a!+\n  python -u a!\n python -u a!+", []int{1, 3}, []int{0}},
		{"as a module, below a shell", "sh -c\n python -m torch.distributed.run a!\n  python a!+", []int{2}, []int{1}},
		{"below a trap that would pass it on", "bash run.sh!\n python /bin/accelerate launch!&\n  python a!+", []int{2}, []int{1}},
		{"below timeout", "timeout 9h!\n python torchrun!\n  python a!+", []int{2}, []int{0, 1}},
		{"micromamba", "micromamba run -p /env python a!\n python a!\n  python a!", []int{1}, []int{0}},
		{"nested wrappers and a task", "tini\n timeout -k 1 9h pixi run fit!\n  pixi run fit!\n   python a!", []int{3}, []int{1, 2}},
		{"an unknown wrapper of a script", "envrun -q fit --lr 1!\n /env/python3 /env/fit --lr 1!", []int{1}, []int{0}},
		{"an unknown wrapper with a shell", "python envrun python a!\n bash /tmp/x\n  /env/python a!", []int{2}, []int{0}},
		{"a trap that would signal mamba", "bash run.sh!\n mamba run python a!&\n  python a!", []int{2}, []int{1}},
		{"a wrapped program without a handler", "sh -c\n timeout 9h python a!\n  python a", []int{1}, nil},
		{"a wrapped server of terminals", "uv run jupyter!\n jupyter!\n  bash*@\n   python a!+", []int{3}, nil},
		{"a training that wraps a tool", "sh -c\n python a!\n  timeout 9 rsync!\n   rsync!", []int{1}, nil},
		{"a training that starts its ranks", "python -W ignore a --lr 1!\n python /code/a --lr 1!", nil, nil},
		{"workers behind scripts", "python torchrun!\n bash w.sh+\n  python a!", []int{2}, []int{0}},
		{"workers without a handler", "sh -c\n python torchrun!\n  python a+\n   python a!", []int{1}, nil},
		{"DeepSpeed", "python /bin/deepspeed a\n python -u -m deepspeed.launcher.launch!\n  python -u a!\n  python -u a!", []int{2, 3}, []int{0, 1}},
		{"Open MPI 4", "mpirun.openmpi a!\n ssh llm-1 orted!+\n python a!+", []int{2}, []int{0}},
		{"Open MPI 5 with --init", "docker-init\n prterun a!+\n  python a!+", []int{2}, []int{1}},
		{"Open MPI without a handler", "mpirun a!\n ssh llm-1 orted!+\n python a+", nil, nil},
		{"a remote rank", "sshd!\n sshd root!+\n  sh session+\n   prted!\n    ssh llm-2 prted!\n    python a!+", []int{5}, []int{3}},
		{"a remote rank below a daemon's fork", "sshd!\n prted a\n  prted a!+\n   python a!+\n    python a!", []int{3}, []int{1, 2}},
		{"a remote rank without a handler", "sshd!\n orted!+\n  python a+", nil, []int{1}},
		{"MPICH without a handler", "mpiexec.hydra a!\n hydra_pmi_proxy!+\n  python a+", nil, nil},
		{"a program that only names one", "python train.py --with deepspeed!\n python -c spawn!", nil, nil},
	} {
		all := parseProcesses(c.tree)
		found, _ := planStop(all, 100, unix.SIGTERM)
		signalled, awaited := linesOf(found), linesOf(findLaunchers(all, found, unix.SIGTERM))
		if !slices.Equal(signalled, c.signalled) || !slices.Equal(awaited, c.awaited) {
			t.Errorf("%s: got %v and %v, want %v and %v", c.name, signalled, awaited, c.signalled, c.awaited)
		}
	}
}
