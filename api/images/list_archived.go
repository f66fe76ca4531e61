package images

import (
	"net/url"
	"path"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// listArchivedCode answers [protocol.QueryArchivedCode]. As for the images of a host that is away, only names can be filtered.
func (a *Images) listArchivedCode(c *fleet.Call, query url.Values) (list []*ListedImage) {
	f, err := wire.ParseFilters(query.Get("filters"))
	if err != nil || !query.Has(protocol.QueryArchivedCode) || !onlyNames(f) || wantsDangling(f) {
		return nil
	}
	// A script that looks for one image must not wait for years of jobs.
	patterns := f["reference"]
	if len(patterns) > 0 && !slices.ContainsFunc(patterns, mayMatchCode) {
		return nil
	}

	var all []*ledger.ArchivedCode
	ledger.ViewHistory(a.Cfg.Log, func(l *ledger.Ledger) { all = l.ListArchivedCode() })

	for _, code := range all {
		isWanted := len(patterns) == 0 || matches(code.Name, patterns)
		if isWanted && c.Caller.Reads(ledger.Contents{Owner: code.Owner}) {
			list = append(list, a.describeArchived(code))
		}
	}
	return list
}

// mayMatchCode reports whether the pattern of a reference filter can match the name of a code image.
func mayMatchCode(pattern string) bool {
	first, _, hasSlash := strings.Cut(pattern, "/")
	isMatch, _ := path.Match(first+"/", protocol.CodePrefix)
	return hasSlash && isMatch
}

func (a *Images) describeArchived(code *ledger.ArchivedCode) *ListedImage {
	i := describeUnlisted(code.ID, code.Created, code.Size)
	i.tags = []string{code.Name}
	i.addOwner(code.Name, code.Owner)

	for _, node := range code.Nodes {
		if a.Hosts.Answers(node) {
			i.extra.Hosts = append(i.extra.Hosts, a.Hosts.Name(node))
		} else {
			i.extra.Away = append(i.extra.Away, a.Hosts.Name(node))
		}
	}
	slices.Sort(i.extra.Hosts)
	slices.Sort(i.extra.Away)
	return i
}
