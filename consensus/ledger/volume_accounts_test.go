package ledger

import (
	"encoding/json"
	"testing"
)

func TestAHomeHasItsAccountUntilItIsGivenAway(t *testing.T) {
	l := newBackedUpClusterAt(t, 35)
	use := func(account, volume string) {
		l.do(Command{Reserve: &Reserve{Placement: "p", Name: "p", Owner: "root", Account: account, Candidates: []string{"a"}, Volumes: []string{volume}}})
		l.do(Command{Confirm: &Confirm{Placement: "p", Container: "c"}})
		l.do(Command{Made: &Made{Kind: Volume, Name: volume, Node: "a", ID: volume}})
		l.do(Command{Release: &Release{Placement: "p", Node: "a"}})
	}
	want := func(accounts map[string]string) {
		t.Helper()
		for volume, account := range accounts {
			if got := l.Object(Volume, volume).Account; got != account {
				t.Errorf("volume %s has the account %q, want %q", volume, got, account)
			}
		}
	}

	l.create("kims", "{}")
	l.do(Command{Define: &Define{Kind: Volume, Name: "app_db", Owner: "root", Home: "a", Spec: json.RawMessage(`{"Labels":{"com.docker.compose.project":"app"}}`)}})
	use("", "app_db")
	use("ann", "home-ann")
	l.do(Command{Raise: &Raise{To: 36}})
	want(map[string]string{"home-ann": SomeAccount, "app_db": "", "kims": ""})

	use("ann", "home-ann")
	use("ben", "home-ben")
	use("ben", "kims")
	use("", "home-ben")
	use("", "roots")
	want(map[string]string{"home-ann": "ann", "home-ben": "ben", "kims": "", "roots": ""})

	l.do(Command{Chown: &Chown{To: "kim", From: "root"}})
	want(map[string]string{"home-ann": ""})
}
