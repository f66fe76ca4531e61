package setup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ddocker/protocol"
)

// clientFiles is the kind of the clients that is no package.
const clientFiles = "clients"

// clientFacts describe the clients for laptops that a host has.
type clientFacts struct {
	version  string
	sum      string // SHA-256 of their SHA256SUMS
	packaged string // deb or rpm, if they belong to a package
}

// clientSet has the clients of the release's version that are at hand.
type clientSet struct {
	sum string // of those that are no package, as in clientFacts
	// archives return what the step "receive" reads, by kind: clientFiles, deb or rpm.
	archives map[string]func() ([]byte, error)
}

// findClients looks for packages, and for the result of "make clients" in the first of dirs that has this version.
func findClients(o Options, dirs ...string) clientSet {
	c := clientSet{archives: map[string]func() ([]byte, error){}}
	for _, format := range []string{"deb", "rpm"} {
		file := filepath.Join(o.Packages, "ddocker-clients_"+o.Version+"_all."+format)
		if _, err := os.Stat(file); err == nil && o.Packages != "" {
			c.archives[format] = archive(file, o.Packaging)
		}
	}
	for _, dir := range dirs {
		version, _ := os.ReadFile(filepath.Join(dir, "VERSION")) // without it, dir has no clients
		sums, err := os.ReadFile(filepath.Join(dir, "SHA256SUMS"))
		if err == nil && strings.TrimSpace(string(version)) == o.Version {
			c.sum, c.archives[clientFiles] = fmt.Sprintf("%x", sha256.Sum256(sums)), archive("", os.DirFS(dir))
			break
		}
	}
	return c
}

// clientsFor returns which kind of clients to copy to a host, or why it stays without those of this version. Both are
// empty if it has them.
func (r *release) clientsFor(f facts) (kind, obstacle string) {
	has, format := f.clients, cmp.Or(f.clients.packaged, f.packaged, f.format)
	switch {
	case has.version == r.version && (has.packaged != "" || r.clients.sum == "" || has.sum == r.clients.sum):
		return "", ""
	case r.clients.archives[format] != nil:
		return format, ""
	case has.packaged != "":
		return "", `the clients are installed as a package there: run "make packages", and add --packages bin/packages`
	case r.clients.archives[clientFiles] != nil:
		return clientFiles, ""
	}
	return "", `run "make clients install", and then setup again`
}

// planClients adds the clients to the plan of the members that have this release, or get it. It returns sentences
// about those that cannot get them.
func (r *run) planClients() (warnings []string) {
	var obstacles []string
	without := map[string][]*target{}
	for i, t := range r.all {
		member := t.action == found || t.action == join || t.action != refuse && t.cluster != "" && t.cluster == r.sponsor.cluster
		if !member || t.kind == "" && !r.release.isOn(t.facts) || first(r.all[:i], t.sameMachine) != nil {
			continue
		}
		var obstacle string
		if t.clientKind, obstacle = r.release.clientsFor(t.facts); t.clientKind != "" {
			t.will += ", and get the clients for laptops"
		} else if obstacle != "" {
			obstacles, without[obstacle] = append(obstacles, obstacle), append(without[obstacle], t)
		}
	}
	for _, obstacle := range slices.Compact(slices.Sorted(slices.Values(obstacles))) {
		warnings = append(warnings, fmt.Sprintf("No clients for laptops of version %s are available for %s. The hosts work without them, but a laptop needs the client of the cluster's release. To put them into %s: %s.",
			r.release.version, names(without[obstacle]), protocol.ClientsDir, obstacle))
	}
	return warnings
}

func getsClients(t *target) bool { return t.clientKind != "" }

// copyClients carries out planClients on the hosts on which all else has worked.
func (r *run) copyClients(ctx context.Context) {
	each(r.all, func(t *target) error {
		if !getsClients(t) || t.failed {
			return nil
		}
		before := strings.TrimPrefix(t.did+", ", ", ")
		err := r.deliver(ctx, t, "clients for laptops", t.clientKind, r.release.clients.archives[t.clientKind])
		if t.did, t.failed = before+"got the clients for laptops", err != nil; t.failed {
			t.did = before + "failed to get the clients for laptops: " + err.Error()
		}
		return err
	})
}
