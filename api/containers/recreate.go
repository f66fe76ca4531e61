package containers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// Compose reads from the list of containers whether to recreate one, and which anonymous volumes the new one inherits. A
// row that comes from the ledger lacks those volumes. A recreate that is based on such a row would start empty.

// Many versions of compose send the same create for --renew-anon-volumes. So a create may only drop an anonymous volume if this
// node has shown that volume to compose. A node that knows of no list, as after its restart, refuses.

// listingLife is how long compose may take from its list to its last create. It may build images in between.
const listingLife = time.Hour

// listings remembers what this node has lately shown to compose.
type listings struct {
	mu   sync.Mutex
	byID map[string]listing // by short ID
}

// listing says where a container's rows came from. Several clients may have listed it.
type listing struct {
	at                     time.Time
	fromEngine, fromLedger bool
}

// note records the rows of a list for compose.
func (s *listings) note(rows []containerRow) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.byID, func(_ string, one listing) bool { return time.Since(one.at) > listingLife })
	for _, r := range rows {
		short := ledger.Short(r.id)
		s.byID[short] = listing{time.Now(), r.fromEngine, !r.fromEngine || s.byID[short].fromLedger}
	}
}

// take returns what is known of a container. It forgets a row from the ledger, so that the user's next try is judged by its own list.
func (s *listings) take(short string) listing {
	s.mu.Lock()
	defer s.mu.Unlock()
	one := s.byID[short]
	if one.fromLedger {
		delete(s.byID, short)
	}
	return one
}

// recreatedID returns the short ID of the container that compose recreates under this temporary name, or "".
func recreatedID(name string) string {
	if short, _, found := strings.Cut(name, "_"); found && shortID.MatchString(short) {
		return short
	}
	return ""
}

// nameRecreate returns the temporary name under which compose recreates a container, whose own name may be such a name.
func nameRecreate(container, name string) string {
	return ledger.Short(container) + "_" + strings.TrimPrefix(name, recreatedID(name)+"_")
}

// checkRecreate refuses a recreate by compose that could lose files. It returns the name of the old container's host if
// the new container inherits anonymous volumes there.
func (a *Containers) checkRecreate(c *fleet.Call, spec *request.Spec, name string) (host string, err error) {
	short := recreatedID(name)
	if short == "" || spec.Labels[wire.LabelProject] == "" {
		return "", nil
	}
	old, refusal := a.Resolve(c.Context(), short)
	if refusal != nil {
		if lost := a.FindRecord(short, ledger.Lost); lost.Is(ledger.Lost) && a.SeesOf(c, lost.Placement.Owner) {
			return "", a.refuseRecreate(http.StatusConflict, lost.Placement.Name, "it was lost with its files on host "+lost.Host,
				status.NameGiveUp(lost.Placement))
		}
		return "", nil
	}
	if !a.SeesOf(c, old.Owner()) {
		return "", nil
	}
	const repeat = "repeat the command"
	listed := a.listings.take(short)
	if old.Placement.IsFrozen() || !strings.HasPrefix(old.Container, short) { // a move gives its anonymous volumes new names
		return "", a.refuseRecreate(http.StatusConflict, old.Name, "it is moving, or has just moved", repeat+" in a moment")
	}
	if name := a.findMistakenVolume(c, spec, old.Placement); name != "" {
		return "", &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			"cannot recreate container %s: the name %s means another volume for you than for its owner %s: run compose as that user", old.Name, name, old.Owner())}
	}
	host = a.Hosts.Name(old.Node)
	var in struct{ Mounts []container.MountPoint }
	if err := a.ReadInspection(c.Context(), old.Node, old.Container, &in); err != nil {
		return "", a.refuseRecreate(http.StatusServiceUnavailable, old.Name, "its files are on host "+host+", which does not answer",
			repeat+` when "ddocker nodes" shows that the host is back`+a.AdviseGiveUp(old))
	}
	inherits, drops := false, false
	for _, m := range in.Mounts {
		if engine.AnonymousName.MatchString(m.Name) {
			kept := slices.Contains(spec.Volumes(), m.Name)
			inherits, drops = inherits || kept, drops || !kept
		}
	}
	// Newer versions of compose omit the label with --renew-anon-volumes.
	isDoubtful := listed.fromLedger && (!listed.fromEngine || drops && spec.Labels[LabelReplace] != "")
	if isDoubtful || drops && !listed.fromEngine {
		return "", &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			"cannot recreate container %s: compose may have listed it without its volumes on host %s: %s", old.Name, host, repeat)}
	}
	if !inherits {
		return "", nil
	}
	return host, nil
}

// findMistakenVolume returns the name by which the owner of a container, which may be nil, knows one of its volumes, if another
// user's recreate would put a different volume in its place.
func (a *Containers) findMistakenVolume(c *fleet.Call, spec *request.Spec, old *ledger.Placement) ledger.VolumeName {
	if old == nil || old.Owner == a.Who(c).Name {
		return ""
	}
	names := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) ledger.VolumeNames { return l.VolumeNames(old.Owner) })
	for _, volume := range old.Volumes {
		if !slices.Contains(spec.Volumes(), volume) && slices.Contains(spec.Volumes(), a.objects.VolumeToCreate(c.Context(), a.Who(c), names.Of(volume))) {
			return names.Of(volume)
		}
	}
	return ""
}

// refuseRecreate names a container's backup before any other advice.
func (a *Containers) refuseRecreate(status int, name, why, advice string) error {
	return &wire.StatusError{Status: status, Message: "cannot recreate container " + name + ": " + why + a.AdviseCopy(name) + "; " + advice}
}

// labelConfigHash is the label by which compose filters the lists on which it acts.
const labelConfigHash = "com.docker.compose.config-hash"

// hideEmptyLeftovers removes from a list for compose what a failed recreate has left without the old container's anonymous
// volumes. Compose would keep that container, which has never run, and remove the old one as a surplus replica.
func hideEmptyLeftovers(rows []containerRow, f wire.Filters) []containerRow {
	if !slices.Contains(f["label"], labelConfigHash) {
		return rows
	}
	byID := map[string]containerRow{}
	for _, r := range rows {
		byID[ledger.Short(r.id)] = r
	}
	return slices.DeleteFunc(rows, func(r containerRow) bool {
		var name string
		json.Unmarshal(wire.Field(r.Data, "Names/*"), &name) // it stays empty
		old, found := byID[recreatedID(strings.TrimPrefix(name, "/"))]
		if !found || !r.fromEngine {
			return found
		}
		has := anonymousVolumes(r.Data)
		switch {
		case len(has) == 0, r.state != container.StateCreated:
			return false
		case !old.fromEngine:
			return true
		}
		for at, volume := range anonymousVolumes(old.Data) {
			if has[at] != "" && has[at] != volume {
				return true
			}
		}
		return false
	})
}

// anonymousVolumes returns the names of those in a row, by the paths at which they are mounted.
func anonymousVolumes(row []byte) map[string]string {
	var mounts []container.MountPoint
	json.Unmarshal(wire.Field(row, "Mounts"), &mounts) // none, if it fails
	volumes := map[string]string{}
	for _, m := range mounts {
		if engine.AnonymousName.MatchString(m.Name) {
			volumes[m.Destination] = m.Name
		}
	}
	return volumes
}

// labelImage is compose's record of a container's image. Compose recreates the container if the image's inspection differs.
const labelImage = "com.docker.compose.image"

// showComposeImages puts the cluster's ID of each container's image into labelImage. Compose may have got the digest of a
// manifest instead: from a builder, from a plain engine, or from an older agent. Images without a name are skipped, because
// such an image may only hold the files of a container that was recreated with other GPUs.
func showComposeImages(l *ledger.Ledger, rows []containerRow) {
	for i, r := range rows {
		if !bytes.Contains(r.Data, []byte(labelImage)) {
			continue
		}
		rows[i].Data = wire.EditString(r.Data, "Labels/"+labelImage, func(recorded string) string {
			var id string
			if json.Unmarshal(wire.Field(r.Data, "ImageID"), &id) != nil || len(l.ImageNames(id)) == 0 {
				return recorded
			}
			return id
		})
	}
}
