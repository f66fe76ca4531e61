package dataset

import (
	"context"
	"slices"
	"time"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
)

type datasetKey struct{ owner, name string }

// summary is what folding needs to know about all versions of a dataset.
type summary struct {
	datasetKey
	newest, newestReady int
	touched             time.Time // when a version was last made or used
	isAlwaysShown       bool      // a version was uploaded, or is pending
}

// fold returns the versions that a terminal shows. A dataset keeps the newest version with files, and the newest of all, which
// may be pending or have failed. Outputs are kept like recent jobs, because a script may give each a name of its own.
func fold(ctx context.Context, cluster *apiclient.Connection, list []protocol.Dataset) []protocol.Dataset {
	datasets := summarize(list)

	var reader protocol.Account
	if len(datasets) > protocol.RecentJobs {
		_ = cluster.Get(ctx, protocol.PathAccount, nil, &reader) // without the answer, all owners are treated alike
	}
	recent := protocol.KeepRecent(datasets, protocol.RecentJobs, func(s *summary) (time.Time, bool) {
		if s.isAlwaysShown {
			return time.Time{}, false
		}
		return s.touched, s.owner == reader.User
	})

	shown := map[datasetKey]summary{}
	for _, s := range recent {
		shown[s.datasetKey] = s
	}
	return slices.DeleteFunc(list, func(d protocol.Dataset) bool {
		s := shown[datasetKey{d.Owner, d.Name}]
		return d.Version != s.newest && d.Version != s.newestReady
	})
}

func summarize(list []protocol.Dataset) (datasets []summary) {
	position := map[datasetKey]int{}
	for _, d := range list {
		key := datasetKey{d.Owner, d.Name}
		if _, isKnown := position[key]; !isKnown {
			position[key] = len(datasets)
			datasets = append(datasets, summary{datasetKey: key})
		}
		s := &datasets[position[key]]

		s.newest = max(s.newest, d.Version)
		if d.Digest != "" {
			s.newestReady = max(s.newestReady, d.Version)
		}
		s.touched = slices.MaxFunc([]time.Time{s.touched, d.Created, d.Used}, time.Time.Compare)

		isPending := d.Digest == "" && d.Failure == ""
		s.isAlwaysShown = s.isAlwaysShown || d.Job == "" || isPending
	}
	return datasets
}
