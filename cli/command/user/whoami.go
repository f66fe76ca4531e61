package user

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// userSummary is the answer of whoami, as templates and --format json see it. What is null has no limit.
type userSummary struct {
	User, Role                          string
	IsAdmin                             bool
	ContainersRunning, ContainersQueued int
	GPUsUsed                            int
	CoresUsed                           float64
	MemoryBytes                         int64
	// Without HasLimits, only spare containers are preempted.
	HasLimits                          bool
	GPUQuota, GPUHardLimit             *int
	GPUQuotaUsed, GPUHardLimitUsed     int
	IsOverQuota                        bool
	TimeLimitSeconds, IdleLimitSeconds *int64
	// ExactGPUs has the fractions that shares and quotas can have. The other numbers are rounded up.
	ExactGPUs protocol.ExactGPUs
	// ExpiringLogins has a sentence for each login that ends soon.
	ExpiringLogins []string `json:",omitempty"`

	preemptible []string // the containers that can be preempted because of the quota
}

// NewWhoami returns the command "ddocker whoami".
func NewWhoami(a *command.App) *cobra.Command {
	l := &table.Listing{}
	c := &cobra.Command{
		Use:   "whoami [OPTIONS] [USER]",
		Short: "Show your role, your quota and what you use",
		Long: "Show your user name and role, what your containers hold, and your limits. With a USER, show those of that user.\n\n" +
			"You can use more GPUs than your quota while they are free. Containers over the quota\n" +
			"are preempted when another user is queued for their GPUs, except --rm and compose containers.\n" +
			"Spare containers do not count toward the quota.\n" +
			"Cores and memory count only for containers that ask for them.\n" +
			"A share counts as its fraction of the GPU; in JSON, only ExactGPUs has fractions.\n\n" +
			"Templates for --format can use the fields that --format json shows.",
		Example:           "  ddocker whoami\n  ddocker whoami --format '{{.User}}'",
		Args:              syntax.Arguments(0, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.UserNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			me, err := askWhoami(c.Context(), cluster, strings.Join(args, ""))
			if err != nil {
				return err
			}
			if !l.IsPlain() {
				return table.Write(a.Stdout, table.Layout{}, *l, []userSummary{me})
			}
			_, err = fmt.Fprint(a.Stdout, me.describe())
			return err
		},
	}
	c.Flags().StringVar(&l.Format, "format", "", "Format output: 'json', or a Go template")
	return c
}

// askWhoami returns who a user is, with the limits and what is in use. Without a name, that is the caller.
func askWhoami(ctx context.Context, c *apiclient.Connection, name string) (userSummary, error) {
	var now protocol.Now
	if err := c.Get(ctx, protocol.PathNow, nil, &now); err != nil {
		return userSummary{}, err
	}
	var account protocol.Account
	me := userSummary{User: now.User, IsAdmin: now.Admin}
	var err error
	if name == "" || name == now.User {
		err = c.Get(ctx, protocol.PathAccount, nil, &account)
	} else {
		account, err = askAccountOf(ctx, c, name)
		me.User, me.IsAdmin = name, account.Role == "admin"
	}
	if err != nil {
		return me, err
	}

	me.CoresUsed, me.MemoryBytes = table.Cores(account.Held.MilliCPU), account.Held.Memory
	me.Role, me.GPUsUsed = account.Role, account.Held.GPUs
	me.ExpiringLogins = account.ExpiringLogins
	for _, h := range now.Hosts {
		for _, one := range h.Containers {
			if one.Owner == me.User && one.State == "running" {
				me.ContainersRunning++
			}
			isOverQuota := one.Standing != nil && slices.Contains(one.Standing.Reasons, protocol.ReasonShare)
			if isOverQuota && cmp.Or(one.Account, one.Owner) == me.User {
				me.preemptible = append(me.preemptible, one.Name)
			}
		}
	}
	for _, w := range now.Queue {
		if w.User == me.User {
			me.ContainersQueued += max(1, w.Nodes)
		}
	}
	if l := account.Limits; l != nil {
		me.HasLimits = true
		me.GPUQuota, me.GPUQuotaUsed, me.GPUHardLimit, me.GPUHardLimitUsed = l.GPUs, l.GPUsUsed, l.HardGPUs, l.HardGPUsUsed
		me.TimeLimitSeconds, me.IdleLimitSeconds = toSeconds(l.Time), toSeconds(l.Idle)
	}
	me.ExactGPUs = *cmp.Or(account.Exact, &protocol.ExactGPUs{})
	me.IsOverQuota = me.ExactGPUs.Quota != nil && me.ExactGPUs.QuotaUsed > *me.ExactGPUs.Quota
	return me, nil
}

// askAccountOf returns the account of another user than the caller.
func askAccountOf(ctx context.Context, c *apiclient.Connection, name string) (protocol.Account, error) {
	u, err := findUser(ctx, c, name)
	if err == nil && u.Use == nil {
		err = fmt.Errorf(`the agent does not show what %s uses, because the setting visibility is "own"`, u.Name)
	}
	return *cmp.Or(u.Use, &protocol.Account{}), err
}

func countGPUs(n float64) string {
	if n == 1 {
		return "1 GPU"
	}
	return fmt.Sprintf("%g GPUs", n)
}

func (me *userSummary) describe() string {
	var text strings.Builder
	line := func(title, format string, values ...any) {
		fmt.Fprintf(&text, "%-12s%s\n", title+":", console.OneLine(fmt.Sprintf(format, values...)))
	}
	gpus := &me.ExactGPUs
	line("User", "%s", me.User)
	line("Role", "%s", me.Role)
	line("Containers", "%d running, %d queued", me.ContainersRunning, me.ContainersQueued)
	noun := "cores"
	if me.CoresUsed == 1 {
		noun = "core"
	}
	line("In use", "%s, %g %s, %s of memory", countGPUs(gpus.Held), me.CoresUsed, noun, units.BytesSize(float64(me.MemoryBytes)))
	switch {
	case !me.HasLimits:
		line("GPU quota", "unlimited (this cluster has no limits, and preempts only spare containers)")
	case gpus.Quota == nil:
		line("GPU quota", "unlimited")
	case me.IsOverQuota:
		line("GPU quota", "%g of %g used: %s", gpus.QuotaUsed, *gpus.Quota, me.describeOverQuota())
	case gpus.QuotaUsed < gpus.Held:
		line("GPU quota", "%g of %g used (spare containers do not count)", gpus.QuotaUsed, *gpus.Quota)
	default:
		line("GPU quota", "%g of %g used", gpus.QuotaUsed, *gpus.Quota)
	}
	if gpus.HardLimit != nil {
		line("Hard limit", "%g of %s used (only --rm and compose containers count)", gpus.HardLimitUsed, countGPUs(*gpus.HardLimit))
	}
	if s := me.TimeLimitSeconds; s != nil {
		line("Time limit", "a container can be preempted after running for %s", table.BriefDuration(time.Duration(*s)*time.Second))
	}
	if s := me.IdleLimitSeconds; s != nil {
		line("Idle limit", "a container can be preempted after being idle for %s", table.BriefDuration(time.Duration(*s)*time.Second))
	}
	for _, sentence := range me.ExpiringLogins {
		line("Login", "%s", sentence)
	}
	return text.String()
}

func (me *userSummary) describeOverQuota() string {
	switch len(me.preemptible) {
	case 0:
		return "over quota"
	case 1:
		return "over quota, so " + me.preemptible[0] + " can be preempted"
	}
	return fmt.Sprintf(`over quota, so %d containers can be preempted: see "ddocker ps --mine"`, len(me.preemptible))
}
