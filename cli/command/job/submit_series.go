package job

import (
	"context"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strconv"

	"github.com/containerd/errdefs"

	"ddocker/cli/apiclient"
	"ddocker/cli/command/job/batch"
	"ddocker/protocol"
)

// Equal submits without --name share a series of names. A job that lacks members may be an interrupted submit's, or one that is
// being submitted, and both cases look alike. So several submits may fill the same job. Each creates the last member last,
// and the job is that of the submit whose create succeeds. The others go on to the next name, so each ends with a job of its own.

// errOvertaken says that another submit has created a member of the job.
var errOvertaken = errors.New("another submit has taken the job's name")

// maxDoubts is how many names a submit gives up for conflicts that no visible job explains. They may have another cause.
const maxDoubts = 10

// seriesSuffix matches what a series or a rerun has added to the name of a job.
var seriesSuffix = regexp.MustCompile(`(_[0-9a-f]{6})?(\.\d+)?$`)

// series is an unnamed submit's search for a name.
type series struct {
	base   string
	tried  []string
	isNew  bool // no job had the last of them
	doubts int
}

// takeNextName names the job, and returns the points for which it has no member yet.
func (o *submitOptions) takeNextName(ctx context.Context, cluster *apiclient.Connection, points []batch.Point) ([]batch.Point, error) {
	for s := o.series; ; {
		next, err := s.askNext(ctx, cluster, len(points))
		if err != nil {
			return nil, err
		}
		o.Name, o.key = next.Name, ""
		s.tried, s.isNew = append(s.tried, next.Name), !next.Exists
		if s.isNew {
			return points, nil
		}

		missing, err := o.findMissing(ctx, cluster, points)
		_, isOther := errors.AsType[otherSubmitError](err)
		isComplete := err == nil && len(missing) == 0
		if !isComplete && !isOther && !errors.Is(err, errOvertaken) {
			return missing, err
		}
	}
}

func (s *series) askNext(ctx context.Context, cluster *apiclient.Connection, size int) (next protocol.NextJob, err error) {
	err = cluster.Get(ctx, protocol.FillPath(protocol.PathNextJob, s.base), url.Values{"size": {strconv.Itoa(size)}, "skip": s.tried}, &next)
	return next, err
}

// isOvertaken reports whether a member was refused because another submit has created it. Of simultaneous reruns, only one goes on.
func (o *submitOptions) isOvertaken(ctx context.Context, cluster *apiclient.Connection, p batch.Point, refusal error) bool {
	if o.earlier != nil || !errdefs.IsConflict(refusal) {
		return false
	}
	job, _ := cluster.Job(ctx, o.Name)
	if slices.ContainsFunc(job.Members, func(m protocol.Member) bool { return m.Index == p.Index }) {
		return true
	}

	// A user whose jobs are hidden may have taken the name.
	if isFirst := o.series != nil && o.series.isNew && p.Index <= 1; isFirst {
		o.series.doubts++
		return o.series.doubts <= maxDoubts
	}
	return false
}
