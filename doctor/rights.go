package doctor

import (
	"fmt"
	"path"

	"ddocker/api/request"
)

// Settings that make users root on the hosts, or give them all homes, are complaints. A directory that users share may be
// just what the lab wants, so that is a note.

// riskySettings names each setting that gives users root on the hosts, or the files of other users.
func riskySettings(c *Cluster) (found []complaint) {
	for _, r := range request.ListRisks(c.Settings) {
		cause := ""
		if where := findDataDir(c, r.Entry); r.IsPath && where != "" && r.Exposure != request.ExposesRoot {
			r.Exposure, cause = request.ExposesRoot, ": "+where
		}

		x := complaint{
			Problem: fmt.Sprintf("%q in the setting %s %s%s", r.Entry, r.Field, r.Consequence(), cause),
			Advice:  fmt.Sprintf(`remove it from %q with "ddocker config edit"; existing containers keep it`, r.Field),
		}
		switch r.Exposure {
		case request.ExposesNothing:
			continue
		case request.ExposesHomes:
			x.Advice += `. With "bind_roots": ["/home/{user}"], users can mount only their own home directory`
		case request.ExposesShared:
			x.Note, x.Advice = true, "unless that is wanted, "+x.Advice
		}
		found = append(found, x)
	}
	return found
}

// findDataDir names a directory of an engine or an agent that a path overlaps. It returns "" if no host reports one.
func findDataDir(c *Cluster, name string) string {
	name = path.Clean(name)
	for _, h := range c.reporting() {
		for _, dir := range h.DataDirs {
			if dir = path.Clean(dir); request.IsWithin(name, dir) || request.IsWithin(dir, name) {
				return fmt.Sprintf("host %s keeps the data of Docker or ddocker in %s", h.Name, dir)
			}
		}
	}
	return ""
}
