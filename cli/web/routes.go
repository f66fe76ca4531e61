package web

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
)

const (
	readTimeout   = 30 * time.Second
	changeTimeout = 10 * time.Minute
	maxForm       = 64 << 10 // bytes
	maxListed     = 500      // files of a directory
)

// Form has the answers to the questions of "ddocker create", as the user typed them.
type Form struct {
	Type, CPUs, Memory, GPUs    string
	Image, Ports, Name, Command string
	Time, Host                  string
	Wait                        bool
	Volumes                     []Volume
	Datasets                    []Dataset
	Variables, Secrets          []Variable
}

// Volume is the parts of a -v. Source is the name of a volume or a path of the hosts; without it, Docker makes a volume.
type Volume struct {
	Source, Target string
	ReadOnly       bool
}

// Dataset is the parts of a --data. Name is [OWNER/]NAME, and an empty Version means the newest.
type Dataset struct {
	Name, Version, Target string
	Scratch               bool
}

// Variable is a variable or a secret of a new container.
type Variable struct{ Name, Value string }

// MoveForm has the arguments of "ddocker move", as the user typed them.
type MoveForm struct {
	Host, Type, CPUs, Memory, GPUs string
	Start, DryRun                  bool
	Seal                           string // of the plan that a question has shown, if there was one
}

// JobForm is a subcommand of "ddocker jobs" with its flags.
type JobForm struct {
	Command string // stop, retry or rm
	Stopped bool
	// Shown is the job as the question of a stop or a removal has shown it. It needs no Members.
	Shown protocol.Job
}

// api returns all that the page can ask for.
func (s *Server) api() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"GET /api/ddocker/now":                         s.pass,
		"GET /api/ddocker/account":                     s.pass,
		"GET /api/ddocker/users":                       s.pass,
		"GET /api/ddocker/usage":                       s.pass,
		"GET /api/ddocker/checks":                      s.pass,
		"GET /api/ddocker/raft":                        s.pass,
		"GET /api/ddocker/settings":                    s.pass,
		"GET /api/ddocker/why/{name}":                  s.pass,
		"GET /api/ddocker/jobs":                        s.pass,
		"GET /api/ddocker/jobs/{name}":                 s.pass,
		"GET /api/ddocker/datasets":                    s.pass,
		"GET /api/ddocker/notices":                     s.pass,
		"POST /api/ddocker/keep/{name}":                s.pass,
		"POST /api/ddocker/queue/{name}/join":          s.pass,
		"GET /api/images/json":                         s.pass,
		"POST /api/ddocker/nodes/{name}/drain":         s.pass,
		"POST /api/ddocker/nodes/{name}/activate":      s.pass,
		"GET /api/ddocker/nodes/{name}/evacuation":     s.pass,
		"POST /api/ddocker/nodes/{name}/evacuation":    s.pass,
		"DELETE /api/ddocker/nodes/{name}/evacuation":  s.pass,
		"GET /api/ddocker/containers/{name}/move":      s.pass,
		"DELETE /api/ddocker/containers/{name}/move":   s.pass,
		"POST /api/containers/{name}/start":            s.pass,
		"POST /api/containers/{name}/stop":             s.pass,
		"POST /api/containers/{name}/unpause":          s.pass,
		"DELETE /api/containers/{name...}":             s.pass,
		"DELETE /api/volumes/{name...}":                s.pass,
		"DELETE /api/ddocker/datasets/{name}":          s.pass,
		"DELETE /api/images/{name...}":                 s.pass,
		"DELETE /api/ddocker/containers/{name}/backup": s.pass,
		"DELETE /api/ddocker/volumes/{name}/backup":    s.pass,

		"GET /api/details/{name}":              s.details,
		"GET /api/backup/{name}":               s.backup,
		"GET /api/dismissed":                   s.listDismissed,
		"POST /api/dismissed":                  s.dismiss,
		"GET /api/files/{name...}":             s.datasetFiles,
		"GET /api/storage":                     s.storage,
		"GET /api/results":                     s.results,
		"GET /api/records/{name}":              s.records,
		"POST /api/download/log/{name}":        s.offer(s.openLog),
		"POST /api/download/dataset/{name...}": s.offer(s.openDataset),
		"POST /api/download/files/{name}":      s.offer(s.openFiles),
		"POST /api/plan":                       s.plan,
		"POST /api/why":                        s.why,
		"POST /api/create":                     s.create,
		"POST /api/move/{name}":                s.move,
		"POST /api/job/{name}":                 s.changeJob,
		"POST /api/forward/{name}/{port}":      s.forward,
		"GET /api/services/{name}":             s.socket(s.watchServices),
		"GET /api/download/{name}":             s.socket(s.watchDownload),
		"GET /api/logs/{name}":                 s.socket(s.logs),
		"GET /api/terminal/{name}":             s.socket(s.terminal),
	}
}

// pass sends a request on to the agent, without the browser's headers.
func (s *Server) pass(w http.ResponseWriter, r *http.Request) {
	timeout := changeTimeout
	if r.Method == http.MethodGet {
		timeout = readTimeout
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	answer, err := s.Send(ctx, r.Method, strings.TrimPrefix(r.URL.Path, "/api"), r.URL.Query())
	if err != nil {
		s.answer(w, nil, err)
		return
	}
	defer answer.Body.Close()
	w.Header().Set("Content-Type", "application/json")
	io.Copy(w, answer.Body) // the page notices an answer that broke off
}

// get decodes the agent's answer into value.
func (s *Server) get(ctx context.Context, path string, query url.Values, value any) error {
	answer, err := s.Send(ctx, http.MethodGet, path, query)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	return json.NewDecoder(answer.Body).Decode(value)
}

func (s *Server) answer(w http.ResponseWriter, value any, err error) {
	if err != nil {
		w.Header().Set(protocol.HeaderRefusal, string(s.Kind(err)))
		refuse(w, s.Status(err), s.Describe(err))
		return
	}
	reply(w, http.StatusOK, value)
}

func readForm[F any](w http.ResponseWriter, r *http.Request) (f F, ok bool) {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxForm)).Decode(&f); err != nil {
		refuse(w, http.StatusBadRequest, "cannot read the form: "+err.Error())
		return f, false
	}
	return f, true
}

// details is the part of an inspection that the page shows. The variables stay out of the browser: some are secrets.
type details struct {
	Command          []string
	WorkingDir       string
	Mounts           []container.MountPoint // without the datasets
	Datasets         []mountedDataset       `json:",omitempty"`
	CpusetCpus       string
	NanoCPUs, Memory int64
	AutoRemove       bool   `json:",omitempty"`
	OutputPath       string `json:",omitempty"`
	StartedAt        string `json:",omitempty"`
}

type mountedDataset struct {
	Dataset, Target string // Dataset is NAME@VERSION
	Scratch         bool
}

func (s *Server) details(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	var is struct {
		Path   string
		Args   []string
		Mounts []container.MountPoint
		State  struct{ StartedAt string }
		Config struct {
			WorkingDir string
			Labels     map[string]string
		}
		HostConfig struct {
			container.Resources
			AutoRemove bool
		}
	}
	if err := s.get(ctx, "/containers/"+r.PathValue("name")+"/json", nil, &is); err != nil {
		s.answer(w, nil, err)
		return
	}

	limits := &is.HostConfig
	if limits.CPUQuota > 0 {
		limits.NanoCPUs = limits.CPUQuota * (1e9 / cmp.Or(limits.CPUPeriod, 100_000))
	}
	shown := details{append([]string{is.Path}, is.Args...), is.Config.WorkingDir, is.Mounts, nil, limits.CpusetCpus, limits.NanoCPUs, limits.Memory, limits.AutoRemove, "", is.State.StartedAt}
	_, shown.OutputPath, _ = protocol.ParseOutput(is.Config.Labels[protocol.LabelJobOutput]) // most containers have none

	// The engine knows a dataset only as a path of its host.
	datasets, _ := protocol.ParseDataLabel(is.Config.Labels[protocol.LabelData]) // the agent has written the label
	for _, d := range datasets {
		shown.Datasets = append(shown.Datasets, mountedDataset{d.Ref.String(), d.Target, d.Scratch})
		shown.Mounts = slices.DeleteFunc(shown.Mounts, func(m container.MountPoint) bool { return m.Destination == d.Target })
	}
	reply(w, http.StatusOK, shown)
}

// backup answers with the state of a container's backup, or with null if it has none.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	var b *protocol.Backup
	err := s.get(ctx, protocol.FillPath(protocol.PathBackup, r.PathValue("name")), nil, &b)
	if err != nil && s.Status(err) < http.StatusInternalServerError { // asking again soon would not help
		err = nil
	}
	s.answer(w, b, err)
}

// storage answers with the cluster's part of "system df -v". Engines walk through their files for it, which can take minutes.
func (s *Server) storage(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	var used struct{ Ddocker protocol.Disks }
	err := s.get(ctx, "/system/df", url.Values{protocol.QueryOwners: {"1"}, protocol.QueryItems: {"1"}}, &used)
	s.answer(w, used.Ddocker, err)
}

// datasetFiles answers with the first entries in the directory "path" of [OWNER/]NAME@VERSION.
func (s *Server) datasetFiles(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	name := r.PathValue("name")
	if _, err := protocol.ParseDatasetRef(name); err != nil { // the name must not lead to another route
		s.answer(w, nil, err)
		return
	}
	answer, err := s.Send(ctx, http.MethodGet, protocol.FillPath(protocol.PathDatasetFiles, name), url.Values{"path": r.URL.Query()["path"]})
	if err != nil {
		s.answer(w, nil, err)
		return
	}
	defer answer.Body.Close()

	files, in := []protocol.DatasetFile{}, json.NewDecoder(answer.Body)
	for err == nil && len(files) <= maxListed {
		var file protocol.DatasetFile
		if err = in.Decode(&file); err == nil {
			files = append(files, file)
		}
	}
	if err == io.EOF {
		err = nil
	}
	s.answer(w, map[string]any{"Files": files[:min(len(files), maxListed)], "HasMore": len(files) > maxListed}, err)
}

func (s *Server) why(w http.ResponseWriter, r *http.Request) {
	if f, ok := readForm[Form](w, r); ok {
		x, err := s.Why(r.Context(), f)
		s.answer(w, x, err)
	}
}

func (s *Server) move(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	if f, ok := readForm[MoveForm](w, r); ok {
		plan, err := s.Move(ctx, r.PathValue("name"), f)
		s.answer(w, plan, err)
	}
}

// changeJob goes on if the page is closed: half a sweep must not keep running.
func (s *Server) changeJob(w http.ResponseWriter, r *http.Request) {
	if f, ok := readForm[JobForm](w, r); ok {
		s.answer(w, nil, s.ChangeJob(context.WithoutCancel(r.Context()), r.PathValue("name"), f))
	}
}

// step is a line in the answer to a create. The last one has Done or Error.
type step struct {
	News, Error string
	Done        bool
	Warning     bool `json:",omitempty"` // News is a warning, which stays on the page
}

// steps sends each write as a step, at once.
type steps struct {
	w        http.ResponseWriter
	warnings bool
}

func (s steps) Write(p []byte) (int, error) {
	json.NewEncoder(s.w).Encode(step{News: string(p), Warning: s.warnings}) // Flush has its error
	return len(p), http.NewResponseController(s.w).Flush()
}

func (s *Server) create(w http.ResponseWriter, r *http.Request) {
	f, ok := readForm[Form](w, r)
	if !ok {
		return
	}
	s.creating.RLock()
	defer s.creating.RUnlock()
	w.Header().Set("Content-Type", "application/jsonl")
	last := step{Done: true}
	if err := s.Create(r.Context(), f, steps{w, false}, steps{w, true}); err != nil {
		last = step{Error: s.Describe(err)}
	}
	json.NewEncoder(w).Encode(last)
}

func (s *Server) forward(w http.ResponseWriter, r *http.Request) {
	port, err := strconv.ParseUint(r.PathValue("port"), 10, 16)
	if err != nil || port == 0 {
		refuse(w, http.StatusBadRequest, "a port is a number from 1 to 65535")
		return
	}
	list, err := s.services.Forward(r.Context(), r.PathValue("name"), int(port))
	s.answer(w, list, err)
}
