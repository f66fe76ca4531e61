package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/tidwall/gjson"

	"ddocker/internal/crash"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
)

const (
	standInPrefix = "ddocker-stand-in-"
	// standInTimeout limits the create and the removal of a stand-in, which go on without their client.
	standInTimeout = 2 * time.Minute
)

// The name of a stand-in ends with the name or ID by which its member was asked for.
var (
	standInName = regexp.MustCompile(`^/?` + standInPrefix + `([A-Z2-7]{26,}|guard)-`)
	standInRef  = regexp.MustCompile(`"` + standInPrefix + `[A-Z2-7]{26,}-`)
)

func isStandIn(name string) bool { return standInName.MatchString(name) }

// standIn is a container that has links to a member's files, and never runs. Its loss costs nothing.
type standIn struct {
	id, name string
	remove   func()
	// before and after are its inspections around a change.
	before, after json.RawMessage
}

// extra is what a stand-in has beside its member's layer.
type extra uint8

const (
	withNothing extra = iota
	withMounts
	// withMountsToLend leaves out the datasets. A borrower mounts them by links of its own, and the member's may dangle.
	withMountsToLend
	withLog
)

func (e extra) hasMounts() bool { return e == withMounts || e == withMountsToLend }

func (c *call) needs() extra {
	switch {
	case strings.HasSuffix(c.route, "/archive"):
		return withMounts
	case strings.HasSuffix(c.route, "/logs"), c.flag("logs"):
		return withLog
	}
	return withNothing
}

// passToStandIn serves a request that does not change the member.
func (a *Archive) passToStandIn(c *call) (*http.Response, error) {
	a.cfg.MakeRoomFor(c.Request)
	s, err := a.borrowStandIn(c.Context(), c.member.id, c.member.id, c.needs())
	if err != nil {
		return nil, err
	}
	resp, err := a.sendToStandIn(c, s)
	if err != nil {
		s.remove()
		return nil, err
	}

	conn, isUpgraded := resp.Body.(io.Writer)
	if resp.Body = (closing{resp.Body, s.remove}); isUpgraded {
		resp.Body = struct {
			io.ReadCloser
			io.Writer
		}{resp.Body, conn}
	}
	return resp, nil
}

// sendToStandIn sends a request with the stand-in's ID in place of the member's. Errors have the member's again.
func (a *Archive) sendToStandIn(c *call, s *standIn) (*http.Response, error) {
	id := c.member.id
	if endpointPath.MatchString(c.path) {
		body, err := c.peekBody()
		if err != nil {
			return nil, err
		}
		c.setBody(bytes.ReplaceAll(body, []byte(id), []byte(s.id)))
	}

	req := c.Clone(c.Context())
	req.URL.Path, req.URL.RawPath = strings.Replace(req.URL.Path, id, s.id, 1), ""
	req.URL.RawQuery = strings.Replace(req.URL.RawQuery, "container="+id, "container="+s.id, 1)
	resp, err := a.engine.RoundTrip(req)
	if err != nil {
		return nil, err
	}

	resp.Request = c.Request
	if resp.StatusCode < http.StatusBadRequest {
		return resp, nil
	}
	return editBody(resp, func(body []byte) ([]byte, error) { return bytes.ReplaceAll(body, []byte(s.id), []byte(id)), nil })
}

// create passes a create on, with stand-ins for the members whose volumes it takes.
func (a *Archive) create(c *call) (*http.Response, error) {
	body, err := c.peekBody()
	if err != nil {
		return nil, err
	}

	changes := fields{}
	for i, source := range gjson.GetBytes(body, "HostConfig.VolumesFrom").Array() {
		ref, _, _ := strings.Cut(source.Str, ":")
		id, err := a.resolve(c.Context(), ref)
		if err != nil {
			return nil, err
		}
		if id == "" {
			continue
		}

		s, err := a.borrowStandIn(c.Context(), id, strings.TrimPrefix(ref, "/"), withMountsToLend)
		if err != nil {
			return respondWithError(c, err)
		}
		defer s.remove()
		if err := a.guardAnonymous(c.Context(), id); err != nil {
			return nil, err
		}
		changes[fmt.Sprint("HostConfig.VolumesFrom.", i)] = s.name + strings.TrimPrefix(source.Str, ref)
	}

	body, err = changes.applyTo(body)
	c.setBody(body)
	return a.passUnless(c, err)
}

// hideStandIns undoes that change in a container's inspection, so that the container can be recreated.
func hideStandIns(inspection []byte) []byte {
	return standInRef.ReplaceAll(inspection, []byte(`"`))
}

// borrowStandIn is makeStandIn for a caller without the member's turn.
func (a *Archive) borrowStandIn(ctx context.Context, id, ref string, with extra) (*standIn, error) {
	m, done, err := a.take(ctx, id)
	if err != nil {
		return nil, err
	}
	defer done()
	return a.makeStandIn(ctx, m, ref, with)
}

// makeStandIn returns a new stand-in, which the caller removes. The caller must have the member's turn.
func (a *Archive) makeStandIn(ctx context.Context, m *member, ref string, with extra) (*standIn, error) {
	image, err := a.prepareEngine(ctx, m)
	if err != nil {
		return nil, err
	}
	if with.hasMounts() {
		if err := a.checkVolumesExist(ctx, m); err != nil {
			return nil, err
		}
	}
	body, err := m.standInBody(image, with)
	if err != nil {
		return nil, err
	}

	name, lasting := standInPrefix+rand.Text()+"-"+ref, context.WithoutCancel(ctx)
	a.setStandInUsed(name, true)
	s := &standIn{name: name, remove: sync.OnceFunc(func() { a.removeStandIn(lasting, name) })}

	creating, cancel := context.WithTimeout(lasting, standInTimeout)
	defer cancel()
	var made container.CreateResponse
	if err = a.ask(creating, http.MethodPost, "/containers/create?name="+name, body, &made); err == nil {
		a.cfg.Crash.At(crash.ArchiveStandIn)
		s.id = made.ID
		err = a.lendFiles(ctx, m, s.id, with)
	}
	if err != nil {
		s.remove()
		if engine.LacksSpace(err.Error()) {
			err = fmt.Errorf(`%w: this needs a little free space, so stop what is still writing: see "ddocker system df -v"`, err)
		}
		return nil, refuse(http.StatusInternalServerError, "open the archived container %s: %v", m.Name, err) // a 404 would mean the member
	}
	return s, nil
}

func (a *Archive) lendFiles(ctx context.Context, m *member, to string, with extra) error {
	dirs, err := a.cfg.Disks.Directories(ctx, to, nil)
	if err == nil && with == withLog {
		err = a.linkLog(ctx, m.log(), dirs.Log)
	}
	if err != nil {
		return err
	}
	_, err = a.clone(ctx, tree.Source{Dir: m.path(partLayer), Layer: true}, dirs.Layer, disk.ForLocal)
	return err
}

func (a *Archive) removeStandIn(ctx context.Context, name string) {
	defer a.setStandInUsed(name, false)
	ctx, cancel := context.WithTimeout(ctx, standInTimeout)
	defer cancel()
	if err := a.ask(ctx, http.MethodDelete, "/containers/"+name, nil, nil); err != nil && !isNotFound(err) {
		a.cfg.Logger.Warn("the stand-in of an archived member is not removed yet", "container", name, "err", err)
	}
}

func (a *Archive) setStandInUsed(name string, isUsed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.standIns[name] = true; !isUsed {
		delete(a.standIns, name)
	}
}

// noteStandIn asks for a sweep if no request uses a listed stand-in, which would block the removal of its volumes and image.
func (a *Archive) noteStandIn(name string) {
	if a.isStandInUsed(strings.TrimPrefix(name, "/")) {
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.garbage++
}

func (a *Archive) isStandInUsed(name string) bool {
	if volume, isGuard := strings.CutPrefix(name, guardPrefix); isGuard {
		return a.mayUse("volume", volume)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	return a.standIns[name]
}

// standInBody returns the create of a stand-in. It has the member's configuration, which a commit copies, and the limits that
// an update is checked against. It has no device, port or other container that may be gone by now.
func (m *member) standInBody(image string, with extra) ([]byte, error) {
	inspection, err := m.inspect("", false)
	if err != nil {
		return nil, err
	}
	var in container.InspectResponse
	if err := json.Unmarshal(inspection, &in); err != nil {
		return nil, err
	}

	own := in.HostConfig
	host := container.HostConfig{
		Resources: own.Resources, LogConfig: own.LogConfig, ReadonlyRootfs: own.ReadonlyRootfs, UsernsMode: own.UsernsMode,
		RestartPolicy: own.RestartPolicy, StorageOpt: own.StorageOpt, Tmpfs: map[string]string{},
	}
	host.Devices, host.DeviceRequests, host.CpusetCpus = nil, nil, ""
	if !own.NetworkMode.IsContainer() {
		host.NetworkMode = own.NetworkMode
	}

	for at := range in.Config.Volumes { // or the engine would make new volumes
		host.Tmpfs[at] = ""
	}
	if with == withMountsToLend {
		in.Mounts = slices.DeleteFunc(in.Mounts, func(point container.MountPoint) bool { return engine.IsDataLink(point.Source) })
	}
	if with.hasMounts() {
		addMounts(&host, &in)
	}
	return fields{"Image": image, "HostConfig": host}.applyTo([]byte(gjson.GetBytes(inspection, "Config").Raw))
}

// addMounts gives a stand-in the mounts of the inspected container.
func addMounts(host *container.HostConfig, in *container.InspectResponse) {
	for _, point := range in.Mounts {
		delete(host.Tmpfs, point.Destination)

		// Only in Binds does an engine accept a source that has been deleted since.
		isBind := func(bind string) bool { return strings.HasPrefix(bind+":", point.Source+":"+point.Destination+":") }
		if i := slices.IndexFunc(in.HostConfig.Binds, isBind); i >= 0 {
			host.Binds = append(host.Binds, in.HostConfig.Binds[i])
		} else {
			host.Mounts = append(host.Mounts, mountOf(point, in.HostConfig.Mounts))
		}
	}
}

// mountOf returns the request for a mount that a container has. Asked are those of its create, which may have more options.
func mountOf(point container.MountPoint, asked []mount.Mount) mount.Mount {
	m := mount.Mount{Type: point.Type, Source: point.Source, Target: point.Destination, ReadOnly: !point.RW}
	if i := slices.IndexFunc(asked, func(m mount.Mount) bool { return path.Clean(m.Target) == point.Destination }); i >= 0 {
		m = asked[i]
	}

	if m.Type == mount.TypeVolume {
		if m.VolumeOptions == nil {
			m.VolumeOptions = &mount.VolumeOptions{}
		}
		m.Source, m.VolumeOptions.NoCopy = point.Name, true
	}
	return m
}
