package cli_test

import (
	"strings"
	"testing"

	"ddocker/cli"
	"ddocker/cli/clitest"
)

func TestAWrongGuessLeadsToTheRightCommand(t *testing.T) {
	g := clitest.NewAgent(t)
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"sbatch train.sh", 1, "ddocker sbatch\n" + `To queue a job or a sweep, use "ddocker submit`},
		{"sbatch --gres=gpu:1 train.sh", 125, "ddocker sbatch\n" + `To queue a job or a sweep, use "ddocker submit`},
		{"scancel 12", 1, `"ddocker stop NAME"`},
		{"queue cancel a", 1, `"ddocker stop NAME"`},
		{"cancel --all", 125, `"ddocker jobs stop --mine"`},
		{"stop --all", 125, `"ddocker jobs stop --mine"`},
		{"jobs stop -a", 125, `"ddocker jobs stop --mine"`},
		{"rm --all", 125, `"ddocker jobs prune --dry-run"`},
		{"quota set ann 2", 1, `"ddocker user limit USER --gpus 2"`},
		{"history", 1, `"ddocker jobs -a"`},
		{"undrain h1", 1, `"ddocker node activate HOST"`},
		{"run --gpu-memory 20g a", 125, "--gpus 1,mem=20g"},
		{"run --time-limit 2h a", 125, `"ddocker submit --time-limit 8h"`},
		{"submit --begin 20:00 a", 125, "at or cron"},
		{"run --gpus 0,1 a", 125, "write --gpus 2"},
		{"submit --gpus 1,mem a", 125, "write mem=20g"},
		{"smi", 1, "ddocker smi\n" + `"ddocker nvidia-smi"`},
		{"compose up -d", 125, `"ddocker context install"`},
		{"sumbit", 1, ", did you mean submit?\n"},
		{"job", 1, ", did you mean jobs?\n"},
		{"nvidia", 1, ", did you mean nvidia-smi?\n"},
		{"drain h1", 1, ", did you mean node drain?\n"},
		{"node uncordon h1", 1, ", did you mean activate?\n"},
		{"config get", 1, ", did you mean show?\n"},
		{"volume delete v", 1, ", did you mean rm?\n"},
		{"scratch", 1, "unknown command: ddocker scratch\n\nRun"},
		{"run --gpu 1 a", 125, "unknown flag: --gpu\nAsk for GPUs with --gpus 2"},
		{"submit --gres=gpu:1 a", 125, "--gpus 2"},
		{"create --mem=4G a", 125, "--memory 16g"},
		{"submit --array 1-3 a", 125, "--each seed=1..5"},
		{"submit -N2 a", 125, "--nodes 2"},
		{"submit -o out.txt a", 125, `"ddocker logs NAME"`},
		{"run --each a=1 a", 125, `--each is an option of "ddocker submit".`},
		{"run -name x a", 125, "Did you mean --name?\n"},
		{"submit --paralel 2 a", 125, "Did you mean --parallel?\n"},
		{"submit --dry_run a", 125, "Did you mean --dry-run?\n"},
		{"logs --folow a", 125, "Did you mean --follow?\n"},
		{"ps --json", 125, "--format json"},
		{"nodes -o json", 125, "--format json"},
		{"jobs lr -ojson", 125, "--format json"},
		{"--gpus 1 run a", 125, "unknown flag: --gpus\nWrite the command first"},
		{"ps --gres 1", 125, "unknown flag: --gres\n\nUsage"},
	} {
		g.Runs(t, "", strings.Fields(c.args)...).Wants(t, c.code, "", c.want)
	}
	for _, args := range []string{"help sinfo", "sinfo --help"} {
		g.Runs(t, "", strings.Fields(args)...).Wants(t, 0, cli.EverydayHelp, `"ddocker nodes"`)
	}
}
