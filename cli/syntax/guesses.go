package syntax

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// AdvicePast is for those who look for what has run.
const AdvicePast = `"ddocker jobs -a" shows how jobs have ended, "ddocker ps -a" other containers, and "ddocker usage" GPU-hours.`

// CommandGuess is what users of Slurm, kubectl or docker type, and how that is done here.
type CommandGuess struct {
	Typed  string // commands without the program's name, separated by commas
	Advice string
}

// CommandGuesses returns the commands of other tools that get advice.
func CommandGuesses() []CommandGuess {
	return []CommandGuess{
		{"sbatch,qsub,bsub,batch,sweep,launch,apply", `To queue a job or a sweep, use "ddocker submit IMAGE COMMAND".`},
		{"srun,salloc", `For an interactive session, use "ddocker run -it --gpus 1 --wait IMAGE". For a batch job, use "ddocker submit IMAGE COMMAND".`},
		{"squeue,qstat,bjobs", `"ddocker queue" lists what is queued, "ddocker ps" what is running, and "ddocker jobs" the submitted jobs.`},
		{"scancel,qdel,bkill,cancel,abort,queue cancel,queue rm,queue remove,queue delete,queue stop",
			`To stop a container or a job, or to remove it from the queue, use "ddocker stop NAME". "ddocker jobs stop --mine" stops all your jobs.`},
		{"requeue,retry,rerun,resubmit", `"ddocker jobs retry JOB" queues failed members again, and "ddocker submit --like JOB" repeats a job.`},
		{"hold,release,suspend,qhold,qrls", `To hold a job back, use "ddocker jobs stop JOB". "ddocker jobs retry --stopped JOB" queues it again.`},
		{"qalter,scale,patch,extend,renew", `"ddocker jobs update" changes a job, "ddocker move" a container's GPUs, and "ddocker keep NAME 8h" postpones a preemption.`},
		{"priority,nice,renice,prioritize", `There are no priorities. "ddocker queue first NAME" puts one of your containers ahead of your others.`},
		{"reserve,reservation,book", `GPUs cannot be booked for a date. To queue for them, use "ddocker run --wait --gpus 1 IMAGE" or "ddocker submit".`},
		{"module,conda,pip,venv", `Software comes with the image. Add Python packages with "ddocker run --packages requirements.txt IMAGE".`},
		{"cordon,taint,disable,offline,maintenance", `To take a host out of service, use "ddocker node drain HOST --reason TEXT". For one of its GPUs, add --gpu INDEX.`},
		{"undrain,uncordon,enable,online,resume", `To put a host or a GPU back into service, use "ddocker node activate HOST".`},
		{"sinfo,hosts,host,machines,servers,cluster,resources,free", `"ddocker nodes" lists the hosts and their free resources.`},
		{"sacct,sreport,accounting,bhist,qacct,report", AdvicePast},
		{"sshare,me,id", `"ddocker whoami" shows your role, your GPU quota and what you use, and "ddocker user ls" everybody's.`},
		{"sacctmgr,quota,quotas,setquota,limit,limits,user quota,user set,config quota,config limit,config limits",
			`"ddocker whoami" shows your GPU quota. Administrators set one with "ddocker user limit USER --gpus 2", or everybody's without USER.`},
		{"sstat,seff", `"ddocker stats" shows the resources that containers use.`},
		{"sattach,tail,output", `To follow a container's output, use "ddocker logs -f NAME".`},
		{"scontrol,describe,show,sprio", `"ddocker inspect NAME" shows a container's details, and "ddocker why NAME" explains why it is queued.`},
		{"gpu,gpus,smi,nvtop,nvitop,gpustat", `"ddocker nvidia-smi" shows the GPUs of all hosts, and "ddocker top" watches them. To take one out of service, use "ddocker node drain HOST --gpu INDEX".`},
		{"status,get,ls,list,containers,pods", `List containers with "ddocker ps", jobs with "ddocker jobs", and hosts with "ddocker nodes".`},
		{"delete,del,remove", `Remove a container with "ddocker rm NAME", or a job with "ddocker jobs rm NAME".`},
		{"port-forward,tunnel,expose,jupyter,notebook", `To reach a container's ports from this machine, use "ddocker forward NAME".`},
		{"shell,sh,bash,enter,connect", `To open a shell in a running container, use "ddocker exec NAME".`},
		{"scp,copy,rsync,upload,download", `Copy files with "ddocker cp". For the results of a job, use "ddocker jobs fetch".`},
		{"dashboard,ui,gui,browser", `To open the cluster in a browser, use "ddocker web".`},
		{"restore", `To start a container from its backup, use "ddocker start --from-backup NAME".`},
		{"migrate,resize,mv", `To move or resize a container, use "ddocker move".`},
		{"compose,up,down,buildx", `Run "ddocker context install" once. After that, "docker compose" and docker's other plug-ins use the cluster.`},
		{"swarm,stack,service,init,join,install,upgrade", `Administrators create, extend and upgrade a cluster with "ddocker setup".`},
		{"secret,secrets", `To pass a secret to a container, use "ddocker run --secret NAME".`},
		{"types,settings,set,configure", `"ddocker config show" prints the cluster's service types and other settings, and "ddocker config set NAME VALUE" changes one.`},
		{"all,commands", `"ddocker help --all" lists all commands.`},
	}
}

// synonyms returns the words that different tools have for the same subcommand.
func synonyms() [][]string {
	return [][]string{
		{"ls", "list", "get", "show", "status", "peers"},
		{"inspect", "describe", "show", "info"},
		{"rm", "remove", "delete", "del", "revoke"},
		{"create", "add", "new"},
		{"apply", "set", "edit"},
		{"drain", "cordon"},
		{"activate", "uncordon", "undrain", "resume"},
	}
}

// UnknownCommand returns the error for a word that is no subcommand of c, with what was probably meant.
func UnknownCommand(c *cobra.Command, typed string) string {
	text := "unknown command: " + c.CommandPath() + " " + typed
	path := strings.TrimSpace(CommandWords(c) + " " + typed)
	for _, guess := range CommandGuesses() {
		if slices.Contains(strings.Split(guess.Typed, ","), path) {
			return text + "\n" + guess.Advice
		}
	}
	if meant := meantCommands(c, typed); len(meant) > 0 {
		return text + ", did you mean " + strings.Join(meant, " or ") + "?"
	}
	return text
}

// meantCommands returns the subcommands of c that mean the same as the typed word, or else have that name one level
// further down, or else are spelled nearly like it.
func meantCommands(c *cobra.Command, typed string) (meant []string) {
	names := CommandNames(c)
	for _, words := range synonyms() {
		if at := slices.IndexFunc(words, func(word string) bool { return slices.Contains(names, word) }); at >= 0 && slices.Contains(words, typed) {
			return words[at : at+1]
		}
	}
	for _, sub := range ShownCommands(c) {
		if slices.Contains(CommandNames(sub), typed) {
			meant = append(meant, sub.Name()+" "+typed)
		}
	}
	if len(meant) > 0 {
		return meant
	}
	return nearest(typed, names)
}

// FlagGuess is a flag of another tool, and how its purpose is served here.
type FlagGuess struct {
	Typed  string // separated by spaces
	Beside string // the advice is for commands that have this flag, or for the command with this path
	Advice string
}

// IsFor reports whether the advice is meant for this command.
func (g FlagGuess) IsFor(c *cobra.Command) bool {
	return c.Flags().Lookup(g.Beside) != nil || c.CommandPath() == g.Beside
}

// FlagGuesses returns the flags of other tools that get advice.
func FlagGuesses() []FlagGuess {
	const (
		starts    = "entrypoint" // the commands that start containers
		stopAll   = `To stop all your jobs, use "ddocker jobs stop --mine". "ddocker ps --mine" lists your other containers.`
		removeAll = `"ddocker jobs prune --dry-run" and "ddocker container prune --dry-run" list what has ended, and remove it without that option.`
	)
	return []FlagGuess{
		{"--gpu --gres -G --gpus-per-node --gpus-per-task --num-gpus --constraint -C", "gpus", "Ask for GPUs with --gpus 2, or for a model with --gpus 2:A100."},
		{"--gpu-memory --gpu-mem --gpumem --gpu-ram --vram --min-vram --min-gpu-memory", "gpus",
			"Ask for a GPU with 20 GB or more with --gpus 1,mem=20g, or for a part of one with --gpus 1,share=8g."},
		{"--gpu-type --gpu-model --model --accelerator", "gpus", `Ask for a model with --gpus 1:A100. "ddocker nodes" lists the models.`},
		{"--gpu-id --gpu-ids --gpu-index --devices --cuda --nv --nvidia", "gpus", "Ask for a number of GPUs with --gpus 2. The cluster chooses free ones, which are 0 and 1 in the container."},
		{"--limits --requests --resources", "gpus", "Ask for resources with --gpus 1 --cpus 4 --memory 16g."},
		{"--mem --mem-per-cpu --mem-per-gpu --ram", "memory", "Ask for memory with --memory 16g."},
		{"--cpu --cores --cpus-per-task --cpus-per-gpu --num-cpus", "cpus", "Ask for CPU cores with --cpus 4."},
		{"--array --sweep --replicas --completions", starts, `For a sweep, use "ddocker submit --each seed=1..5", and write {seed} in the command.`},
		{"-N --nnodes --num-nodes --ntasks --ntasks-per-node", starts, `For a job on several hosts, use "ddocker submit --nodes 2".`},
		{"--dependency --depends-on", starts, `To start a job when another is done, use "ddocker submit --after JOB".`},
		{"--requeue --retry", starts, `To restart a job that fails, use "ddocker submit --retries 3".`},
		{"--job-name -J", "name", "Set the name with --name NAME."},
		{"--nodelist --exclude -x --machine --on --node-selector --node-name", "node", "Choose the host with --node HOST, or allow several with --node HOST1,HOST2."},
		{"--partition --qos --account -A --namespace", starts, "The cluster has one queue, without partitions or accounts. Choose hardware with --gpus 1:MODEL or --type."},
		{"--walltime --time-limit --timeout --max-time --deadline", starts,
			`For a hard limit, use "ddocker submit --time-limit 8h". The option --time is only an estimate for the queue.`},
		{"--preemptible --spot", "spare", "To use free resources until somebody else needs them, add --spare."},
		{"--reschedule --ha --high-availability", "failover", "To start the container on another host when its machine dies, add --failover."},
		{"--queue", "wait", "To queue until resources are free, add --wait."},
		{"--output -o --error", starts, `Output goes to the container's log: read it with "ddocker logs NAME".`},
		{"--mail-user --mail-type", starts, `The cluster sends no mail. It shows notices after your commands and in "ddocker web".`},
		{"--begin --at --delay --start-time --schedule --reservation", starts,
			`Nothing can be queued for a later time: run the command from at or cron. To start after another job, use "ddocker submit --after JOB".`},
		{"--exclusive", starts, "Your GPUs and whole cores are yours alone. For all GPUs of a host, use --gpus all."},
		{"--signal", starts, "Before a stop, the program gets SIGTERM. Change the signal with --stop-signal, and its time with --stop-timeout SECONDS."},
		{"--nice --priority", starts, `There are no priorities. --spare gives way to others, and "ddocker queue first NAME" orders your own containers.`},
		{"--all -a --mine --me --user -u", "ddocker stop", stopAll},
		{"--all -a --mine --me --user -u", "ddocker kill", stopAll},
		{"--all -a --me --user -u", "ddocker jobs stop", stopAll},
		{"--time --time-limit --walltime", "ddocker update", `Change a job's limit with "ddocker jobs update --time-limit 4h JOB". "ddocker keep NAME 4h" postpones a preemption.`},
		{"--gpus", "ddocker update", `Change a container's GPUs with "ddocker move --gpus 2 NAME", or a job's with "ddocker jobs update --gpus 2 JOB".`},
		{"--all -a --mine", "ddocker rm", removeAll},
		{"--all -a --mine", "ddocker jobs rm", removeAll},
		{"--wrap --command --cmd", starts, "Write the image after the options, and the command after the image."},
		{"--chdir -D", "workdir", "Set the working directory with --workdir DIRECTORY."},
		{"--export", "env", "Pass a variable with --env NAME=VALUE, or with --env NAME."},
		{"--pty", "tty", "For an interactive terminal, add -it."},
		{"--test-only", "dry-run", "To see what would happen, add --dry-run."},
		{"--json --yaml --output -o", "format", "For JSON, use --format json."},
		{"--owner --my --own", "mine", "To list only what is yours, use --mine. For another user, use --user NAME."},
		{"--expires --expire --expiry --ttl --valid --duration --days", "life", "Say how long it is valid with --life 30d."},
		{"--older --older-than --until", "all-users", "To remove only old things, add --filter until=14d."},
		{"--node --name --state --status", "filter", "To choose rows, use a filter, such as --filter node=HOST or --filter name=PART."},
		{"-y --force -f", "yes", "To skip the question, add --yes."},
		{"--help-all", "help", `"ddocker help --all" lists all commands, and "ddocker help --all COMMAND" all options of one.`},
	}
}

// adviseFlag returns a sentence on what an unknown flag of c was probably meant to be, or "".
func adviseFlag(c *cobra.Command, unknown *pflag.NotExistError) string {
	// A long flag after one dash, such as -gpus, fails as a run of short ones.
	name, _, _ := strings.Cut(cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName()), "=")
	spellings := []string{"--" + name, "-" + unknown.GetSpecifiedName()}
	for _, typed := range spellings {
		for _, guess := range FlagGuesses() {
			if guess.IsFor(c) && slices.Contains(strings.Fields(guess.Typed), typed) {
				return guess.Advice
			}
		}
	}
	if submit, _, _ := c.Root().Find([]string{"submit"}); HasRunFlags(c) && c.Flags().Lookup(name) == nil && submit.Flags().Lookup(name) != nil {
		return "--" + name + ` is an option of "ddocker submit".`
	}
	var names []string
	for _, f := range ShownFlags(c.Flags()) {
		names = append(names, f.Name)
	}
	if meant := nearest(name, names); len(meant) > 0 {
		return "Did you mean --" + strings.Join(meant, " or --") + "?"
	}
	return ""
}

// nearest returns the name that was typed in another case, or else the names that are one slip away, or else the
// shortest that begins with what was typed. Anything looser would offer unrelated names.
func nearest(typed string, names []string) []string {
	typed = strings.ReplaceAll(strings.ToLower(typed), "_", "-")
	var slips, longer []string
	for _, name := range names {
		switch {
		case name == typed:
			return []string{name}
		case len(typed) > 2 && isSlip(typed, name):
			slips = append(slips, name)
		case len(typed) > 1 && strings.HasPrefix(name, typed):
			longer = append(longer, name)
		}
	}
	if len(slips) > 0 || len(longer) == 0 {
		return slips
	}
	return []string{slices.MinFunc(longer, func(a, b string) int { return len(a) - len(b) })}
}

// isSlip reports whether two words differ in one letter, or in the order of two neighbouring letters.
func isSlip(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	swapped := len(a) == 2 && b == a[1:]+a[:1]
	return swapped || max(len(a), len(b)) <= 1
}
