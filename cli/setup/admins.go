package setup

import (
	"context"
	"os"
	"os/user"
	"slices"
	"strings"

	"ddocker/protocol/advice"
)

// markFile has the mark of a host, once the step "look" has run there.
const markFile = "/run/ddocker-setup/mark"

// caller is who runs setup, and the mark of their machine. The mark is empty if the machine is no host.
type caller struct{ account, mark string }

func findCaller() (c caller) {
	mark, _ := os.ReadFile(markFile) // only hosts have one
	c.mark = strings.TrimSpace(string(mark))

	if me, err := user.Current(); err == nil {
		c.account = me.Username
	}
	if c.account == "root" {
		c.account = os.Getenv("SUDO_USER")
	}
	return c
}

// planAdmins chooses the accounts that get the admin role: those of ssh, which have sudo anyway, and the caller's if it is
// on a host. Only a new cluster gets any. In an existing one, the account may be an ordinary user, or have lost the role.
func (r *run) planAdmins(by caller) {
	if r.sponsor.action != found {
		return
	}

	for _, t := range those(r.all, found, join) {
		accounts := []string{t.account}
		if by.mark != "" && by.mark == t.mark {
			accounts = append(accounts, by.account)
		}
		t.admins = slices.DeleteFunc(slices.Compact(accounts), func(account string) bool { return account == "" || account == "root" })
	}
}

// listAdmins returns the accounts of planAdmins, each once.
func (r *run) listAdmins() (all []string) {
	for _, t := range r.all {
		all = append(all, t.admins...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// appointAdmins runs on the host that has the accounts. A failure leaves the host a member, and no later run repeats the step.
func (r *run) appointAdmins(ctx context.Context, t *target) {
	for _, account := range t.admins {
		if _, err := t.do(ctx, "admin", account); err != nil {
			r.say(t, "WARNING: %s did not get the admin role (%v). Run there: %s", account, err, advice.Shell("sudo", "ddocker", "user", "role", account, "admin"))
		}
	}
}
