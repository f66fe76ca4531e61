package notice_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"ddocker/api/notices/notice"
	"ddocker/protocol"
)

// findNews plays some minutes, and returns those in which there is news.
func findNews(minutes int, note func(troubles *notice.Troubles, minute int, now time.Time)) (news []int) {
	troubles, marks := &notice.Troubles{}, notice.Marks{}
	for minute := range minutes {
		now := time.Unix(1e9, 0).Add(time.Duration(minute) * time.Minute)
		note(troubles, minute, now)
		for _, n := range troubles.List(now) {
			if !marks.Has(&n) {
				marks.Add(&n, now)
				news = append(news, minute)
			}
		}
	}
	return news
}

func TestARecoveryIsSaved(t *testing.T) {
	var troubles, restarted notice.Troubles
	now, down := time.Unix(1e9, 0), map[string]bool{"h2": true}
	for i, silent := range []map[string]bool{down, down, down, nil, nil} {
		if now = now.Add(time.Hour); troubles.NoteHosts(silent, now) != (i == 1 || i == 3) {
			t.Errorf("step %d", i)
		} else if i == 3 {
			text, _ := json.Marshal(troubles)
			json.Unmarshal(text, &restarted)
		}
	}
	restarted.NoteHosts(down, now)
	now = now.Add(2 * time.Minute)
	restarted.NoteHosts(down, now)
	if list := restarted.List(now); len(list) != 1 || !list[0].At.Equal(now) || list[0].ForClient().Host != "h2" {
		t.Errorf("the next failure after a restart: %v", list)
	}
}

func TestAHostThatIsDownIsNewsOnce(t *testing.T) {
	for name, c := range map[string]struct {
		isDown func(minute int) bool
		want   []int
	}{
		"short breaks":            {func(m int) bool { return m%3 > 0 }, nil},
		"for good":                {func(m int) bool { return m >= 10 }, []int{12}},
		"flapping":                {func(m int) bool { return m%20 < 10 }, []int{2}},
		"a relapse that lasts":    {func(m int) bool { return m < 5 || m >= 20 }, []int{2, 50}},
		"again after a calm hour": {func(m int) bool { return m < 5 || m >= 70 }, []int{2, 72}},
	} {
		got := findNews(200, func(troubles *notice.Troubles, minute int, now time.Time) {
			silent := map[string]bool{}
			if c.isDown(minute) {
				silent["h2"] = true
			}
			troubles.NoteHosts(silent, now)
		})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: news in the minutes %v, want %v", name, got, c.want)
		}
	}
}

func TestAComplaintIsNewsOnce(t *testing.T) {
	for name, c := range map[string]struct {
		host, check string
		fails       func(minute int) bool
		want        []int
	}{
		"standing":          {"h1", "disk", func(m int) bool { return m >= 3 }, []int{3}},
		"coming and going":  {"h1", "disk", func(m int) bool { return m%120 < 10 }, []int{0}},
		"again after a day": {"h1", "disk", func(m int) bool { return m < 10 || m >= 1480 }, []int{0, 1480}},
		"an election":       {"h1", "leader", func(m int) bool { return m == 3 }, nil},
		"no quorum":         {"h1", "leader", func(m int) bool { return m >= 3 }, []int{5}},
		"a host is down":    {"gone", "agent", func(int) bool { return true }, []int{2}},
	} {
		got := findNews(1500, func(troubles *notice.Troubles, minute int, now time.Time) {
			var found []protocol.Complaint
			if c.fails(minute) {
				found = []protocol.Complaint{{Host: c.host, Check: c.check, Problem: now.String()}}
			}
			if c.host == "gone" {
				troubles.NoteHosts(map[string]bool{c.host: true}, now)
			}
			troubles.NoteChecks(found, now)
		})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: news in the minutes %v, want %v", name, got, c.want)
		}
	}
}
