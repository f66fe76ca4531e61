package job

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"path"
	"strconv"
	"strings"

	containertypes "github.com/docker/docker/api/types/container"

	"ddocker/cli/apiclient"
	"ddocker/cli/command/container"
	"ddocker/cli/command/job/batch"
	"ddocker/protocol"
)

// archiveRequest asks for a path of a member: for all of it, or for what this machine lacks.
type archiveRequest struct {
	member, from, pattern string
	known                 map[string]protocol.KnownFile // nil: all of it
	// file is the name that the archive of changes has for a path that is no directory.
	file string
	// follows is --follow. IsLive asks for changes as long as the member runs.
	follows, isLive bool
	receipt         *batch.Receipt // nil if this fetch can have none
}

// planArchive reads what earlier fetches have brought of a path. That may take long.
func (f *fetcher) planArchive(ctx context.Context, m *fetchedMember, from string, s batch.Selection, root *os.Root) archiveRequest {
	r := archiveRequest{member: m.Ref(), from: from, pattern: s.Pattern, follows: f.follow, isLive: f.follow && m.State == protocol.JobRuns && s.As == ""}
	local := path.Join(m.source.dir, s.As)
	if r.isLive { // the path need not exist yet
		r.known = batch.ListKnown(ctx, root, local, s.Pattern, protocol.MaxKnownFiles, nil)
		return r
	}

	r.receipt = batch.NewReceipt(root)
	if _, err := root.Lstat(local); err != nil {
		return r
	}
	switch is, err := statTarget(ctx, f.cluster, m.Ref(), from); {
	case err != nil: // the request for all of it gets the same error, with its text
	case is.Mode.IsDir():
		r.known = batch.ListKnown(ctx, root, local, s.Pattern, protocol.MaxKnownFiles, r.receipt)
	case s.Pattern == "":
		if s.As == "" {
			local = path.Join(local, is.Name)
		}
		if has, err := batch.ReadKnown(root, local, r.receipt); err == nil {
			r.known, r.file = map[string]protocol.KnownFile{is.Name: has}, is.Name
		}
	}
	return r
}

// askStamp returns the [protocol.HeaderFilesStamp] of a member's path, or "". After an error, the fetch meets it again.
func askStamp(ctx context.Context, c *apiclient.Connection, member, at string) string {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ChangeTimeout)
	defer cancel()
	query := url.Values{"path": {at}, protocol.QueryStamp: {protocol.OnlyStamp}}
	answer, err := c.Send(ctx, http.MethodPost, protocol.FillPath(protocol.PathFileChanges, member), query, nil)
	if err != nil {
		return ""
	}
	defer answer.Body.Close()
	return answer.Header.Get(protocol.HeaderFilesStamp)
}

// newQuery begins the query for either archive.
func (r archiveRequest) newQuery() url.Values {
	query := url.Values{"path": {r.from}}
	if r.receipt != nil {
		query.Set(protocol.QueryStamp, "1")
	}
	return query
}

// statTarget describes a path of a container, or its target if it is a link.
func statTarget(ctx context.Context, c *apiclient.Connection, name, at string) (containertypes.PathStat, error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ChangeTimeout)
	defer cancel()
	is, err := c.Docker.ContainerStatPath(ctx, name, at)
	if err == nil && is.LinkTarget != "" {
		return c.Docker.ContainerStatPath(ctx, name, container.LinkTarget(at, is.LinkTarget))
	}
	return is, err
}

// open returns the answer with the archive.
func (r archiveRequest) open(ctx context.Context, c *apiclient.Connection) (*http.Response, error) {
	if len(r.known) == 0 && !r.isLive {
		return r.openWhole(ctx, c)
	}

	known, _ := json.Marshal(r.known) // cannot fail: it has names and numbers
	query := r.newQuery()
	query.Set(protocol.QueryMatch, r.pattern)
	query.Set("follow", strconv.FormatBool(r.isLive))
	return c.Send(ctx, http.MethodPost, protocol.FillPath(protocol.PathFileChanges, r.member), query, known)
}

// openWhole returns the archive of the path, or of its target if it is a link. With a pattern, the path must be a directory.
func (r archiveRequest) openWhole(ctx context.Context, c *apiclient.Connection) (*http.Response, error) {
	query := r.newQuery()
	query.Set(protocol.QueryExactTimes, "1")
	if r.pattern != "" {
		query.Set("path", strings.TrimSuffix(r.from, "/")+"/") // the slash follows a link
		query.Set(protocol.QueryMatch, r.pattern)
	}

	for isTarget := r.pattern != ""; ; isTarget = true {
		answer, err := c.Send(ctx, http.MethodGet, "/containers/"+r.member+"/archive", query, nil)
		if err != nil {
			return nil, err
		}
		var is containertypes.PathStat
		stat, _ := base64.StdEncoding.DecodeString(answer.Header.Get("X-Docker-Container-Path-Stat"))
		if json.Unmarshal(stat, &is) != nil || is.LinkTarget == "" || isTarget {
			return answer, nil
		}
		answer.Body.Close()
		query.Set("path", container.LinkTarget(r.from, is.LinkTarget))
	}
}
