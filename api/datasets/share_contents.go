package datasets

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

// searchPatience bounds the search of a dataset that has been shared. It may have thousands of versions, with millions of files.
const searchPatience = 10 * time.Second

// describeOpened says what all users read of a shared dataset, and by which name.
func (a *Datasets) describeOpened(d *ledger.Dataset, versions []*ledger.Dataset) string {
	name := protocol.DatasetRef{Owner: d.Owner, Name: d.Name}
	if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsOfLab(d) }) {
		name.Owner = ""
	}

	records := ""
	if slices.ContainsFunc(versions, func(v *ledger.Dataset) bool { return v.Output != nil }) {
		records = ", with the commands and values of the jobs that make them"
	}
	return fmt.Sprintf(`As %s, they get all files of its present and future versions%s, until "ddocker dataset unshare".`, name, records)
}

// warnOfSecrets names what the owner may not expect in shared versions: git's history, and credentials that were kept.
func (a *Datasets) warnOfSecrets(ctx context.Context, versions []*ledger.Dataset) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, searchPatience)
	defer cancel()

	var histories, credentials protocol.Omitted
	var unsearched []string
	isNamed := map[string]bool{}
	for _, d := range slices.Backward(versions) {
		if d.IsPending() {
			continue
		}

		visit := func(e filestream.Entry) error {
			isDir := e.Kind == filestream.Directory
			switch {
			case isNamed[e.Path]: // by a later version
			case isDir && path.Base(e.Path) == ".git":
				isNamed[e.Path] = true
				histories.Add(d.Ref().String() + ":/" + e.Path)
			case filestream.IsCredential(e.Path, isDir):
				isNamed[e.Path] = true
				credentials.Add(d.Ref().String() + ":/" + e.Path)
			}
			return ctx.Err()
		}
		search := func(node string) error {
			return a.Cfg.DatasetStore.Browse(ctx, node, fleet.StoredVersion(d), "", true, visit)
		}
		if ctx.Err() != nil || a.tryCopies(ctx, d, "", search) != nil {
			unsearched = append(unsearched, d.Ref().String())
		}
	}

	if histories.Count > 0 {
		warnings = append(warnings, "all users can read git's history, with every file that was ever committed: "+histories.String())
	}
	if credentials.Count > 0 {
		warnings = append(warnings, "all users can read what looks like credentials: "+credentials.String())
	}
	if len(unsearched) > 0 {
		warnings = append(warnings, "these versions could not be searched for git's history and for credentials: "+joinFew(unsearched, ", "))
	}
	return warnings
}
