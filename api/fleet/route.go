package fleet

import (
	"net/http"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Route is one row of the table of routes: a method, and a path in which {} stands for a container,
// an exec session, an image, a network or a volume.
type Route struct {
	Method, Path string
	May          Right
	// Find returns the container that a request means, if the route is about one. The default is [Fleet.FindPresent].
	Find func(*Call) (ledger.Record, error)
	// Plan returns what Verb would remove or give away, or its refusal: see [protocol.PathPlan].
	Plan func(*Call) (protocol.Plan, error)
	Verb Verb
}

// Verb handles the requests of a route. It either answers or returns an error, which the router sends as a refusal.
type Verb func(w http.ResponseWriter, c *Call) error

// Paths of routes that the verbs tell apart.
const (
	PathAttach    = "/containers/{}/attach"
	PathStart     = "/containers/{}/start"
	PathLogs      = "/containers/{}/logs"
	PathInspect   = "/containers/{}/json"
	PathTop       = "/containers/{}/top"
	PathStop      = "/containers/{}/stop"
	PathKill      = "/containers/{}/kill"
	PathWait      = "/containers/{}/wait"
	PathExec      = "/exec/{}/json"
	PathExecStart = "/exec/{}/start"
	PathCommit    = "/commit"
	PathPush      = "/images/{}/push"
	PathSave      = "/images/get"
	PathSaveOne   = "/images/{}/get"
	// PathNetwork is the prefix of all paths of one network.
	PathNetwork = "/networks/{}"
	// PathGRPC is the older way to BuildKit: a connection that becomes HTTP/2. gRPC calls that come
	// directly have the same rights, limits and place in the audit log.
	PathGRPC = "/grpc"
)

// KeyHash matches the hash of a user's key.
var KeyHash = regexp.MustCompile(`^[0-9a-f]{64}$`)

// Find returns the route for a request, and what stands for {} in the path.
func Find(table []Route, method, path string) (row *Route, ref string, ok bool) {
	for i := range table {
		row := &table[i]
		if row.Method != method {
			continue
		}
		before, after, named := strings.Cut(row.Path, "{}")
		if !named {
			if path == row.Path || path == "/networks/" && row.Path == "/networks" { // engines accept both
				return row, "", true
			}
			continue
		}
		rest, fits := strings.CutPrefix(path, before)
		if !fits {
			continue
		}
		if ref, fits = strings.CutSuffix(rest, after); fits && row.takes(ref) {
			return row, ref, true
		}
	}
	return nil, "", false
}

// FindBadName returns the word in a path that keeps [Find] from matching it, because nothing can have that name. Otherwise it returns "".
func FindBadName(table []Route, method, path string) string {
	for word := range strings.SplitSeq(path, "/") {
		if strings.Trim(word, ".") == "" || wire.Reference.MatchString(word) {
			continue
		}

		// Only the first one is tried, because the caller is not known yet, and a path can have thousands.
		if _, _, ok := Find(table, method, strings.Replace(path, "/"+word, "/name", 1)); ok {
			return word
		}
		break
	}
	return ""
}

// takes reports whether ref can stand for {}. The cluster does not choose the names of networks and users, who own datasets.
func (row *Route) takes(ref string) bool {
	switch {
	case wire.Reference.MatchString(ref):
		return true
	case strings.HasPrefix(row.Path, PathNetwork), strings.HasPrefix(row.Path, protocol.PathUser):
		return NetworkName(ref)
	case strings.HasPrefix(row.Path, protocol.PathDataset):
		_, err := protocol.ParseDatasetRef(ref)
		return err == nil
	}
	return false
}

// NetworkName reports whether a path can have this name of a network. Engines accept any name, but
// in a path it must be one element that does not lead elsewhere.
func NetworkName(name string) bool {
	odd := func(r rune) bool { return r == '/' || r == utf8.RuneError || unicode.IsControl(r) }
	return strings.Trim(name, " .") != "" && !strings.ContainsFunc(name, odd)
}

// flows reports whether the bodies for this route are passed on as they arrive, however long they
// are.
func (row *Route) flows() bool {
	switch row.Path {
	case "/build", "/session", PathGRPC, "/images/load", "/images/create", "/containers/{}/archive":
		return true
	case protocol.PathSnapshot, protocol.PathDatasetDraft:
		return row.Method == wire.Put
	case protocol.PathCode, protocol.PathFileChanges:
		return row.Method == wire.Post
	}
	return false
}

// Audited reports whether the audit log has every request for this route, or only those that were
// denied. A route that changes nothing, and shows nothing of a container's or an image's content,
// is not worth an entry.
func (r *Route) Audited() bool {
	switch r.Path {
	case PathWait, "/containers/{}/resize", "/exec/{}/resize", protocol.PathWhyNew, protocol.PathPlan:
		return false
	case PathLogs, "/containers/{}/export", "/containers/{}/archive", protocol.PathBackupArchive, protocol.PathVolumeBackupArchive, protocol.PathDatasetArchive,
		protocol.PathVolumeArchive, protocol.PathDatasetFiles, protocol.PathMemberCode, "/containers/{}/attach/ws", "/images/get", "/images/{}/get":
		return r.Method != wire.Head
	}
	return r.Method != wire.Get && r.Method != wire.Head
}
