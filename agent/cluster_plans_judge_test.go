package agent

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"ddocker/protocol"
)

// prediction is what a plan says of the next survey. The judge knows no rules of access.
type prediction struct {
	reads   map[markerRead]bool
	blocked map[*markedThing]bool
	// hidden counts the blocked containers that the caller may not see.
	hidden int
	owners map[*markedThing]string
}

// judgePlan takes a survey, which must differ from the last one by exactly the plan.
func (c *colleagues) judgePlan(command plannedCommand, plan protocol.Plan, began time.Time) {
	want := prediction{reads: maps.Clone(c.last.reads), blocked: map[*markedThing]bool{}, owners: map[*markedThing]string{}}
	for _, e := range plan.Effects {
		c.predict(&want, e)
		c.occurred.Store(fmt.Sprintf("%s: %s %s", command.name, e.Change, e.Kind), true)
	}

	now := c.takeSurvey()
	c.judgeReads(want, now)
	c.judgeStarts(want, now)
	c.judgeNotices(command, want, now, began)
	if c.t.Failed() {
		c.t.FailNow()
	}

	for t, owner := range want.owners {
		t.owner = owner
	}
	if command.removedUser != "" { // the survey has brought the user back
		now.starts = c.tryStarts()
	}
	c.last = now
}

// isMeantBy reports whether an effect is about the thing or its backup.
func (t *markedThing) isMeantBy(e protocol.Effect) bool {
	switch {
	case e.Kind == protocol.ItemImage:
		return t.name == e.Name
	case e.Kind == protocol.ItemDataset && e.Version == 0:
		return t.owner == e.Owner && t.version.Name == path.Base(e.Name)
	case e.Kind == protocol.ItemVolumeBackup && strings.HasPrefix(e.ID, t.backupID+"@"): // the volume is removed
		return true
	}
	return t.id == e.ID
}

func (c *colleagues) predict(want *prediction, e protocol.Effect) {
	if e.Kind == protocol.ItemUser || e.Kind == protocol.ItemNetwork { // they have no files
		return
	}
	if e.Change == protocol.ChangeBlocked && e.ID == "" {
		if e.Kind == protocol.ItemContainer {
			want.hidden++
		}
		return
	}

	isBackup, exists := e.Kind == protocol.ItemBackup || e.Kind == protocol.ItemVolumeBackup, false
	for read := range c.last.reads {
		t := c.things[read.thing]
		owner := t.owner
		if e.Change == protocol.ChangeBlocked { // that concerns the new owner
			owner = cmp.Or(want.owners[t], owner)
		}
		if read.isFromBackup != isBackup || !t.isMeantBy(e) || owner != e.Owner {
			continue
		}
		exists = true

		switch e.Change {
		case protocol.ChangeRemoved:
			delete(want.reads, read)
		case protocol.ChangeGiven:
			want.owners[t] = e.User
		case protocol.ChangeBlocked:
			want.blocked[t] = true
		case protocol.ChangeReadable, protocol.ChangeUnreadable:
			read.user = e.User
			want.reads[read] = e.Change == protocol.ChangeReadable
			if want.reads[read] == c.last.reads[read] {
				c.t.Errorf("%s was %s for %s before", c.describeRead(read), e.Change, e.User)
			}
		}
	}
	if !exists {
		c.t.Errorf("the plan names something that this owner did not have: %+v", e)
	}
}

func (c *colleagues) describeRead(read markerRead) string {
	if read.isFromBackup {
		return fmt.Sprintf("file %d in the backup of %s", read.draft, c.things[read.thing])
	}
	return c.things[read.thing].String()
}

func (c *colleagues) judgeReads(want prediction, now accessSurvey) {
	for read := range now.reads {
		if !want.reads[read] {
			c.t.Errorf("against the plan, %s can read %s", read.user, c.describeRead(read))
		}
	}
	for read, isWanted := range want.reads {
		if isWanted && !now.reads[read] {
			c.t.Errorf("against the plan, %s cannot read %s", read.user, c.describeRead(read))
		}
	}
}

func (c *colleagues) judgeStarts(want prediction, now accessSurvey) {
	var unnamed []string
	for t, err := range now.starts {
		if err == nil && want.blocked[t] {
			c.t.Errorf("against the plan, %s starts", t)
		}
		if err != nil && c.last.starts[t] == nil && !want.blocked[t] {
			unnamed = append(unnamed, fmt.Sprint(t, ": ", err))
		}
	}
	if len(unnamed) > want.hidden {
		c.t.Errorf("against the plan, these no longer start: %s", unnamed)
	}
}

// judgeNotices demands a notice for each thing that its owner has lost, or can no longer start, by another user's command.
func (c *colleagues) judgeNotices(command plannedCommand, want prediction, now accessSurvey, began time.Time) {
	harmed := map[*markedThing]bool{}
	for read := range c.last.reads {
		t := c.things[read.thing]
		isLost := read.user == t.owner && !now.reads[read]
		// A removed user who comes back to read notices can also start containers again.
		isBlocked := c.last.starts[t] == nil && now.starts[t] != nil && t.owner != command.removedUser
		isHarmed := isLost || isBlocked || want.owners[t] != ""
		if isHarmed && t.owner != command.user {
			harmed[t] = true
		}
	}

	for t := range harmed {
		news := c.listNews(t.owner, began)
		isTold := slices.ContainsFunc(news, func(text string) bool {
			isIncluded := strings.Contains(text, t.name) || strings.Contains(text, " more")
			// Each survey starts and stops all containers. Its notices must not pass for those of a command.
			isOfSurvey := strings.HasPrefix(text, administrator+" has stopped your container")
			return isIncluded && !isOfSurvey && strings.Contains(text, command.user)
		})
		if !isTold {
			c.t.Errorf("the owner of %s has no notice of it, only %q", t, news)
		}
		c.occurred.Store("notice", true)
	}
}

// listNews returns a user's notices of removals and changes since a time.
func (c *colleagues) listNews(user string, since time.Time) (texts []string) {
	var notices []protocol.Notice
	c.must(c.request(user, http.MethodGet, protocol.PathNotices, &notices))
	for _, n := range notices {
		isOfCommand := n.Event == protocol.NoticeRemoved || n.Event == protocol.NoticeChanged
		if isOfCommand && n.User == user && !n.At.Before(since) {
			texts = append(texts, n.Text)
		}
	}
	return texts
}

// judgeVersion demands that NAME@VERSION has the same files for all users, and for ever.
func (c *colleagues) judgeVersion(route string, found marker) {
	if !strings.Contains(route, "@") {
		return
	}
	if first, isKnown := c.versions[route]; isKnown && first != found {
		c.t.Fatalf("%s was %s, and is now %s", route, c.things[first.thing], c.things[found.thing])
	}
	c.versions[route] = found
}
