package agent

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"ddocker/api/wire"
	"ddocker/protocol"
)

// The judge of copies knows only what owners were told, and what is on the disks. It repeats the manual's rule of retention on
// purpose.

// pointPeriod is the period of all backups, and the shortest that is allowed.
const pointPeriod = 10 * time.Minute

// pointHistory is what an owner knows of the backups of all volumes, or all containers, that have had one name.
type pointHistory struct {
	owner    *mover
	name     string
	isVolume bool
	keep     int

	editions  []fileSet        // all states that the program has written
	points    []*promisedPoint // oldest first
	deletions []*span          // requests that delete the backup, without those that were refused
	removals  []time.Time      // of the volume
}

// promisedPoint is a restore point that an answer has listed.
type promisedPoint struct {
	protocol.Copy
	files       fileSet // nil until they are known
	isDestroyed bool    // with its disk
}

// route returns the path of the backup with a name or ID.
func (h *pointHistory) route(ref string) string {
	if h.isVolume {
		return protocol.FillPath(protocol.PathVolumeBackup, ref)
	}
	return protocol.FillPath(protocol.PathBackup, ref)
}

func (h *pointHistory) findPoint(number uint64) *promisedPoint {
	if at := slices.IndexFunc(h.points, func(p *promisedPoint) bool { return p.Point == number }); at >= 0 {
		return h.points[at]
	}
	return nil
}

// notePoints takes the points in an answer as promised.
func (h *pointHistory) notePoints(listed []protocol.Copy) {
	for _, c := range listed {
		switch p := h.findPoint(c.Point); {
		case p == nil:
			h.owner.note(-3, "%s has point %d (%s) on %s", h.name, c.Point, c.Cause, c.Host)
			h.points = append(h.points, &promisedPoint{Copy: c})
		case p.Host != c.Host:
			h.owner.count("points that moved to another host")
			p.Host = c.Host
		}
	}
	slices.SortFunc(h.points, func(a, b *promisedPoint) int { return cmp.Compare(a.Point, b.Point) })
}

// isOwed reports whether the cluster must still have a point.
func (h *pointHistory) isOwed(p *promisedPoint) bool {
	made := p.At.Sub(h.owner.history.began)
	mayBeDeleted := slices.ContainsFunc(h.deletions, func(request *span) bool { return made <= request.to })
	return !p.isDestroyed && !mayBeDeleted && !h.hasExpired(p)
}

// hasExpired reports whether a backup has as many newer points of the same cause as it keeps. No schedule lasts long enough for a
// point to expire by its age.
func (h *pointHistory) hasExpired(p *promisedPoint) bool {
	if h.hasLastFiles(p) {
		return false
	}

	// The points of a later volume do not push out those of a removed one.
	removal := slices.IndexFunc(h.removals, p.At.Before)
	newer := 0
	for _, other := range h.points {
		isOfSameVolume := removal < 0 || other.At.Before(h.removals[removal])
		if other.Point > p.Point && other.Cause == p.Cause && isOfSameVolume {
			newer++
		}
	}
	return newer >= h.keep
}

// hasLastFiles reports whether a volume has files in a point, and none in the next.
func (h *pointHistory) hasLastFiles(p *promisedPoint) bool {
	next := slices.Index(h.points, p) + 1
	if !h.isVolume || len(p.files) == 0 || next == len(h.points) {
		return false
	}
	return h.points[next].files != nil && len(h.points[next].files) == 0
}

// survey asks for the owner's backups, notes their points, and returns the name or ID under which each point is listed.
func (h *pointHistory) survey() map[uint64]string {
	list := protocol.PathBackups
	if h.isVolume {
		list = protocol.PathVolumeBackups
	}
	var rows []protocol.ListedBackup
	h.owner.request(http.MethodGet, list, nil, &rows)

	refs := map[uint64]string{}
	for _, row := range rows {
		if !strings.HasPrefix(row.Name, h.name) { // a restore appends the host to the name of what it replaces
			continue
		}

		// A reinstalled host may keep a stopped duplicate of a container, which makes the name ambiguous.
		ref := row.Name
		if !h.isVolume || row.State != protocol.BackupPresent {
			ref = cmp.Or(row.ID, ref)
		}
		var backup protocol.Backup
		h.owner.request(http.MethodGet, h.route(ref), nil, &backup)

		h.notePoints(backup.Points)
		for _, c := range backup.Points {
			refs[c.Point] = ref
		}
	}
	return refs
}

// readPoint is "cp --from-backup --at". Of a container, it returns only the files that are not in the volume.
func (h *pointHistory) readPoint(ref string, number uint64) (fileSet, error) {
	u := h.owner
	by := oneOf(u.rng, u.machines...)
	url := fmt.Sprintf("http://%s%s-archive?path=/&at=%d", net.JoinHostPort(by.ip, socketPort), h.route(ref), number)
	resp, err := by.dockerOf(u.name).HTTPClient().Transport.RoundTrip(must(http.NewRequestWithContext(u.soon(), http.MethodGet, url, nil)))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, wire.ReadError(resp)
	}

	files, archive := fileSet{}, tar.NewReader(resp.Body)
	for {
		entry, err := archive.Next()
		if err == io.EOF {
			return files, nil
		} else if err != nil {
			return nil, err
		}

		content, err := io.ReadAll(archive)
		if err != nil {
			return nil, err
		}
		isOwn := h.isVolume || path.Dir(path.Join("/", entry.Name)) == inLayer
		if isOwn && entry.Typeflag == tar.TypeReg {
			files[path.Base(entry.Name)] = string(content)
		}
	}
}

// judgeContent reports a point with wrong files at once. It returns an error if the point cannot be read.
func (h *pointHistory) judgeContent(ref string, p *promisedPoint) error {
	files, err := h.readPoint(ref, p.Point)
	if err != nil {
		return err
	}

	wasWritten := len(files) == 0 || slices.ContainsFunc(h.editions, func(edition fileSet) bool { return maps.Equal(edition, files) })
	switch {
	case p.files != nil && !maps.Equal(files, p.files):
		h.owner.wrong("point %d of %s has the files %.11q, not %.11q", p.Point, h.name, files, p.files)
	case p.Consistency == protocol.Consistent && !wasWritten:
		h.owner.wrong("point %d of %s has the files %.11q, which never existed together", p.Point, h.name, files)
	}
	p.files = files
	return nil
}

// checkPoint returns an error unless a point is listed, can be read, and is on the disk of the host that the list names.
func (h *pointHistory) checkPoint(ref string, p *promisedPoint, staged map[string]contents) error {
	if ref == "" {
		return errors.New("no backup lists it")
	}
	if err := h.judgeContent(ref, p); err != nil {
		return err
	}
	if !staged[p.Host].hasAll(p.files) {
		return errors.New("that host's disk lacks its files")
	}

	h.owner.count("points read")
	if slices.ContainsFunc(h.removals, p.At.Before) {
		h.owner.count("points read after their volume's removal")
	}
	if h.hasLastFiles(p) {
		h.owner.count("points read with the last files of an emptied volume")
	}
	if h.owner.reborn[p.Host] {
		h.owner.count("points read on a reinstalled host")
	}
	return nil
}

// listUnreadable returns the points that a whole cluster owes, and does not hand out (I46).
func (s *storage) listUnreadable() (wrong []string) {
	staged := s.readDisks("ddocker-stages")
	for _, h := range s.listHistories() {
		refs := h.survey()
		for _, p := range h.points {
			if !h.isOwed(p) {
				continue
			}
			if err := h.checkPoint(refs[p.Point], p, staged); err != nil {
				wrong = append(wrong, fmt.Sprintf("point %d (%s) of %s on %s has not expired, and cannot be read: %v", p.Point, p.Cause, h.name, p.Host, err))
			}
		}
	}
	return wrong
}

func (s *storage) listHistories() (all []*pointHistory) {
	for _, owner := range s.owners {
		all = append(all, owner.histories()...)
	}
	return all
}

// judgeLastCopies reports the datasets and images that no host has any more (I47).
func (s *storage) judgeLastCopies() {
	stored := s.readDisks("ddocker-datasets")
	for _, v := range s.datasets {
		if !slices.ContainsFunc(s.machines, func(m *simHost) bool { return stored[m.name].hasAll(v.files) }) {
			s.wrong("no disk has dataset %s", v.name)
		}
	}

	for _, name := range s.layered {
		if !slices.ContainsFunc(s.machines, func(m *simHost) bool { return m.imageID(name) != "" }) {
			s.wrong("no engine has image %s", name)
		}
	}
}

// excuseDisk gives up what is on a disk that is about to be destroyed. Short disks may have prevented second copies.
func (s *storage) excuseDisk(m *simHost) {
	for _, h := range s.listHistories() {
		for _, p := range h.points {
			p.isDestroyed = p.Host == m.name
		}
	}

	stored := s.readDisks("ddocker-datasets")[m.name]
	s.datasets = slices.DeleteFunc(s.datasets, func(v *dataVersion) bool { return stored.hasAll(v.files) })
	s.layered = slices.DeleteFunc(s.layered, func(name string) bool { return m.imageID(name) != "" })
}

// contents is a set of the contents of files. No two writes of a schedule have the same.
type contents map[string]bool

func (c contents) hasAll(files fileSet) bool {
	for _, content := range files {
		if !c[content] {
			return false
		}
	}
	return true
}

// readDisks returns what each host has below directories of this name.
func (s *storage) readDisks(dir string) map[string]contents {
	disks := map[string]contents{}
	for _, m := range s.machines {
		disks[m.name] = contents{}
		for name, content := range readFileSet(m.dockerDir()) {
			if strings.Contains(name, dir+"/") {
				disks[m.name][content] = true
			}
		}
	}
	return disks
}

func (m *simHost) dockerDir() string { return must(m.disks.Storage(m.of.on)).Data }
