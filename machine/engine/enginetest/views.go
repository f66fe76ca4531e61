package enginetest

import (
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/go-connections/nat"
	"github.com/docker/go-units"
)

// list is GET /containers/json, with the filters id, name, label, status, exited and volume.
func (t *Twin) list(c call) reply {
	args, err := filters.FromJSON(c.FormValue("filters"))
	if err != nil {
		return refuse(http.StatusBadRequest, "%v", err)
	}
	all := c.flag("all") || args.Contains("status")
	found := []container.Summary{}
	for _, b := range t.containers {
		if (all || b.running) && b.matches(args) && t.mountsOneOf(b, args.Get("volume")) && t.descends(b, args.Get("ancestor")) {
			found = append(found, t.boxSummary(b))
		}
	}
	slices.SortFunc(found, func(a, b container.Summary) int {
		return t.containers[b.ID].created.Compare(t.containers[a.ID].created)
	})
	return reply{http.StatusOK, found}
}

// mountsOneOf reports whether the container mounts one of the volumes, or none is named.
func (t *Twin) mountsOneOf(b *box, volumes []string) bool {
	return len(volumes) == 0 || slices.ContainsFunc(t.mountPoints(b), func(m container.MountPoint) bool { return slices.Contains(volumes, m.Name) })
}

func (b *box) matches(args filters.Args) bool {
	return args.Match("id", b.id) && args.Match("name", "/"+b.name) &&
		args.MatchKVList("label", b.config.Labels) && args.ExactMatch("status", b.state()) &&
		(!args.Contains("exited") || b.state() == container.StateExited && args.ExactMatch("exited", strconv.Itoa(b.exit)))
}

// descends reports whether the container was created from one of these images. With no refs it
// returns true.
func (t *Twin) descends(b *box, refs []string) bool {
	return len(refs) == 0 || slices.ContainsFunc(refs, func(ref string) bool { return t.image(ref) == b.image })
}

// boxSummary describes a container for the list. If the name of its image now belongs to another
// image, it has the image's ID instead.
func (t *Twin) boxSummary(b *box) container.Summary {
	name := b.config.Image
	if now := t.image(name); now == nil || now.id != b.image.id {
		name = b.image.id
	}
	s := container.Summary{
		ID: b.id, Names: []string{"/" + b.name}, Image: name, ImageID: b.image.id,
		Command: strings.Join(b.command(), " "), Created: b.created.Unix(),
		Ports: b.published(), Labels: b.config.Labels, State: b.state(), Status: b.status(),
		NetworkSettings: &container.NetworkSettingsSummary{Networks: t.endpoints(b)},
		Mounts:          t.mountPoints(b),
	}
	if t.listLag > 0 && time.Since(b.finished) < t.listLag {
		s.State = container.StateRunning
	}
	if s.Labels == nil {
		s.Labels = map[string]string{}
	}
	s.HostConfig.NetworkMode = "default"
	return s
}

func (b *box) published() []container.Port {
	ports := []container.Port{}
	for inside, outside := range b.ports {
		private := uint16(inside.Int())
		if len(outside) == 0 {
			ports = append(ports, container.Port{PrivatePort: private, Type: inside.Proto()})
		}
		for _, o := range outside {
			public, _ := strconv.ParseUint(o.HostPort, 10, 16) // cannot fail: bind has formatted it
			ports = append(ports, container.Port{IP: o.HostIP, PrivatePort: private, PublicPort: uint16(public), Type: inside.Proto()})
		}
	}
	return ports
}

// inspection is container.InspectResponse without the fields that moby has deprecated.
type inspection struct {
	*container.ContainerJSONBase
	Mounts          []container.MountPoint
	Config          *container.Config
	NetworkSettings struct {
		Ports    nat.PortMap
		Networks map[string]*network.EndpointSettings
	}
}

// inspect is GET /containers/{id}/json. Its result is encoded after the lock is released, so it
// must not share anything that may change.
func (t *Twin) inspect(_ call, b *box) reply {
	host, config := *b.host, *b.config
	in := inspection{
		ContainerJSONBase: &container.ContainerJSONBase{
			ID: b.id, Created: b.created.UTC().Format(time.RFC3339Nano), Name: "/" + b.name,
			Image: b.image.id, Driver: "twin", Platform: "linux",
			ExecIDs: slices.Clone(b.execs), HostConfig: &host,
			State: &container.State{
				Status: b.state(), Running: b.running, Pid: b.pid, ExitCode: b.exit, Error: b.failure, OOMKilled: b.starved,
				StartedAt:  b.started.UTC().Format(time.RFC3339Nano),
				FinishedAt: b.finished.UTC().Format(time.RFC3339Nano),
			},
		},
		Mounts: t.mountPoints(b),
		Config: &config,
	}
	if cmd := b.command(); len(cmd) > 0 {
		in.Path, in.Args = cmd[0], cmd[1:]
	}
	in.NetworkSettings.Ports = nat.PortMap{}
	for inside, outside := range b.ports {
		in.NetworkSettings.Ports[inside] = outside
	}
	in.NetworkSettings.Networks = t.endpoints(b)
	return reply{http.StatusOK, in}
}

// mountPoints returns the container's mounts, including those from other containers.
func (t *Twin) mountPoints(b *box) []container.MountPoint {
	points := []container.MountPoint{}
	for _, bind := range b.host.Binds {
		if parts := strings.Split(bind, ":"); len(parts) > 1 && strings.HasPrefix(bind, "/") {
			rw := len(parts) < 3 || !slices.Contains(strings.Split(parts[2], ","), "ro")
			points = append(points, container.MountPoint{Type: mount.TypeBind, Source: path.Clean(parts[0]), Destination: path.Clean(parts[1]), RW: rw})
		}
	}
	for _, m := range b.host.Mounts {
		if m.Type == mount.TypeBind {
			points = append(points, container.MountPoint{Type: mount.TypeBind, Source: path.Clean(m.Source), Destination: path.Clean(m.Target), RW: !m.ReadOnly})
		}
	}
	for _, p := range b.places {
		points = append(points, container.MountPoint{Type: mount.TypeVolume, Name: p.volume, Source: t.objects.volumes[p.volume].Mountpoint, Destination: p.at, Driver: "local", RW: !p.readOnly})
	}
	isSkipped := func(lent container.MountPoint) bool { // a container's own mount replaces a borrowed one
		return lent.Type == mount.TypeVolume || slices.ContainsFunc(points, func(p container.MountPoint) bool { return p.Destination == lent.Destination })
	}
	for _, from := range slices.Backward(b.host.VolumesFrom) {
		ref, _, _ := strings.Cut(from, ":")
		if other, _ := t.lookup(ref); other != nil {
			points = append(points, slices.DeleteFunc(t.mountPoints(other), isSkipped)...)
		}
	}
	return points
}

func ago(since time.Time) string { return units.HumanDuration(time.Since(since)) }
