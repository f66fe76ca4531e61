package agent

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestAVoterHurriesUntilItHasHadALeaderForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		began, got := time.Now(), ""
		hurryElections(ctx,
			func() bool { s := time.Since(began) / time.Second; return s == 10 || s == 20 || s == 100 },
			func(urgent bool) { got += fmt.Sprint(time.Since(began), " ", urgent, ";") })
		if want := "10s true;50s false;1m40s true;2m10s false;"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestOnlyVotersAwaitAnElection(t *testing.T) {
	inCluster(t, 4, func(t *testing.T, w *world) {
		waiting := func() (n int) {
			for _, h := range w.hosts {
				if h.inside().Log.AwaitsElection() {
					n++
				}
			}
			return n
		}
		if n := waiting(); n != 0 {
			t.Errorf("%d await an election beside a leader", n)
		}
		for _, h := range w.hosts {
			w.split(h)
		}
		time.Sleep(10 * time.Second)
		if n := waiting(); n != 3 {
			t.Errorf("%d await an election, want the three voters", n)
		}
		w.net.Heal()
		w.whole()
	})
}

func TestEveryThreadGetsThePriority(t *testing.T) {
	nice := func(thread int) (int, error) {
		priority, err := unix.Getpriority(unix.PRIO_PROCESS, thread)
		return 20 - priority, err
	}
	usual, _ := nice(0)
	defer setNice(usual) // needs root; without, the other tests go on with a little less
	if err := setNice(usual + 1); err != nil {
		t.Fatal(err)
	}
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil || len(threads) < 2 {
		t.Fatal(threads, err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if got, err := nice(id); got != min(usual+1, 19) && err != unix.ESRCH { // it may have ended
			t.Errorf("thread %d has %d, %v", id, got, err)
		}
	}
}
