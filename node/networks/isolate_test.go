package networks

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

func TestOnlyAContainerOfPlainDockerCountsAsUnowned(t *testing.T) {
	n, l := &Networks{Host: &host.Host{Cfg: host.Config{ID: "n1"}}}, ledger.New()
	if _, isCertain := n.findOwner(l, tenant{id: "c"}); isCertain {
		t.Error("a replica without this host knows that a container has no owner")
	}

	for i, c := range []ledger.Command{{Raise: &ledger.Raise{To: ledger.Version}}, {Register: &ledger.Register{Node: "n1", Name: "gpu1"}}} {
		data, err := ledger.Encode(c)
		if result := l.Apply(uint64(i+1), time.Now(), data); err != nil || result.Refusal != nil {
			t.Fatal(err, result.Refusal)
		}
	}
	for _, c := range []struct {
		name      string
		tenant    tenant
		isUnowned bool
	}{
		{"made with plain docker", tenant{id: "c"}, true},
		{"not identified yet", tenant{}, false},
		{"a build step", tenant{id: "c", Tenant: engine.Tenant{IsBuildStep: true}}, false},
		{"of a placement that the replica lacks", tenant{id: "c", Tenant: engine.Tenant{Placement: "p"}}, false},
	} {
		if owner, isCertain := n.findOwner(l, c.tenant); owner != "" || isCertain != c.isUnowned {
			t.Errorf("%s: owner %q, certain %t", c.name, owner, isCertain)
		}
	}
}
