package batch

import (
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// maxScript is the size of the largest file that is taken for a script.
const maxScript = 1 << 20

// Launch is how the members of a job start their processes, as far as the client can see.
type Launch struct {
	shell  string // the command and the scripts that it names, without comments
	python string // the Python files that these name
	// hasScript says that the command names a sent script, and isArray that this has a line #SBATCH --array.
	hasScript, isArray bool

	dir   fs.FS
	files []string // those of dir that are sent
}

var (
	shellNoise = regexp.MustCompile(`(?m)^\s*#.*|\\\r?\n`)
	arrayLine  = regexp.MustCompile(`(?m)^#SBATCH\b[^#\n]*\s(--array\b|-a)`)
	// pythonModule matches the option by which Python and its launchers start a module.
	pythonModule = regexp.MustCompile(` -m +[\w.]+`)
	// usesLauncher matches a command that starts a process for each GPU.
	usesLauncher = regexp.MustCompile(`torchrun|torch\.distributed\.|(^|[^-])\b(accelerate|deepspeed|mpirun|mpiexec|ray|fabric) `)
	runsPython   = regexp.MustCompile(`\bpython[\d.]* .*(\.py\b|-m )`)
	// needsNoLauncher matches a program that uses several GPUs by itself.
	needsNoLauncher = regexp.MustCompile(`(?i)lightning|\b(import|from) (jax|ray|tensorflow)\b|spawn\(`)
	// needsLauncher matches a program that trains on several GPUs only with a process for each.
	needsLauncher = regexp.MustCompile(`(?s)\b(import|from) (accelerate|transformers)\b.*(Accelerator|Trainer)\(`)

	runsAccelerate = regexp.MustCompile(`\baccelerate[ -]+launch\b`)
	hasMachineRank = regexp.MustCompile(`--machine[_-]rank`)
	runsTorchrun   = regexp.MustCompile(`\b(torchrun|torch\.distributed\.(run|launch)) [^;&|\n]*`)
	staysOnItsHost = regexp.MustCompile(`--standalone|--nnodes[= ]+1(:1)?(\s|$)`)
)

// separateLaunchers are the launchers that stay on their own host unless they have a flag.
var separateLaunchers = []struct {
	command, flag *regexp.Regexp
	refusal       string
}{
	{
		regexp.MustCompile(`(^|[\s/;&('"])deepspeed [^;&|\n]*(\.py\b|--module)`), regexp.MustCompile(`--no_ssh\b|--launcher\b|--hostfile\b| -H `),
		"deepspeed without --no_ssh would run a separate training on each host: run it in sh -c '…' with " +
			"--hostfile /ddocker/job/hostfile --no_ssh --node_rank $NODE_RANK --master_addr $MASTER_ADDR --master_port $MASTER_PORT",
	},
	{
		regexp.MustCompile(`\bmpi(run|exec) +[^\s;&|>]`), regexp.MustCompile(`-host|-machinefile| -H |mpi(run|exec) --version`),
		"mpirun would run a separate program on each host: add --mpi before the image",
	},
}

// forSeparateRuns is the advice for a user who does want a program of its own for each member.
const forSeparateRuns = ". For separate runs, use --each in place of --nodes"

// ReadLaunch reads a command, and the files that it names in the job's directory, which may be nil. Files are those that are sent.
func ReadLaunch(command string, dir fs.FS, files []string) Launch {
	scripts := readNamed(dir, command, ".sh", ".bash", ".sbatch", ".slurm")
	l := Launch{shell: shellNoise.ReplaceAllString(command+"\n"+scripts, ""), isArray: arrayLine.MatchString(scripts), dir: dir, files: files}
	l.python = readNamed(dir, pythonModule.ReplaceAllStringFunc(l.shell, nameModuleFiles), ".py")
	l.hasScript = scripts+l.python != ""
	return l
}

// nameModuleFiles returns the files that a match of pythonModule may start, as words.
func nameModuleFiles(option string) string {
	name := strings.ReplaceAll(strings.Fields(option)[1], ".", "/")
	return " " + name + ".py " + name + "/__main__.py "
}

// sends reports whether a sent file has a text.
func (l Launch) sends(text *regexp.Regexp) bool {
	return slices.ContainsFunc(l.files, func(name string) bool { return text.Match(readScript(l.dir, name)) })
}

// readScript returns nil for a file that is too large for a script.
func readScript(dir fs.FS, name string) []byte {
	if info, err := fs.Stat(dir, name); err != nil || !info.Mode().IsRegular() || info.Size() > maxScript {
		return nil
	}
	content, _ := fs.ReadFile(dir, name) // sending the directory reports an error
	return content
}

// readNamed returns the text of the files with one of these extensions that are words of a script.
func readNamed(dir fs.FS, script string, extensions ...string) (text string) {
	for _, word := range strings.Fields(script) {
		name := path.Clean(strings.Trim(word, `'";`))
		if dir == nil || !slices.Contains(extensions, path.Ext(name)) {
			continue
		}
		if content := readScript(dir, name); content != nil {
			text += string(content) + "\n"
		}
	}
	return text
}

// Check refuses a job with --nodes whose processes would not form one training. It returns a warning if that depends on the image.
func (l Launch) Check(severalGPUs bool) (warning string, err error) {
	for _, s := range separateLaunchers {
		if s.command.MatchString(l.shell) && !s.flag.MatchString(l.shell) {
			return "", errors.New(s.refusal + forSeparateRuns)
		}
	}

	// A script may choose between several lines, or prepare its data on each host.
	lines := runsTorchrun.FindAllString(l.shell, -1)
	if len(lines) > 0 && !slices.ContainsFunc(lines, func(line string) bool { return !staysOnItsHost.MatchString(line) }) {
		return "", errors.New("torchrun would run a separate training on each host: remove --standalone and --nnodes" + forSeparateRuns)
	}

	lacksLauncher := severalGPUs && runsPython.MatchString(l.shell) && !usesLauncher.MatchString(l.shell) && !needsNoLauncher.MatchString(l.python)
	const oneProcess = "python starts one process on each host. With several GPUs on a host, accelerate and Hugging Face's Trainer " +
		"then train separately or on the CPU: use torchrun in place of python"
	switch {
	case lacksLauncher && needsLauncher.MatchString(l.python):
		return "", errors.New(oneProcess + forSeparateRuns)
	case lacksLauncher:
		return oneProcess, nil
	case runsAccelerate.MatchString(l.shell) && !hasMachineRank.MatchString(l.shell):
		return "accelerate launch without --machine_rank can run a separate training on each host: use torchrun, or run it in sh -c '…' with " +
			"--num_machines $NNODES --machine_rank $NODE_RANK --num_processes $((NNODES * NPROC_PER_NODE)) --main_process_ip $MASTER_ADDR --main_process_port $MASTER_PORT", nil
	}
	return "", nil
}
