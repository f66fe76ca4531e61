package cli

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
	"github.com/spf13/cobra"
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
func (o *createOptions) looksLikeCommand() bool {
	if script.MatchString(o.image) {
		_, err := os.Stat(o.image)
		return err == nil || !strings.Contains(o.image, "/") // registries have names such as neilpang/acme.sh
	}
	return slices.Contains(programs, o.image)
}

// lacksInterpreter reports whether the image is named like an interpreter, and the command is only its arguments.
// Docker Hub has the images python and bash, but they cannot run such a command.
func (o *createOptions) lacksInterpreter() bool {
	if o.image != "python" && o.image != "bash" || len(o.command) == 0 {
		return false
	}
	first := o.command[0]
	if !script.MatchString(first) {
		return o.image == "python" && strings.HasPrefix(first, "-")
	}
	file, err := os.Stat(first)
	return path.Base(first) == first || err == nil && file.Mode()&0o111 == 0
}

// checkImageNamed refuses a command line in which the image was forgotten. An image that the cluster has is accepted
// under any name, if it can run the command. Without a cluster, only the words count.
func (o *createOptions) checkImageNamed(ctx context.Context, c *cobra.Command, cluster *connection) error {
	words := strings.Join(append([]string{o.image}, o.command[:min(len(o.command), 1)]...), " ")
	if len(o.command) > 1 {
		words += " ..."
	}
	forgotten := fmt.Errorf("%q looks like a command, not an image. Name the image before the command: %s [OPTIONS] IMAGE %s\n"+
		`"ddocker images" lists the cluster's images`, o.image, c.CommandPath(), words)
	if noImage.MatchString(o.image) {
		return forgotten
	}
	needsEntrypoint := o.lacksInterpreter() && !c.Flags().Changed("entrypoint")
	if !needsEntrypoint && !o.looksLikeCommand() {
		return nil
	}
	if cluster != nil {
		ctx, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		image, err := cluster.docker.ImageInspect(ctx, o.image)
		cannotRun := needsEntrypoint && image.Config != nil && len(image.Config.Entrypoint) == 0
		if !errdefs.IsNotFound(err) && !cannotRun {
			return nil
		}
	}
	return fmt.Errorf("%w. If you do mean an image, write %s:latest", forgotten, o.image)
}

// checkNames refuses a forgotten image and an unknown host, and warns of --host in the place of --node.
func (a *app) checkNames(c *cobra.Command, o *createOptions) error {
	if c.Flags().Changed("node") && len(o.hosts) == 0 { // mostly from a variable that was not set
		return errors.New(`--node is empty: name a host, as "ddocker nodes" lists them`)
	}
	if err := a.checkFailover(c, o); err != nil {
		return err
	}
	a.warnOfHostFlag(c)
	cluster, err := a.connect()
	if err == nil {
		err = o.checkImageNamed(c.Context(), c, cluster)
	}
	if err == nil {
		err = o.checkHosts(c.Context(), cluster)
	}
	return err
}

// warnOfHostFlag warns if --host NAME stands among the container's flags. Before the command's name it is meant as it works.
func (a *app) warnOfHostFlag(c *cobra.Command) {
	flags := a.Args[:len(a.Args)-c.Flags().NArg()]
	flags = flags[slices.Index(flags, c.Name())+1:]
	isHost := func(word string) bool {
		return word == "--host" || strings.HasPrefix(word, "--host=") || strings.HasPrefix(word, "-H")
	}
	if hostName.MatchString(a.host) && slices.ContainsFunc(flags, isHost) && !c.Flags().Changed("node") {
		a.warn(fmt.Sprintf("--host only chooses the agent that ddocker connects to. To run the container on %[1]s, use --node %[1]s", a.host))
	}
}

// warnOfSlurmHabits warns of sbatch's short flags, which docker reads as something else, and of #SBATCH lines.
func (a *app) warnOfSlurmHabits(c *cobra.Command, o *createOptions) {
	const fewestShares = 128 // docker's default weight is 1024
	flags := c.Flags()
	if n, _ := flags.GetInt64("cpu-shares"); n > 0 && n < fewestShares {
		a.warn(fmt.Sprintf("-c is docker's --cpu-shares, and reserves no cores. For cores, use --cpus %d", n))
	}
	if flags.Changed("tty") && wallTime.MatchString(o.image) {
		limit := "--time"
		if flags.Lookup("time-limit") != nil {
			limit = "--time-limit"
		}
		a.warn(fmt.Sprintf("-t is docker's --tty. For a time limit, use %[1]s, as in %[1]s 2h", limit))
	}
	if ports := flags.Lookup("publish").Value.String(); flags.Changed("publish") && !strings.ContainsAny(ports, "0123456789") {
		a.warn("-p is docker's --publish. The cluster has no partitions: choose hardware with --gpus 1:MODEL or --type")
	}
	if dir, _ := flags.GetString("workdir"); hostName.MatchString(dir) && o.code.sends() {
		if _, err := os.Stat(filepath.Join(o.code.dir, dir)); err != nil {
			a.warn(fmt.Sprintf("-w is docker's --workdir, and your code has no directory %[1]s. To choose a host, use --node %[1]s", dir))
		}
	}
	for _, word := range o.command[:min(len(o.command), 2)] { // "./run.sh", or "bash run.sh"
		if o.code.sends() && hasSbatchLines(filepath.Join(o.code.dir, word)) {
			a.warn("the #SBATCH lines of " + word + " are not read: pass --gpus, --cpus, --memory, --time-limit and --each before the image")
		}
	}
}

// rareFlags are the flags of submit that programs rarely have.
var rareFlags = []string{"after", "after-any", "dry-run", "end-with-rank0", "follow", "gpus", "no-code", "retries", "time-limit"}

// warnOfLateFlags warns of a flag of ddocker that stands in the command. After the command's first word, only --each and
// rareFlags count.
func (a *app) warnOfLateFlags(c *cobra.Command, command []string) {
	flags := c.Flags()
	for i, word := range command {
		word, _, _ = strings.Cut(word, "=")
		name, isLong := strings.CutPrefix(word, "--")
		isLate := isLong && slices.Contains(rareFlags, name) && !flags.Changed(name)
		if i == 0 && !flags.Changed("entrypoint") {
			isLate = isLong && flags.Lookup(name) != nil || slices.Contains([]string{"--", "-e", "-f", "-v"}, word)
		}
		if isLate || word == "--each" {
			a.warn(word + " comes after the image, so it is passed to the container. Put ddocker's flags before the image")
			return
		}
	}
}

// hasSbatchLines reports whether a file begins like a script for sbatch.
func hasSbatchLines(name string) bool {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	head, _ := io.ReadAll(io.LimitReader(file, 4096))
	return strings.Contains("\n"+string(head), "\n#SBATCH ")
}
