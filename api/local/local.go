package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httputil"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/docker/docker/api/types/versions"
	"golang.org/x/sync/singleflight"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/inside"
	"ddocker/machine/gpu"
)

// Paths and parameters of the requests that nodes send each other besides Docker's own.
const (
	// QueryPlacement is the ID of the placement for which a container is created.
	QueryPlacement = "ddocker.placement"

	// QueryArg is an argument of nvidia-smi; it may come several times.
	QueryArg = "arg"

	// PathSMI runs nvidia-smi on a node.
	PathSMI = "/ddocker/local/nvidia-smi"
	// PathGPUs returns what a node knows about its GPUs.
	PathGPUs = "/ddocker/local/gpus"
	// PathHere is answered by the node itself, without its engine.
	PathHere = "/ddocker/local/here"
	// PathReconcile makes a node compare the ledger with its engine soon.
	PathReconcile = "/ddocker/local/reconcile"
)

// Local carries out requests for this node's own engine. They come from the API of this node or of
// another one, which has found them in its table of routes and has checked the caller's rights.
// Local does not check these again: every holder of a node's certificate is trusted.
type Local struct {
	Cfg     Config
	Looking chan struct{} // has an element for each path that is being resolved
	taking  chan struct{} // has an element while a container starts that replaces another
	noting  sync.Mutex    // guards Cfg.BuiltFile
	Engine  http.RoundTripper
	Proxy   *httputil.ReverseProxy
	Buffers *wire.Buffers // shared by this node's proxies
	Ranges  func(ctx context.Context) (oldest, newest string, err error)
	GRPC    *httputil.ReverseProxy // to BuildKit

	// Files and CheckFetch serve copies through a container whose volumes are away. CheckFetch returns an error unless these
	// volumes may come to a placement, which may be nil. The fleet sets both.
	Files      Files
	CheckFetch func(ctx context.Context, p *ledger.Placement, volumes []string) error
	// WriteJobFiles gives a member of a job the files that describe its run, just before a client starts it. Package containers sets it.
	WriteJobFiles func(ctx context.Context, container string)

	// These functions look at the host's files and at a container's. Tests replace them, and IsRoot.
	IsRoot       bool // the agent runs as root
	Readlink     func(path string) (string, error)
	LookAt       func(path string) Look
	AskServer    func(mountPoint string)
	EvalSymlinks func(path string) (string, error)
	Mounted      func(container string, pid int) ([]inside.Mount, error)
	looks        singleflight.Group
	actual       *Local // set during a forecast, which shares the looks of that Local

	ways     wayCount
	arrivals sync.Map         // by arrival: a func() net.Conn that takes the connection
	attended sync.Map         // the keys are the IDs of exec sessions with a stream for signals
	hungUp   sync.Map         // the keys are the sessions that are being hung up
	watches  inside.Notifiers // of their output

	inputs sync.Map     // the keys are the open *input
	kept   atomic.Int64 // connections that are kept open after their input broke off
	bars   barWatches
	life   context.Context
	stop   context.CancelFunc
}

// New returns a Local for the engine in cfg.
func New(cfg Config) *Local {
	lent := new(wire.Buffers)
	l := &Local{
		Cfg:     cfg,
		Buffers: lent,
		Looking: make(chan struct{}, maxLooking),
		taking:  make(chan struct{}, 1),
		Engine:  cfg.Engine.RoundTripper(),
		Ranges:  cfg.Engine.Versions,
		Proxy:   wire.Forward(cfg.Engine.RoundTripper(), "the Docker Engine of "+cfg.Name, cfg.Logger, lent),
		GRPC:    wire.Forward(cfg.Engine.GRPC(), "the Docker Engine of "+cfg.Name, cfg.Logger, lent),
	}
	l.EvalSymlinks, l.Mounted = filepath.EvalSymlinks, cfg.Engine.Mounts
	l.IsRoot, l.Readlink, l.LookAt, l.AskServer = os.Geteuid() == 0, os.Readlink, lookAt, askServer
	l.bars.watches = map[string]*barWatch{}
	l.life, l.stop = context.WithCancel(context.Background())
	modify := l.Proxy.ModifyResponse
	l.Proxy.ModifyResponse = func(r *http.Response) error {
		defer l.watchInput(r)
		if err := l.nameHostIn(r); err != nil {
			return err
		}
		if err := hideStagesVolume(r); err != nil {
			return err
		}
		editArchive(r)
		l.watchPresence(r)
		l.enliven(r)
		return modify(r)
	}
	l.endBuilders()
	return l
}

// archivePath matches the routes that copy files into and out of a container.
var archivePath = regexp.MustCompile(`^/containers/([^/]+)/archive$`)

// updatePath matches the route that changes a container's limits.
var updatePath = regexp.MustCompile(`^/containers/([^/]+)/update$`)

// PathHas asks a node which devices and network interfaces of a list its machine lacks, and which plugins of
// another list it has.
const PathHas = "/ddocker/local/has"

// ServeHTTP carries out one request.
func (l *Local) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	version, path := wire.SplitVersion(r.URL.Path)
	switch path {
	case PathHere:
		w.WriteHeader(http.StatusNoContent)
		return
	case PathReconcile:
		l.Cfg.Node.Kick()
		w.WriteHeader(http.StatusNoContent)
		return
	case PathReadings:
		l.readings(w, r)
		return
	case PathActivities:
		l.activities(w, r)
		return
	case PathBringDataset, PathCheckDataset, PathDatasetCopies, PathFetches:
		l.serveDatasets(w, r, path)
		return
	case PathBring:
		l.bring(w, r)
		return
	case PathImageClues:
		l.imageClues(w, r)
		return
	case PathBuilt:
		l.built(w)
		return
	case PathSaveFiles:
		l.saveFiles(w, r)
		return
	case PathGPUs:
		l.gpus(w)
		return
	case PathWay:
		l.way(w, r)
		return
	case PathAudit:
		l.auditLog(w, r)
		return
	case PathSSHKeys:
		l.sshKeys(w)
		return
	case PathUsage:
		l.usage(w, r)
		return
	case PathUsageMeters, PathUsageTotals, PathUsageDays:
		l.usageCopies(w, r, path)
		return
	case PathLogSizes:
		l.logSizes(w, r)
		return
	case PathDatasetSizes:
		l.datasetSizes(w, r)
		return
	case PathScratchSizes:
		l.scratchSizes(w, r)
		return
	case PathDiskSpace:
		l.diskSpace(w)
		return
	case PathEndTimes:
		l.endTimes(w, r)
		return
	case PathMembers:
		l.members(w, r)
		return
	case PathSettle:
		l.settle(w, r)
		return
	case PathPrepare:
		l.prepare(w, r)
		return
	case PathNamesakes:
		l.reportNamesakes(w, r)
		return
	case PathRenameVolume:
		l.renameVolume(w, r)
		return
	case PathClear:
		l.clearUp(w, r)
		return
	case PathHas:
		l.has(w, r)
		return
	case PathLook:
		l.serveLook(w, r)
		return
	case PathTrace:
		l.serveTrace(w, r)
		return
	case PathFree:
		if id := r.URL.Query().Get(QueryUnstarted); id != "" {
			l.Cfg.Node.FreeUnstarted(r.Context(), id)
		}
		l.Cfg.Node.FreePlaces(r.Context())
		w.WriteHeader(http.StatusNoContent)
		return
	case PathYield:
		l.Cfg.Node.GiveUpPlace(r.Context(), r.URL.Query().Get("container"))
		w.WriteHeader(http.StatusNoContent)
		return
	case PathProgress:
		l.progress(w, r)
		return
	case PathVolumeProgress:
		l.volumeProgress(w, r)
		return
	case PathCheck:
		l.serveCheck(w, r)
		return
	case PathForecast:
		l.serveForecast(w, r)
		return
	case PathReady:
		l.ready(w, r)
		return
	case PathWritten, PathDepart:
		l.written(w, r, path == PathDepart)
		return
	}
	version, err := l.Clamp(r.Context(), version)
	if err != nil {
		wire.Fail(w, http.StatusBadGateway, "the Docker Engine does not answer: %s", err)
		return
	}
	container, _, _ := strings.Cut(strings.TrimPrefix(path, "/containers/"), "/")
	if err := cmp.Or(l.checkInService(r, container), l.checkUnfrozen(r, path)); err != nil {
		wire.FailWith(w, err)
		return
	}
	r = withSharing(r)
	switch {
	case l.serveLife(w, r, version, path):
	case r.Method == http.MethodPost && path == "/containers/create":
		l.create(w, r, version)
	case r.Method == http.MethodPost && path == "/commit":
		l.commit(w, r, version)
	case r.Method == http.MethodPost && updatePath.MatchString(path):
		l.update(w, r, version, updatePath.FindStringSubmatch(path)[1])
	case fileChangesPath.MatchString(path):
		l.sendFileChanges(w, r, fileChangesPath.FindStringSubmatch(path)[1])
	case archivePath.MatchString(path):
		l.addStamp(w, r, container)
		r = l.withExactTimes(r, container)
		if err := l.copyFiles(w, r, container, func(w http.ResponseWriter) { l.pass(w, r, version, path) }); err != nil {
			wire.FailWith(w, err)
		}
	case r.Method == http.MethodPost && execPath.MatchString(path):
		container := execPath.FindStringSubmatch(path)[1]
		if err := cmp.Or(l.admitEntry(r.Context(), container), l.nameGPUs(r, container)); err != nil {
			wire.FailWith(w, err)
			return
		}
		l.pass(w, r, version, path)
	case r.Method == wire.Get && path == "/images/json" && r.URL.Query().Has(QueryNamesOnly):
		l.listImageNames(w, r)
	case path == PathEvents:
		l.events(w, r, version)
	case r.Method == http.MethodPost && path == "/containers/prune":
		l.prune(w, r, version)
	case path == PathSMI:
		text, err := l.Cfg.SMI(r.Context(), r.URL.Query()[QueryArg])
		switch {
		case errors.Is(err, gpu.ErrRefused):
			wire.Fail(w, http.StatusBadRequest, "%s", err)
			return
		case err != nil:
			wire.Fail(w, http.StatusNotFound, "%s", err)
			return
		}
		io.WriteString(w, text)
	default:
		l.pass(w, r, version, path)
	}
}

// pass hands a request to the engine.
func (l *Local) pass(w http.ResponseWriter, r *http.Request, version, path string) {
	out := r.Clone(r.Context())
	out.URL.Path, out.URL.RawPath = l.ToEngineIDs(r.Context(), out.URL, path), ""
	if version != "" {
		out.URL.Path = "/v" + version + out.URL.Path
	}
	if path == wire.PathContainers {
		WriteLoads(w.Header(), l.Cfg.GPUs())
	}
	if fields := ImageIDFields(r.Method, path); fields != nil && l.ownIDs() {
		l.translate(w, out, path, fields)
		return
	}
	defer wire.FlushIncomplete(w)
	if wire.IsArchive(path) {
		w = wire.NoFlush{ResponseWriter: w}
	}
	if path == wire.PathBuild {
		defer l.Cfg.Images.NoteBuild()()
	}
	if reportsImages(r.Method, path) && l.ownIDs() {
		translated := &idWriter{ResponseWriter: w, local: l, ctx: r.Context()}
		defer translated.end()
		w = translated
	}
	l.Proxy.ServeHTTP(w, out)
}

// Clamp returns the API version that the engine speaks and that is nearest to the client's.
func (l *Local) Clamp(ctx context.Context, version string) (string, error) {
	if version == "" {
		return "", nil
	}
	oldest, newest, err := l.Ranges(ctx)
	switch {
	case err != nil:
		return "", err
	case versions.LessThan(version, oldest):
		return oldest, nil
	case versions.GreaterThan(version, newest):
		return newest, nil
	}
	return version, nil
}

// Open sends a request to the engine and returns its answer without a limit of time or length. The
// caller closes the body.
func (l *Local) Open(r *http.Request, version string) (*http.Response, error) {
	version, err := l.Clamp(r.Context(), version)
	if err != nil {
		return nil, err
	}
	if version != "" {
		r.URL.Path = "/v" + version + r.URL.Path
	}
	return l.Engine.RoundTrip(r)
}

// create makes the container of a placement.
func (l *Local) create(w http.ResponseWriter, r *http.Request, version string) {
	query := r.URL.Query()
	index, err := strconv.ParseUint(query.Get(wire.QueryIndex), 10, 64)
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the index of the placement: %s", err)
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, wire.MaxBody))
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the request: %s", err)
		return
	}
	if body, err = l.admitPlaced(r.Context(), query.Get(QueryPlacement), index, body); err != nil {
		wire.FailWith(w, err)
		return
	}
	status, answer, err := l.Cfg.Node.Realize(r.Context(), query.Get(QueryPlacement), index, version, body, query.Get("platform"))
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	w.Write(l.nameHost(status, answer))
}

// AfterSuccess is a ResponseWriter that calls Then when the engine reports success, before the
// client learns of it.
type AfterSuccess struct {
	http.ResponseWriter
	Then func() error
	// NotFound, if it is set, is called in place of Then after a 404.
	NotFound func() error
	done     bool
}

// WriteHeader calls Then, once, if the request succeeded or there was nothing left to do (404). An
// error of Then becomes a warning in the headers of a success.
func (a *AfterSuccess) WriteHeader(status int) {
	success := status/100 == 2
	if !a.done && (success || status == http.StatusNotFound) {
		a.done = true
		then := a.Then
		if !success && a.NotFound != nil {
			then = a.NotFound
		}
		if err := then(); err != nil && success {
			a.Header().Set("Warning", fmt.Sprintf("199 ddocker %q", err.Error()))
		}
	}
	a.ResponseWriter.WriteHeader(status)
}

// Unwrap lets an http.ResponseController use the methods of the wrapped writer.
func (a *AfterSuccess) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// has answers which of the requested devices and interfaces this machine lacks, and which of the plugins it has.
func (l *Local) has(w http.ResponseWriter, r *http.Request) {
	lacks := []string{}
	for _, file := range r.URL.Query()["path"] {
		if clean := path.Clean(file); !strings.HasPrefix(clean, "/dev/") && !strings.HasPrefix(clean, request.Interfaces) {
			wire.Fail(w, http.StatusBadRequest, "%s is neither a device nor a network interface", file)
			return
		}
		if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
			lacks = append(lacks, file)
		}
	}
	plugins := slices.DeleteFunc(r.URL.Query()["plugin"], func(name string) bool { return !hasPlugin(name) })
	wire.Reply(w, http.StatusOK, map[string][]string{"Lacks": lacks, "Plugins": plugins})
}

// update changes the limits of a container of this node.
func (l *Local) update(w http.ResponseWriter, r *http.Request, version, container string) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, wire.MaxBody))
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the request: %s", err)
		return
	}
	status, answer, err := l.Cfg.Node.Update(r.Context(), container, version, body)
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	w.Header().Set("Content-Type", wire.TypeJSON)
	w.WriteHeader(status)
	w.Write(l.nameHost(status, answer))
}
