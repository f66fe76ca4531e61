package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// The ledger does not know anonymous volumes, and an engine would create empty ones for the next container of a compose service.
// So that container inherits those of its predecessor, the container that was given up. Compose numbers a new replica after the
// highest one that it finds, so any replica of the service may be the heir.

// inheritVolumes gives the body of a compose service's create the anonymous volumes of a predecessor, or refuses the create. It
// returns the predecessor's ID, or "" if there is none.
func (a *Containers) inheritVolumes(c *fleet.Call, top map[string]json.RawMessage, labels map[string]string) (predecessor string, err error) {
	ctx, service, owner := c.Context(), ledger.ServiceOf(labels), a.Who(c).Name
	recreated := recreatedID(c.URL.Query().Get("name")) // a recreate inherits only from that container, which may be given up by now
	list := func(l *ledger.Ledger) []ledger.Record {
		return slices.DeleteFunc(l.ListPredecessors(service, owner), func(d ledger.Record) bool { return !strings.HasPrefix(d.Container, recreated) })
	}
	if service == "" || len(ledger.See(a.Cfg.Log, list)) == 0 {
		return "", nil
	}
	spec, err := request.Read(wire.Raw(top))
	if err != nil {
		return "", wire.Invalid("%s", err)
	}
	ofImage, err := a.images.ImageVolumes(ctx, spec.Image)
	if err != nil {
		return "", err
	}
	anonymous := slices.DeleteFunc(spec.MountedVolumes(ofImage), func(v request.VolumeRequest) bool { return v.Name != "" || v.Options["device"] != "" })
	mounts := map[string][]container.MountPoint{}
	for _, d := range ledger.See(a.Cfg.Log, list) {
		if len(anonymous) == 0 {
			break
		}
		if mounts[d.Container], err = a.readOldMounts(ctx, d, anonymous[0].At); err != nil {
			return "", err
		}
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) { predecessor = a.claimPredecessor(c, list(l)) })
	for _, m := range mounts[predecessor] {
		if engine.AnonymousName.MatchString(m.Name) && slices.ContainsFunc(anonymous, func(v request.VolumeRequest) bool { return v.At == m.Destination }) {
			if err := request.MountVolume(top, m.Name, m.Destination); err != nil {
				return "", err
			}
		}
	}
	return predecessor, nil
}

// claimPredecessor returns the ID of the first one that no other create has claimed, or "". Compose creates replicas at the same
// time, and they must not share a volume. The claim ends with the request.
func (a *Containers) claimPredecessor(c *fleet.Call, list []ledger.Record) string {
	name := c.URL.Query().Get("name")
	for _, d := range list {
		heir, isClaimed := a.heirs.LoadOrStore(d.Container, name)
		if !isClaimed {
			context.AfterFunc(c.Context(), func() { a.heirs.Delete(d.Container) })
		}
		if heir == name {
			return d.Container
		}
	}
	return ""
}

// readOldMounts returns the mounts of a predecessor, or a refusal that names the ways to its files at a path.
func (a *Containers) readOldMounts(ctx context.Context, d ledger.Record, at string) ([]container.MountPoint, error) {
	var old ledger.Target
	backup, fate, wait := "", "is not in the cluster", "has joined again"
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if !d.Since.IsZero() {
			old, _ = l.Resolve(d.Container) // its host may be out of the cluster
		} else if next, _ := l.Resolve(ledger.NameWithHost(nameRecreate(d.Container, d.Name), d.Host)); next.Owner() == l.UnmanagedOwners()[d.Container] {
			old = next // compose had already removed the predecessor there
		}
		if slices.ContainsFunc(l.Nodes(), func(n *ledger.Node) bool { return n.Name == d.Host }) {
			fate, wait = "is down", "is back"
		}
		if copies := l.LastCopiesNamed(d.Container); len(copies) > 0 && l.CopyOf(copies[0].Placement) != nil {
			backup = l.AdviseRestore(copies[0].Placement) + ". Otherwise "
		}
	})
	var in struct{ Mounts []container.MountPoint }
	if old.Container != "" && a.ReadInspection(ctx, old.Node, old.Container, &in) == nil {
		return in.Mounts, nil
	}
	return nil, &wire.StatusError{Status: http.StatusConflict, Message: fmt.Sprintf(
		`the service would get an empty volume at %s, because the files of %s are on host %s, which %s: %srepeat this when the host %s, `+
			`or go on with an empty volume after "ddocker rm -v %s", which deletes no files`, at, d.Name, d.Host, fate, backup, wait, d.Name)}
}

// addPredecessor adds to the refusal of a create the ways to the files of its predecessor, if their host takes no containers.
func (a *Containers) addPredecessor(err error, o *Order) error {
	refusal := ledger.RefusalIn(err)
	if refusal == nil || refusal.Code != ledger.Full || o.predecessor == "" {
		return err
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		old, unknown := l.Resolve(o.predecessor)
		if unknown != nil || l.Node(old.Node).Drained == "" {
			return
		}
		consent := ""
		if o.Reserve.Request.Host == l.Node(old.Node).Name { // as for an anonymous volume
			consent = "rm " + old.Name
		}
		for _, name := range o.Reserve.Volumes {
			if v := l.Object(ledger.Volume, name); v != nil && v.Destination() == old.Node {
				consent = "volume rm " + name
			}
		}
		if consent != "" {
			err = refusal.WithAdvice(`; the service's files are in its old container: repeat this when an admin has activated the host, or save them with "ddocker cp ` +
				old.Name + `:PATH ." and go on with an empty volume after "ddocker ` + consent + `"`)
		}
	})
	return err
}
