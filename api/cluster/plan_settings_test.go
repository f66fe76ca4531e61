package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestAPlanOfSettingsNamesWhoLosesFilesOrPrivacy(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{`{"visibility":"own"}`, `{"limits":{"*":{"gpus":2}}}`, "weakened visibility"},
		{`{}`, `{"visibility":"own"}`, ""},
		{`{"visibility":"own"}`, `{"visibility":"own","notify":["https://chat.invalid/a"]}`, "weakened notify"},
		{`{}`, `{"notify":["https://chat.invalid/a"]}`, ""},
		{`{}`, `{"network_encryption":"off"}`, "weakened network_encryption"},
		{`{"relays":"off"}`, `{}`, "weakened relays"},
		{`{}`, `{"allow":["privileged","swap"],"bind_roots":["/home"]}`, "weakened allow, weakened bind_roots"},
		{`{}`, `{"additional_options":["-v /home:/h:ro"]}`, "weakened additional_options"},
		{`{"allow":["privileged"]}`, `{"allow":["privileged"],"bind_roots":["/home/{user}","/data"]}`, ""},
		{`{}`, `{"caches":["notes"]}`, "weakened notes"},
		{`{"volume_backup":"24h"}`, `{}`, "no-more-backups notes"},
		{`{"volume_backup":"24h"}`, `{"volume_backup":"48h"}`, ""},
		{`{"volume_backup":"24h","backup_keep":9}`, `{"volume_backup":"24h"}`, "fewer-points notes"},
		{`{"backup_keep":9}`, `{}`, ""},
	} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			h := w.Hosts[0]
			h.Want(http.StatusOK, "", wire.Post, protocol.PathSettings, c.before)
			w.RunAs("ann", "nb", `{"Image":"busybox","HostConfig":{"Binds":["notes:/notes"]}}`)
			w.As("root", ledger.Admin)

			var got []string
			answer := h.Want(http.StatusOK, "", wire.Post, protocol.PathTrial+"?"+protocol.QueryPlanOnly+"=1", c.after)
			for _, e := range apitest.Read[protocol.Trial](w, answer).Plan.Effects {
				got = append(got, string(e.Change)+" "+e.Name)
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("from %s to %s, the plan is %q, want %q", c.before, c.after, got, c.want)
			}
		})
	}
}

func TestOwnersAreToldWhenSettingsEndTheirBackups(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusOK, "", wire.Post, protocol.PathSettings, `{"volume_backup":"24h"}`)
		w.RunAs("ann", "nb", `{"Image":"busybox","HostConfig":{"Binds":["notes:/notes"]}}`)
		w.As("root", ledger.Admin)
		h.Want(http.StatusOK, "These get no more backups: 1 volume of ann", wire.Post, protocol.PathSettings, `{}`)

		w.Settle()
		w.As("ann", ledger.Member)
		h.Want(http.StatusOK, "root has ended the backups of your volume notes", wire.Get, protocol.PathNotices, "")
	})
}

func TestSettingsReplaceOnlyThoseThatWereSeen(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		pathOverPresent := func() string {
			shown := h.Want(http.StatusOK, "", wire.Get, protocol.PathSettings+"?format=file", "").Body
			return protocol.PathSettings + "?" + protocol.QueryReplaces + "=" + protocol.SettingsDigest([]byte(shown))
		}

		outdated := pathOverPresent()
		w.Hosts[1].Want(http.StatusOK, "", wire.Post, outdated, `{"visibility":"own","notify":["https://chat.invalid/a"]}`)
		h.Want(http.StatusConflict, "meanwhile", wire.Post, outdated, `{}`)
		h.Want(http.StatusOK, `"Visibility":"own"`, wire.Get, protocol.PathSettings, "")
		h.Want(http.StatusOK, "", wire.Post, pathOverPresent(), `{}`)
	})
}
