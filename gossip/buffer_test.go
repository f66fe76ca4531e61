package gossip

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestSystemHoldsAPacketOfEachOfAThousandMembers(t *testing.T) {
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if capacity := enlarge(c); capacity < 50 || capacity < 1000 && os.Geteuid() == 0 {
		t.Errorf("the receive buffer has space for %d packets", capacity)
	}
}

func TestTooFewPacketsForTheMembersAreToldOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		g := &Gossip{roster: newRoster(Member{ID: "n0", Addr: "10.0.0.0:1", Alive: true}), log: slog.New(slog.NewTextHandler(&log, nil))}
		go g.report(t.Context(), 3)
		for i := range 6 {
			g.roster.put(Member{ID: fmt.Sprint("m", i), Addr: fmt.Sprintf("10.0.1.%d:1", i), Alive: true})
			time.Sleep(time.Second)
		}
		synctest.Wait()
		if n := bytes.Count(log.Bytes(), []byte("packets=3 hosts=4")); n != 1 || bytes.Count(log.Bytes(), []byte("level=WARN")) != 1 {
			t.Errorf("warned %d times, want once:\n%s", n, &log)
		}
	})
}
