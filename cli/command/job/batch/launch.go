package batch

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// maxScript is the size of the largest file that is taken for a script.
const maxScript = 1 << 20

// Launch is how the members of a job with --nodes start their processes, as far as the client can see.
type Launch struct {
	shell  string // the command and the scripts that it names, without comments
	python string // the Python files that these name
}

var (
	shellNoise = regexp.MustCompile(`(?m)^\s*#.*|\\\r?\n`)
	// usesLauncher matches a command that starts a process for each GPU.
	usesLauncher = regexp.MustCompile(`torchrun|torch\.distributed\.|(^|[^-])\b(accelerate|deepspeed|mpirun|mpiexec|ray|fabric) `)
	runsPython   = regexp.MustCompile(`\bpython[\d.]* .*(\.py\b|-m )`)
	// needsNoLauncher matches a program that uses several GPUs by itself.
	needsNoLauncher = regexp.MustCompile(`(?i)lightning|\b(import|from) (jax|ray|tensorflow)\b|spawn\(`)
)

// separateLaunchers are the launchers that stay on their own host unless they have a flag.
var separateLaunchers = []struct {
	command, flag *regexp.Regexp // flag is nil if none helps
	warning       string
}{
	{
		regexp.MustCompile(`\baccelerate[ -]+launch\b`), regexp.MustCompile(`--machine[_-]rank`),
		"accelerate launch without --machine_rank can run a separate training on each host: use torchrun, or the flags in docs/use/multi-node.md",
	},
	{
		regexp.MustCompile(`(^|[\s/;&('"])deepspeed [^;&|\n]*(\.py\b|--module)`), regexp.MustCompile(`--no_ssh\b|--launcher\b`),
		"deepspeed without --no_ssh runs a separate training on each host: use the flags in docs/use/multi-node.md",
	},
	{
		regexp.MustCompile(`\b(torchrun|torch\.distributed\.(run|launch)) [^;&|\n]*(--standalone|--nnodes[= ]1\s)`), nil,
		"torchrun would run a separate training on each host: remove --standalone and --nnodes",
	},
	{
		regexp.MustCompile(`\bmpi(run|exec) `), regexp.MustCompile(`-host|-machinefile| -H `),
		"mpirun would run a separate program on each host: add --mpi before the image",
	},
}

// ReadLaunch reads a command, and the files that it names in the job's directory, which may be nil.
func ReadLaunch(command string, dir fs.FS) Launch {
	shell := command + "\n" + readNamed(dir, command, ".sh", ".bash", ".sbatch", ".slurm")
	shell = shellNoise.ReplaceAllString(shell, "")
	return Launch{shell, readNamed(dir, shell, ".py")}
}

// readNamed returns the text of the files with one of these extensions that are words of a script.
func readNamed(dir fs.FS, script string, extensions ...string) (text string) {
	for _, word := range strings.Fields(script) {
		name := path.Clean(strings.Trim(word, `'";`))
		if dir == nil || !slices.Contains(extensions, path.Ext(name)) {
			continue
		}
		if info, err := fs.Stat(dir, name); err == nil && info.Mode().IsRegular() && info.Size() <= maxScript {
			content, _ := fs.ReadFile(dir, name) // sending the directory reports an error
			text += string(content) + "\n"
		}
	}
	return text
}

// Check returns a warning if the members' processes would probably not form one training, or else "".
func (l Launch) Check(severalGPUs bool) string {
	for _, s := range separateLaunchers {
		if s.command.MatchString(l.shell) && (s.flag == nil || !s.flag.MatchString(l.shell)) {
			return s.warning
		}
	}
	if severalGPUs && runsPython.MatchString(l.shell) && !usesLauncher.MatchString(l.shell) && !needsNoLauncher.MatchString(l.python) {
		return "python starts one process on each host. With several GPUs on a host, accelerate and Hugging Face's Trainer " +
			"then train separately or on the CPU: use torchrun in place of python"
	}
	return ""
}
