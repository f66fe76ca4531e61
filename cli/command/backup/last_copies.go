package backup

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// TellLastCopies names the copies of the lost and removed containers or volumes that have a name or ID. A newer one of that name
// would hide them.
func TellLastCopies(ctx context.Context, a *command.App, cluster *apiclient.Connection, kind Kind, ref string) {
	var list []protocol.ListedBackup
	_ = cluster.Get(ctx, kind.listPath, nil, &list) // this is only a hint
	for _, b := range list {
		isNamed := b.Name == ref || (len(ref) >= 12 && strings.HasPrefix(b.ID, ref))
		if kind == OfVolumes() && strings.HasPrefix(b.Name, ref+"-on-") {
			isNamed = true
		}
		if isGone(&b) && isNamed && b.Host != "" {
			id := fmt.Sprintf("%.12s", b.ID)
			next := fmt.Sprintf("%s restores the container", advice.Restore(id))
			if kind == OfVolumes() {
				next = fmt.Sprintf(`%s restores it, and "ddocker volume backup %s off --force" deletes it`, advice.RestoreVolume(id), id)
			} else if b.Done {
				next = fmt.Sprintf("%s reads its files", advice.ReadBackup(id))
			}
			fmt.Fprintf(a.Stderr, "The %s %s %s (%.12s) has %s on %s, which is no longer updated: %s.\n", b.State, kind.noun, b.Name, b.ID, DescribeCopy(b.At, time.Now()), b.Host, next)
		}
	}
}

// endBackup ends a backup. What may be the last copy needs --force, or a yes to a plan that says so.
func endBackup(ctx context.Context, a *command.App, cluster *apiclient.Connection, kind Kind, name string, force bool, review approval.Options) error {
	path, isPlain := protocol.FillPath(kind.path, name), review.Listing.IsPlain()
	review.Yes = review.Yes || force
	if !review.DryRun {
		review.Listing.Format = "" // here it only silences the last line
	}

	mayForce := force || review.DryRun || !review.Yes
	verdict, err := review.Review(ctx, a, cluster, apiclient.Planned(http.MethodDelete, path, apiclient.Forced(mayForce)))
	isLastCopy := slices.ContainsFunc(verdict.Plan.Effects, func(e protocol.Effect) bool { return e.IsLastCopy })
	if !verdict.IsApproved && isLastCopy {
		return fmt.Errorf(`the backup of %s is kept, and may be the last copy of its files, which --force deletes and --yes does not: see "%s %[1]s"`, name, kind.command)
	} else if !verdict.IsApproved {
		return err
	}

	var head apiclient.AnswerHead
	isConfirmed := isLastCopy && mayForce
	if err := cluster.Delete(head.Record(ctx), path, verdict.Expect(apiclient.Forced(force || isConfirmed))); err != nil {
		return err
	}
	goesOn, _ := url.PathUnescape(head.Header.Get(protocol.HeaderWarning)) // the agent has escaped it
	verdict.PassWarnings(a, goesOn)
	if isPlain && goesOn == "" {
		fmt.Fprintf(a.Stdout, "%s has no backup now.\n", name)
	}
	return nil
}
