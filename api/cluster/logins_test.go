package cluster_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestAccountsLogInAndLookAfterTheirOwnKeys(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		as := func(name string, role ledger.Role, proof fleet.Proof) {
			w.Mu.Lock()
			defer w.Mu.Unlock()
			w.Caller = &fleet.Caller{Name: name, Role: role, Proof: proof}
		}
		login := func(digit string) string { return protocol.PathLogin + "?hash=" + strings.Repeat(digit, 64) }
		lists := func(query string, want ...string) {
			t.Helper()
			var got []string
			for _, k := range apitest.Read[[]protocol.UserKey](w, h.Want(http.StatusOK, "", wire.Get, protocol.PathUserKeys+query, "")) {
				got = append(got, k.ID[:1]+":"+k.User+":"+k.Machine+":"+k.Host)
			}
			apitest.WantList(t, "keys", got, want...)
		}
		for _, role := range []ledger.Role{ledger.Admin, ledger.Member} {
			as("alice", role, fleet.ByCertificate)
			h.Want(http.StatusForbidden, "cannot request a new key while logged in with a key", wire.Post, login("a"), "")
		}
		as("root", ledger.Admin, fleet.ByAccount)
		h.Want(http.StatusForbidden, "root cannot log in", wire.Post, login("a"), "")
		as("bob", ledger.Member, fleet.ByNumber)
		h.Want(http.StatusForbidden, "cannot confirm the account bob", wire.Post, login("b"), "")
		as("bob", ledger.Member, fleet.ByAccount)
		h.Want(http.StatusBadRequest, "SHA-256", wire.Post, login("x"), "")
		h.Want(http.StatusBadRequest, "name of a machine", wire.Post, login("b")+"&name=%1b[2J", "")
		got := apitest.Read[protocol.Login](w, h.Want(http.StatusCreated, "", wire.Post, login("b")+"&name=mac&user=alice&role=admin&life=9000h", ""))
		if got.User != "bob" || got.CA == "" || len(got.Addresses) != 2 || time.Until(got.Expires).Round(time.Hour) != 30*24*time.Hour {
			t.Errorf("the login is %+v", got)
		}
		h.Want(http.StatusOK, `"Name":"bob","Role":"user","By":"bob","Keys":1`, wire.Get, "/ddocker/users", "")

		as("carol", ledger.Member, fleet.ByAccount)
		h.Want(http.StatusCreated, "", wire.Post, login("c"), "")
		as("carol", ledger.Member, fleet.ByCertificate)
		lists("", "c:carol::n1")
		h.Want(http.StatusForbidden, "only admins", wire.Get, protocol.PathUserKeys+"?user=bob", "")
		h.Want(http.StatusNotFound, "No such key", wire.Del, protocol.PathUserKeys+"/"+got.ID, "")
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Del, protocol.PathUserKeys+"/cccccccccccc", "")

		as("alice", ledger.Admin, fleet.ByCertificate)
		h.Want(http.StatusCreated, "", wire.Post, "/ddocker/users/carol/keys?life=1h&hash="+strings.Repeat("f", 64), "")
		lists("", "b:bob:mac:n1", "f:carol::")
		lists("?user=bob", "b:bob:mac:n1")
		h.Want(http.StatusNoContent, "", wire.Del, protocol.PathUserKeys+"/"+got.ID, "")
		lists("", "f:carol::")

		var told []string
		for _, e := range h.AuditEntries("") {
			if e.Status < http.StatusBadRequest && strings.Contains(e.Made+e.Object, got.ID) {
				told = append(told, e.User+" "+e.Route+" "+e.Object)
			}
		}
		apitest.WantList(t, "the audit log", slices.Sorted(slices.Values(told)), "alice /ddocker/keys/{} "+got.ID+" of bob", "bob /ddocker/login mac")
	})
}

func TestAnAccountNamesItsOwnExpiringLogins(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Propose(ledger.Command{ID: "add", AddUser: &ledger.AddUser{Name: "carol", Role: ledger.Member}})
		h.Want(http.StatusCreated, "", wire.Post, "/ddocker/users/carol/keys?life=100h&hash="+strings.Repeat("f", 64), "")
		h.Want(http.StatusOK, "ddocker user add carol", wire.Get, protocol.PathNotices, "")
		if own := h.Want(http.StatusOK, "", wire.Get, protocol.PathAccount, "").Body; strings.Contains(own, "carol") {
			t.Errorf("an administrator's account is %s", own)
		}

		w.As("carol", ledger.Member)
		h.Want(http.StatusOK, "expires in 4 days", wire.Get, protocol.PathAccount, "")
	})
}
