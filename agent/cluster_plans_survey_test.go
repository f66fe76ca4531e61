package agent

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
)

// accessSurvey is what the users have managed to do at one moment.
type accessSurvey struct {
	reads map[markerRead]bool
	// starts has the result of a start for each container that exists.
	starts map[*markedThing]error
	// volumes are by a user and a name under which that user has read the volume.
	volumes map[[2]string]*markedThing
}

// markerRead says that a user has read a marker, by whatever route.
type markerRead struct {
	user string
	marker
	isFromBackup bool
}

var markerPattern = regexp.MustCompile(`marker-\d+-\d+\.`)

// takeSurvey lets every user try every route, also those that the user's own lists do not show.
func (c *colleagues) takeSurvey() accessSurvey {
	// The starts come first, because a removed user who mounts a volume is back in the cluster.
	s := accessSurvey{starts: c.tryStarts(), reads: map[markerRead]bool{}, volumes: map[[2]string]*markedThing{}}
	c.findVersions()
	for _, user := range allColleagues() {
		c.findPoints(user)
	}

	for _, route := range slices.Sorted(maps.Keys(c.routes)) {
		// To save time, a route that leads nowhere for all users is dropped until a list shows it again.
		delete(c.routes, route)
		for _, user := range allColleagues() {
			for _, m := range c.download(user, route) {
				s.reads[markerRead{user, m, strings.Contains(route, "/backup-archive")}] = true
				c.routes[route] = true
				c.judgeVersion(route, m)
			}
		}
	}

	for _, t := range c.things {
		t.refs = map[string]string{}
	}
	var names []string // the administrator's come first
	for _, user := range allColleagues() {
		names = slices.Compact(slices.Sorted(slices.Values(append(names, c.listVolumeNames(user)...))))
		c.mountAndRead(s, user, names)
	}
	return s
}

func (c *colleagues) open(user, method, route string) *http.Response {
	request := must(http.NewRequestWithContext(c.soon(), method, "http://"+net.JoinHostPort(c.entry.ip, socketPort)+route, nil))
	answer, err := c.entry.dockerOf(user).HTTPClient().Transport.RoundTrip(request)
	c.must(err)
	return answer
}

// download returns the markers in an archive, or none after a refusal.
func (c *colleagues) download(user, route string) (found []marker) {
	answer := c.open(user, http.MethodGet, route)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode >= http.StatusInternalServerError {
		c.t.Fatalf("%s gets neither files nor a refusal from %s: %v, %.300s", user, route, err, body)
	}

	for _, text := range markerPattern.FindAll(body, -1) {
		var m marker
		must(fmt.Sscanf(string(text), markerFormat, &m.thing, &m.draft))
		found = append(found, m)
	}
	return found
}

// tryStarts also adds the routes of the containers.
func (c *colleagues) tryStarts() map[*markedThing]error {
	starts := map[*markedThing]error{}
	for _, t := range c.things {
		route := "/containers/" + t.id
		if t.kind != protocol.ItemContainer || c.request(administrator, http.MethodGet, route+"/json", nil) != nil {
			continue
		}
		c.routes[route+"/export"], c.routes[route+"/archive?path=/data"] = true, true

		starts[t] = c.request(administrator, http.MethodPost, route+"/start", nil)
		if starts[t] == nil {
			c.must(c.request(administrator, http.MethodPost, route+"/stop?t=0", nil))
		}
	}
	return starts
}

// findVersions adds the routes of datasets, in each form of a reference.
func (c *colleagues) findVersions() {
	var listed []protocol.Dataset
	c.must(c.request(administrator, http.MethodGet, protocol.PathDatasets, &listed))
	for _, d := range listed {
		t := c.things[slices.IndexFunc(c.things, func(t *markedThing) bool { return t.id == d.ID })]
		t.version = protocol.DatasetRef{Owner: d.Owner, Name: d.Name, Version: d.Version}
		for _, ref := range []string{d.Name, d.Owner + "/" + d.Name, fmt.Sprint(d.Name, "@", d.Version), t.version.String()} {
			c.routes[protocol.FillPath(protocol.PathDatasetArchive, ref)] = true
		}
	}
}

// findPoints adds the routes of the restore points that a user lists. A container's also lead into its volume.
func (c *colleagues) findPoints(user string) {
	for _, kind := range []struct {
		list, backup, archive string
		paths                 []string
	}{
		{protocol.PathBackups, protocol.PathBackup, protocol.PathBackupArchive, []string{"/own", "/data"}},
		{protocol.PathVolumeBackups, protocol.PathVolumeBackup, protocol.PathVolumeBackupArchive, []string{"/"}},
	} {
		var listed []protocol.ListedBackup
		c.must(c.request(user, http.MethodGet, kind.list, &listed))
		for _, row := range listed {
			if row.ID == "" { // it has no point yet
				continue
			}
			// The ID of a volume's backup changes with each new point, which may come at any time while the volume exists.
			ref, isRemoved := row.Name, row.State == protocol.BackupRemoved
			if isRemoved {
				ref = row.ID
			}
			var backup protocol.Backup
			c.must(c.request(user, http.MethodGet, protocol.FillPath(kind.backup, ref), &backup))

			archive := protocol.FillPath(kind.archive, ref) + "?path="
			for _, point := range backup.Points {
				for _, dir := range kind.paths {
					c.routes[fmt.Sprintf("%s%s&%s=%d", archive, dir, protocol.QueryAt, point.Point)] = true
				}
			}

			if isRemoved && user == administrator {
				c.routes[protocol.FillPath(kind.archive, row.Name)+"?path="+kind.paths[0]] = true
				for _, m := range c.download(user, archive+kind.paths[0]) {
					c.things[m.thing].backupID = row.ID
				}
			}
		}
	}
}

func (c *colleagues) listVolumeNames(user string) (names []string) {
	var answer struct{ Volumes []listedVolume }
	c.must(c.request(user, http.MethodGet, "/volumes", &answer))
	for _, v := range answer.Volumes {
		names = append(names, v.Name)
	}
	return names
}

// mountAndRead reads volumes through one new container, or through one for each name if that is refused.
func (c *colleagues) mountAndRead(s accessSurvey, user string, names []string) {
	var host container.HostConfig
	for _, name := range names {
		host.Binds = append(host.Binds, name+":/"+name)
	}
	id, err := c.createOnFar(user, "", container.Config{}, host)
	if err != nil && len(names) > 1 {
		for _, name := range names {
			c.mountAndRead(s, user, []string{name})
		}
	}
	if err != nil {
		return
	}

	var empty []string
	for _, name := range slices.Backward(names) { // so that data wins over data--kim
		found := c.download(user, "/containers/"+id+"/archive?path=/"+name)
		if len(found) == 0 {
			empty = append(empty, name)
		}
		for _, m := range found {
			s.reads[markerRead{user: user, marker: m}] = true
			c.things[m.thing].refs[user] = name
			s.volumes[[2]string{user, name}] = c.things[m.thing]
		}
	}

	// The name of another user's volume has made an empty volume.
	c.remove(user, id)
	for _, name := range empty {
		c.must(c.request(user, http.MethodDelete, "/volumes/"+name, nil))
	}
}

// listReadable returns the things that were there at the last survey, or those that had restore points.
func (c *colleagues) listReadable(isFromBackup bool) []*markedThing {
	return slices.DeleteFunc(slices.Clone(c.things), func(t *markedThing) bool {
		return !c.last.reads[markerRead{administrator, marker{thing: t.number}, isFromBackup}]
	})
}
