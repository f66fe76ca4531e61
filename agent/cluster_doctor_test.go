package agent

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/agent/link"
	"ddocker/protocol"
)

// failing returns "HOST CHECK;" for each complaint.
func failing(c protocol.Checks) (list string) {
	for _, x := range c.Complaints {
		list += x.Host + " " + x.Check + ";"
	}
	return list
}

func (h *member) checks(query string) (c protocol.Checks) {
	h.of.t.Helper()
	if err := h.ask(http.MethodGet, protocol.PathChecks+query, &c); err != nil {
		h.of.t.Fatal(err)
	}
	return c
}

func TestDoctorLooksByItselfAndWhenAsked(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		one, two := w.hosts[0], w.hosts[1]
		time.Sleep(2 * time.Minute)
		if c := one.checks(""); c.Hosts != 3 || failing(c) != "" {
			t.Fatalf("a healthy cluster: %+v", c)
		}
		two.machine.gpus.Lose("nvmlInit hangs")
		if got := failing(one.checks("")); got != "" {
			t.Errorf("hosts have looked without being asked to: %s", got)
		}
		time.Sleep(10 * time.Minute)
		if got, own := failing(one.checks("")), failing(two.inside().checkup.Own()); got != "n2 driver;" || own != got {
			t.Errorf("after ten minutes the cluster has %q, the host %q", got, own)
		}
		two.plug("GPU-n2")
		if got := failing(one.checks("?now=1")); got != "" {
			t.Errorf("after the repair: %s", got)
		}
		if err := one.ask(http.MethodGet, protocol.PathChecks+"?now=soon", nil); err == nil {
			t.Error("a bad query is accepted")
		}

		w.split(one)
		began := time.Now()
		if got := failing(one.checks("?now=1")); got != "n1 leader;n2 agent;n3 agent;" || time.Since(began) > 9*time.Second {
			t.Errorf("cut off, after %v: %s", time.Since(began), got)
		}
		w.net.Heal()
		w.whole()
	})
}

func TestDoctorSeesACertificateThatIsNotRenewed(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		short := func(c *link.Config) { c.CertificateLife = 3 * time.Minute }
		w.hosts[0].start(short)
		token := w.hosts[0].token()
		for _, h := range w.hosts[1:] {
			h.start(short, joining(w.hosts[0], token))
		}
		w.whole()
		var keyless *member
		for range 20 { // through a renewal
			time.Sleep(10 * time.Second)
			if c := w.hosts[0].checks("?now=1"); failing(c) != "" {
				t.Fatalf("a healthy cluster: %+v", c)
			}
		}
		for _, h := range w.hosts {
			if h.inside().members.CA() == nil {
				keyless = h
			}
		}
		w.split(keyless)
		time.Sleep(time.Until(keyless.inside().ID.NotAfter()) - 25*time.Second)
		if got := failing(keyless.checks("?now=1")); !strings.Contains(got, keyless.name+" certificate;") {
			t.Errorf("got %s", got)
		}
		w.net.Heal()
		w.whole()
		w.eventually("doctor is silent", func() bool { return failing(keyless.checks("?now=1")) == "" })
	})
}
