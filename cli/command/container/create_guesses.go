package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	names "github.com/distribution/reference"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

var (
	// noImage matches what cannot name an image: a path, or a whole command in quotes.
	noImage = regexp.MustCompile(`^(\.|/|~|[A-Za-z]:\\)|\s`)
	// script matches the name of a file that users run.
	script = regexp.MustCompile(`(?i)^[^:@]+\.(py|sh|bash|r|jl|ipynb|sbatch|slurm)$`)
	// programs begin a command, and Docker Hub has no images of these names.
	programs = []string{
		"python3", "ipython", "pytest", "pip", "uv", "conda", "jupyter", "torchrun", "accelerate", "deepspeed", "mpirun", "srun", "Rscript",
		"sh", "make", "nvidia-smi", "echo", "sleep", "ls", "env", "hostname",
	}
	// wallTime matches a time limit as Slurm writes it.
	wallTime = regexp.MustCompile(`^(\d+-)?\d+:\d\d(:\d\d)?$`)
	// hostName matches a value of --host that could also be one of --node.
	hostName = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_.-]*$`)
)

// looksLikeCommand reports whether the word in the place of the image is more likely the start of the command.
func (o *CreateOptions) looksLikeCommand() bool {
	if script.MatchString(o.Image) {
		_, err := os.Stat(o.Image)
		return err == nil || !strings.Contains(o.Image, "/") // registries have names such as neilpang/acme.sh
	}
	return slices.Contains(programs, o.Image)
}

// lacksInterpreter reports whether the image is named like an interpreter, and the command is only its arguments.
// Docker Hub has the images python and bash, but they cannot run such a command.
func (o *CreateOptions) lacksInterpreter() bool {
	if o.Image != "python" && o.Image != "bash" || len(o.Command) == 0 {
		return false
	}
	first := o.Command[0]
	if !script.MatchString(first) {
		return o.Image == "python" && strings.HasPrefix(first, "-")
	}
	file, err := os.Stat(first)
	return path.Base(first) == first || err == nil && file.Mode()&0o111 == 0
}

// checkImageNamed refuses a command line in which the image was forgotten. An image that the cluster has is accepted
// under any name, if it can run the command. Without a cluster, only the words count.
func (o *CreateOptions) checkImageNamed(ctx context.Context, c *cobra.Command, cluster *apiclient.Connection) error {
	words := strings.Join(append([]string{o.Image}, o.Command[:min(len(o.Command), 1)]...), " ")
	if len(o.Command) > 1 {
		words += " ..."
	}
	forgotten := fmt.Errorf("%q looks like a command, not an image. Name the image before the command: %s [OPTIONS] IMAGE %s\n"+
		`"ddocker images" lists the cluster's images`, o.Image, c.CommandPath(), words)
	if noImage.MatchString(o.Image) {
		return forgotten
	}
	needsEntrypoint := o.lacksInterpreter() && !c.Flags().Changed("entrypoint")
	if !needsEntrypoint && !o.looksLikeCommand() {
		return nil
	}
	if cluster != nil {
		ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
		defer cancel()
		image, err := cluster.Docker.ImageInspect(ctx, o.Image)
		cannotRun := needsEntrypoint && image.Config != nil && len(image.Config.Entrypoint) == 0
		if !errdefs.IsNotFound(err) && !cannotRun {
			return nil
		}
	}
	return fmt.Errorf("%w. If you do mean an image, write %s:latest", forgotten, o.Image)
}

// checkImageName refuses a word that no image can have as its name, unless [CreateOptions.checkImageNamed] or submit knows more about it.
func (o *CreateOptions) checkImageName(c *cobra.Command) error {
	isSweep := c.Flags().Changed("each") || c.Flags().Changed("runs")
	hasPlaceholder := isSweep && strings.Contains(o.Image, "{")
	_, invalid := names.ParseAnyReference(o.Image)
	if invalid == nil || o.Image == "" || syntax.IsName(o.Image) || noImage.MatchString(o.Image) || hasPlaceholder {
		return nil
	}

	advice := `"ddocker images" lists the cluster's images`
	if name, _, assigns := strings.Cut(o.Image, "="); assigns && c.Flags().Changed("each") {
		advice = fmt.Sprintf("give each list one --each, without braces, which the shell expands: --each %[1]s=1..3 or --each %[1]s=a,b", name)
	} else if assigns {
		advice = fmt.Sprintf("to set a variable, write -e %s=VALUE before the image", name)
	}
	return fmt.Errorf("%q stands in the place of the image, and is no valid name of one: %s", o.Image, advice)
}

// CheckNames refuses a forgotten or invalid image and an unknown host, and warns of flags that are easily mistaken for others. It adds
// the tag to the name of a commit.
func CheckNames(a *command.App, c *cobra.Command, o *CreateOptions) error {
	if c.Flags().Changed("node") && len(o.Hosts) == 0 { // mostly from a variable that was not set
		return errors.New(`--node is empty: name a host, as "ddocker nodes" lists them`)
	}
	if err := checkFailover(a, c, o); err != nil {
		return err
	}
	if err := o.checkImageName(c); err != nil {
		return err
	}
	warnOfHostFlag(a, c)
	warnOfZeroGPUs(a, c, o)
	tellOfEstimate(a, c, o)

	cluster, err := a.Connect()
	if err == nil {
		err = o.checkImageNamed(c.Context(), c, cluster)
	}
	if err == nil {
		err = o.checkHosts(c.Context(), cluster)
	}
	if err == nil && c.Flag("pull").Value.String() != image.PullAlways {
		o.useNewestCommit(c.Context(), a, cluster)
	}
	return err
}

// warnOfHostFlag warns if --host NAME stands among the container's flags. Before the command's name it is meant as it works.
func warnOfHostFlag(a *command.App, c *cobra.Command) {
	flags := a.Args[:len(a.Args)-c.Flags().NArg()]
	flags = flags[slices.Index(flags, c.Name())+1:]
	isHost := func(word string) bool {
		return word == "--host" || strings.HasPrefix(word, "--host=") || strings.HasPrefix(word, "-H")
	}
	if hostName.MatchString(a.Host) && slices.ContainsFunc(flags, isHost) && !c.Flags().Changed("node") {
		a.Warn(fmt.Sprintf("--host only chooses the agent that ddocker connects to. To run the container on %[1]s, use --node %[1]s", a.Host))
	}
}

// warnOfZeroGPUs warns of --gpus 0, which many mean as the first GPU. It is no error, because scripts compute the number.
func warnOfZeroGPUs(a *command.App, c *cobra.Command, o *CreateOptions) {
	if gpus, is := c.Flag("gpus").Value.(*gpuFlag); is && gpus.isZero && o.Earlier == nil {
		a.Warn("--gpus 0 gives the container no GPU, because the value is a number of GPUs and not an index. For one GPU, use --gpus 1")
	}
}

// tellOfEstimate says that --time ends nothing, unlike the flag of that name in Slurm.
func tellOfEstimate(a *command.App, c *cobra.Command, o *CreateOptions) {
	if _, invalid := protocol.ParseTime(o.Time); invalid != nil || isSet(c, "quiet") || c.Flags().Changed("time-limit") {
		return
	}
	fmt.Fprintf(a.Stderr, "--time is an estimate: after %[1]s the container goes on, unless it is preempted. For a hard limit, use \"ddocker submit --time-limit %[1]s IMAGE COMMAND\".\n", o.Time)
}

// WarnOfSlurmHabits warns of sbatch's short flags, which docker reads as something else, and of #SBATCH lines.
func WarnOfSlurmHabits(a *command.App, c *cobra.Command, o *CreateOptions) {
	const fewestShares = 128 // docker's default weight is 1024
	flags := c.Flags()
	if n, _ := flags.GetInt64("cpu-shares"); n > 0 && n < fewestShares {
		a.Warn(fmt.Sprintf("-c is docker's --cpu-shares, and reserves no cores. For cores, use --cpus %d", n))
	}
	if flags.Changed("tty") && wallTime.MatchString(o.Image) {
		a.Warn("-t is docker's --tty. For a time limit, use \"ddocker submit --time-limit 2h IMAGE COMMAND\"")
	}
	if ports := flags.Lookup("publish").Value.String(); flags.Changed("publish") && !strings.ContainsAny(ports, "0123456789") {
		a.Warn("-p is docker's --publish. The cluster has no partitions: choose hardware with --gpus 1:MODEL or --type")
	}
	if dir, _ := flags.GetString("workdir"); hostName.MatchString(dir) && o.Code.Sends() {
		if _, err := os.Stat(filepath.Join(o.Code.Dir, dir)); err != nil {
			a.Warn(fmt.Sprintf("-w is docker's --workdir, and your code has no directory %[1]s. To choose a host, use --node %[1]s", dir))
		}
	}
	for _, word := range o.Command[:min(len(o.Command), 2)] { // "./run.sh", or "bash run.sh"
		if o.Code.Sends() && strings.Contains("\n"+readHead(filepath.Join(o.Code.Dir, word)), "\n#SBATCH ") {
			a.Warn("the #SBATCH lines of " + word + " are not read: pass --gpus, --cpus, --memory, --time-limit and --each before the image")
		}
	}
}

// rareFlags are the flags of submit that programs rarely have.
var rareFlags = []string{"after", "after-any", "dry-run", "end-with-rank0", "follow", "gpus", "no-code", "packages", "retries", "time-limit"}

// lateSweep matches the flag of a sweep with its values.
var lateSweep = regexp.MustCompile(`^--each[ =][\w.-]+=`)

// CheckLateFlags refuses a sweep that stands in the command, and warns of other flags of ddocker there, which may be the program's.
// After the command's first word, only rareFlags count.
func CheckLateFlags(a *command.App, c *cobra.Command, command []string) error {
	for i := range command {
		if lateSweep.MatchString(strings.Join(command[i:min(i+2, len(command))], " ")) {
			return errors.New(`--each comes after the image, so a single member would run: put it before the image. If it is your program's flag, run the command with sh -c '…'`)
		}
	}

	flags := c.Flags()
	for i, word := range command {
		word, _, _ = strings.Cut(word, "=")
		name, isLong := strings.CutPrefix(word, "--")
		isLate := isLong && slices.Contains(rareFlags, name) && !flags.Changed(name)
		if i == 0 && !flags.Changed("entrypoint") {
			isLate = isLong && flags.Lookup(name) != nil || slices.Contains([]string{"--", "-e", "-f", "-v"}, word)
		}
		if isLate {
			a.Warn(word + " comes after the image, so it is passed to the container. Put ddocker's flags before the image")
			break
		}
	}
	return nil
}

// readHead returns the start of a regular file, or "".
func readHead(name string) string {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	file, err := os.Open(name)
	if err != nil {
		return ""
	}
	defer file.Close()
	head, _ := io.ReadAll(io.LimitReader(file, 64<<10))
	return string(head)
}
