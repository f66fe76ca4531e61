package apitest

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/accounts"
	"ddocker/protocol"
)

// As makes the next requests come from another user.
func (w *World) As(name string, role ledger.Role) {
	w.Mu.Lock()
	defer w.Mu.Unlock()
	w.Caller = &fleet.Caller{Name: name, Role: role}
}

// directory returns this machine's directory with the world's Accounts.
func (w *World) directory() *accounts.Directory {
	d := accounts.System()
	d.ByName = func(name string) (*user.User, error) {
		w.Mu.Lock()
		defer w.Mu.Unlock()
		if at := slices.IndexFunc(w.Accounts, func(a string) bool { return strings.EqualFold(a, name) }); at >= 0 {
			return &user.User{Username: w.Accounts[at], Uid: strconv.Itoa(70000 + at), Gid: strconv.Itoa(70000 + at)}, nil
		}
		return user.Lookup(name)
	}
	return d
}

// CreateSecrets gives carol one of everything, all named "diary" and in use or running. It returns the
// ID of an exec session, and the words by which an answer gives any of it away.
func (w *World) CreateSecrets() (session string, words []string) {
	w.Helper()
	w.As("carol", ledger.Member)
	do := func(path, body string) (made struct{ ID string }) {
		got := w.Hosts[0].Ask(wire.Post, path, body)
		if got.Status/100 != 2 {
			w.Fatalf("%s: %d %s", path, got.Status, got.Body)
		}
		json.Unmarshal([]byte(got.Body), &made) // some answers have no body
		return made
	}
	network := do("/networks/create", `{"Name":"diary"}`).ID
	do("/volumes/create", `{"Name":"diary"}`)
	do("/images/busybox/tag?repo=diary", "")
	box := do("/containers/create?name=diary", `{"Image":"busybox","HostConfig":{"NetworkMode":"diary","Binds":["diary:/d"]}}`).ID
	do("/containers/diary/start", "")
	session = do("/containers/diary/exec", `{"Cmd":["true"]}`).ID
	w.Settle()
	return session, []string{"diary", box, network, session}
}

// CreateBelongings gives a user a stopped container, a network, a volume and an image, all with the
// user's name. The container is on the given host.
func (w *World) CreateBelongings(who, host string) {
	w.Helper()
	w.As(who, ledger.Member)
	h := w.Hosts[0]
	h.Create(who, `{"Image":"busybox","Labels":{"of":"`+who+`","ddocker.node":"`+host+`"}}`)
	h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"`+who+`","Labels":{"of":"`+who+`"}}`)
	h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"`+who+`","Labels":{"of":"`+who+`"}}`)
	h.Want(http.StatusCreated, "", wire.Post, "/commit?container="+who+"&repo="+who, "")
	w.Settle()
}

// PruneNamedVolumes is the path and query of "volume prune --all".
const PruneNamedVolumes = "/volumes/prune?filters=%7B%22all%22%3A%5B%22true%22%5D%7D"

// OfAllUsers returns the path and query of an administrator's prune that reaches everybody's things. Further filters are KEY=VALUE.
func OfAllUsers(path string, filters ...string) string {
	f := wire.Filters{"label": {protocol.LabelAllUsers}}
	for _, filter := range filters {
		key, value, _ := strings.Cut(filter, "=")
		f[key] = append(f[key], value)
	}
	return path + "?filters=" + url.QueryEscape(f.String())
}

// Remaining returns which of these users' belongings are left: the containers on the engines, and all
// others in the lists of the cluster.
func (w *World) Remaining(names ...string) (left []string) {
	w.Helper()
	w.Settle()
	w.As("alice", ledger.Admin)
	h := w.Hosts[1]
	there := func(what string, list []string) {
		for _, name := range list {
			if slices.Contains(names, strings.TrimSuffix(name, ":latest")) {
				left = append(left, what+" "+strings.TrimSuffix(name, ":latest"))
			}
		}
	}
	boxes := append(w.Hosts[0].ContainerNames(), w.Hosts[1].ContainerNames()...)
	slices.Sort(boxes)
	there("container", boxes)
	there("network", h.Networks())
	there("volume", h.Volumes())
	var images []string
	for _, i := range h.Images("") {
		images = append(images, i.RepoTags...)
	}
	slices.Sort(images)
	there("image", images)
	return left
}

// AuditEntries returns the audit log as the host shows it.
func (h *Host) AuditEntries(query string) (list []protocol.AuditEntry) {
	h.w.Helper()
	got := h.Want(http.StatusOK, "", wire.Get, "/ddocker/audit?"+query, "")
	for line := range strings.Lines(got.Body) {
		list = append(list, Read[protocol.AuditEntry](h.w, Answer{Body: line}))
	}
	return list
}
