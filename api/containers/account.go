package containers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
	"ddocker/settings"
)

// Only the ledger has a container's account. A label on an engine would outlast a chown, and get into committed images.

// takeAccount removes [protocol.LabelAccount] from the body of a create, which has these labels, and returns its value.
func (a *Containers) takeAccount(c *fleet.Call, top map[string]json.RawMessage, labels map[string]string) (string, error) {
	account, isSet := labels[protocol.LabelAccount]
	switch {
	case !isSet:
		return "", nil
	case !a.Who(c).Admin():
		return "", wire.Forbid(ledger.Sentencef("only administrators may set the label ddocker.account: leave it out, and the container counts for you"))
	case !settings.ValidAccount(account):
		return "", wire.Invalid(`the label ddocker.account needs a name other than "*", not %.300q: %s`, account, settings.AccountNameRule)
	}
	top["Labels"] = wire.Raw(wire.WithAccount(labels, ""))
	return account, nil
}

// checkAccountWrites refuses a container with an account that would write to another user's volume. A hub derives a volume's
// name from its student's, and to an administrator a name means any user's volume. A volume that the ledger lacks counts for lender.
func (a *Containers) checkAccountWrites(account, volume, lender string) error {
	owner := cmp.Or(a.OwnerOfObject(ledger.Volume, volume), lender)
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) error {
		if account == "" || owner == account || fleet.Common(l, owner) {
			return nil
		}
		name := l.AdminVolumeNames().Of(volume)
		return wire.Forbidden("volume %s belongs to %s, so a container of the account %s cannot write to it: choose another name, or mount it read-only", name, owner, account)
	})
}

// checkAccountBorrows is checkAccountWrites for the volumes of --volumes-from.
func (a *Containers) checkAccountBorrows(ctx context.Context, account string, spec *request.Spec) error {
	for _, from := range spec.HostConfig.VolumesFrom {
		ref, mode, _ := strings.Cut(from, ":")
		if account == "" || request.IsReadOnly(mode) {
			continue
		}
		lender, unknown := a.Resolve(ctx, ref)
		if unknown != nil {
			return wire.Invalid("%s", unknown) // not a 404: docker would answer that by pulling the image
		}
		var in struct{ Mounts []container.MountPoint }
		if err := a.ReadInspection(ctx, lender.Node, lender.Container, &in); err != nil {
			return err
		}
		for _, m := range in.Mounts {
			if err := a.checkAccountWrites(account, m.Name, lender.Owner()); err != nil && m.Name != "" && m.RW {
				return err
			}
		}
	}
	return nil
}

// withAccountLabel returns the labels, a JSON object or nil, with the account in place of any that an image has given.
func withAccountLabel(labels []byte, account string) []byte {
	if account == "" && !bytes.Contains(labels, []byte(protocol.LabelAccount)) {
		return labels
	}
	var all map[string]string
	json.Unmarshal(labels, &all) // none, if it fails
	return wire.Raw(wire.WithAccount(all, account))
}

// showAccount names the account of a placement, which may be nil, in an inspection.
func showAccount(inspection []byte, p *ledger.Placement) []byte {
	return wire.Edit(inspection, "Config/Labels", func(labels []byte) []byte { return withAccountLabel(labels, p.AccountName()) })
}

// placementID matches what the cluster writes into [engine.LabelPlacement].
var placementID = regexp.MustCompile(`^[0-9a-f]{32,64}$`)

// warnOfLabels returns a warning for each label of a create that the holder overwrites. A body that is made from an
// inspection has such labels without its user's doing.
func (a *Containers) warnOfLabels(c *fleet.Call, labels map[string]string) (warnings []string) {
	from, owner := labels[engine.LabelPlacement], labels[protocol.LabelOwner]
	if placementID.MatchString(from) {
		old := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(from) })
		if isEdited := old != nil && old.Owner != owner; !isEdited {
			return nil
		}
		labels = map[string]string{protocol.LabelOwner: owner}
	}
	if me := a.Who(c); owner != "" && owner != me.Name {
		warning := "the label ddocker.owner is ignored: the container belongs to " + me.Name
		if me.Admin() {
			warning += `. The label ddocker.account makes a container count for another name, and "ddocker chown" gives it away`
		}
		warnings = append(warnings, warning)
	}
	for _, label := range []string{engine.LabelPlacement, engine.LabelLayout, engine.LabelVariables, engine.LabelShareVariables, engine.LabelShareSize} {
		if labels[label] != "" {
			warnings = append(warnings, fmt.Sprintf("the label %s is the cluster's own, which it overwrites: leave it out", label))
		}
	}
	return warnings
}
