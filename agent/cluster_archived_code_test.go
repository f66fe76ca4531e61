package agent

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// archivedCode is a cluster in which kim's job train has failed, and its code has left the engines and the ledger.
type archivedCode struct {
	*world
	holder, other *member
	name, id      string // of the code
}

func withArchivedCode(t *testing.T, test func(s *archivedCode)) {
	t.Helper()
	withArchivedCodeOf(t, (*member).sendCode, test)
}

// sendChanges is sendCode for a directory that was sent before, with another digit.
func (h *member) sendChanges(user, base, digit string) string {
	h.of.t.Helper()
	h.sendCode(user, base, "0")
	whole, _ := h.of.packCode(base, "0")
	query, layer := h.of.packCode(base, digit)
	query["whole"], query["files"] = whole["digest"], query["digest"]

	var made protocol.CodeImage
	h.of.must(nil, h.send(h.of.soon(), user, http.MethodPost, protocol.PathCode+"?"+query.Encode(), bytes.NewReader(layer), &made))
	return made.Name
}

func withArchivedCodeOf(t *testing.T, send func(h *member, user, base, digit string) string, test func(s *archivedCode)) {
	t.Helper()
	inWorld(t, 2, func(_ *testing.T, w *world) {
		w.admitUsers("kim", "bob")
		w.found()
		for _, h := range w.hosts {
			h.stop()
			h.start(archivesAll)
		}
		w.whole()

		h := w.hosts[0]
		w.must(nil, h.configure(w.soon(), `{"visibility": "own"}`))
		w.must(h.create(w.soon(), wanted{name: "draft", user: "kim"}))
		w.must(h.dockerOf("kim").ContainerCommit(w.soon(), "draft", container.CommitOptions{Reference: "env:1"}))
		w.must(nil, h.ask(http.MethodDelete, "/containers/draft", nil))

		s := &archivedCode{world: w, name: send(h, "kim", "env:1", "a")}
		w.must(h.create(w.soon(), wanted{name: "train", user: "kim", gpus: 1, image: s.name, labels: protocol.LabelJob + "=train"}))
		w.wantAttempt("train", 1, "a")
		s.id, s.holder = h.names()[s.name], w.holderOf("train")
		s.other = w.hosts[1-slices.Index(w.hosts, s.holder)]
		w.exit("train", 3)
		s.awaitExpiry(time.Minute)
		test(s)
	})
}

// awaitExpiry fills a disk for a while, which empties the cache of code.
func (s *archivedCode) awaitExpiry(after time.Duration) {
	s.t.Helper()
	time.Sleep(after)
	s.holder.setFull(true)
	time.Sleep(time.Minute)
	s.holder.setFull(false)
	time.Sleep(time.Minute)
	s.wantExpired()
}

func (s *archivedCode) wantExpired() {
	s.t.Helper()
	if left := s.holder.imageID(s.id) + s.other.imageID(s.id) + s.other.names()[s.name]; left != "" {
		s.t.Fatalf("the code is still in the cluster: %v", s.other.names())
	}
}

func (s *archivedCode) as(user, method, path string) error {
	return s.other.send(s.soon(), user, method, path, strings.NewReader("{}"), nil)
}

func (s *archivedCode) baseName() string {
	return ledger.See(s.other.inside().Log, func(l *ledger.Ledger) string {
		return l.BaseName(l.Members("train")[0].Archive.Base)
	})
}

func TestArchivedCodeIsListedOnRequestAndStaysArchived(t *testing.T) {
	withArchivedCode(t, func(s *archivedCode) {
		type row struct {
			image.Summary
			Ddocker protocol.ImageExtra
		}
		find := func(user, query string) []row {
			var rows []row
			s.must(nil, s.other.send(s.soon(), user, http.MethodGet, "/images/json?"+query, nil, &rows))
			return slices.DeleteFunc(rows, func(r row) bool { return r.ID != s.id })
		}
		wantRows := func(user, query string, want int) {
			if got := find(user, query); len(got) != want {
				t.Errorf("for %q, %s gets %+v, want %d rows", query, user, got, want)
			}
		}
		const asked = protocol.QueryArchivedCode + "=1"
		filtered := func(key, value string) string {
			return asked + "&filters=" + url.QueryEscape(fmt.Sprintf(`{%q:{%q:true}}`, key, value))
		}

		for query, want := range map[string]int{
			"": 0, asked: 1, filtered("reference", s.name): 1, filtered("reference", "*/kim"): 1, filtered("node", s.holder.name): 1,
			filtered("reference", "env"): 0, filtered("reference", "*/bob"): 0, filtered("dangling", "true"): 0, filtered("node", s.other.name): 0,
		} {
			wantRows("kim", query, want)
		}
		wantRows("bob", asked, 0)

		got := find("kim", asked)[0]
		s.want("name, owner and hosts", fmt.Sprint(got.RepoTags, got.Ddocker.Owners[s.name], got.Ddocker.Hosts), fmt.Sprint([]string{s.name}, "kim", []string{s.holder.name}))

		for _, ref := range []string{s.name, ledger.Short(s.id)} {
			s.wantSaid(fmt.Sprint(s.as("kim", http.MethodDelete, "/images/"+ref)), "container train")
			s.wantSaid(fmt.Sprint(s.as("bob", http.MethodDelete, "/images/"+ref+"?force=1")), "No such image")
			s.must(nil, s.as("kim", http.MethodDelete, "/images/"+ref+"?force=1"))
		}
		s.wantExpired()

		s.must(nil, s.as("kim", http.MethodGet, "/images/"+s.name+"/json"))
		wantRows("kim", asked, 1)
		size := ledger.See(s.other.inside().Log, func(l *ledger.Ledger) int64 { return l.Image(s.name).Size() })
		if got.Size != size || size == 0 {
			t.Errorf("the list gave %d bytes for an image of %d", got.Size, size)
		}
	})
}

func TestArchivedCodeComesBackWithItsIDNameAndOwner(t *testing.T) {
	for what, use := range map[string]func(s *archivedCode){
		"inspect by ID": func(s *archivedCode) { s.must(nil, s.as("kim", http.MethodGet, "/images/"+ledger.Short(s.id)+"/json")) },
		"run": func(s *archivedCode) {
			s.other.mustRun(wanted{name: "shell", user: "kim", image: s.name, on: s.other.name})
		},
		"commit": func(s *archivedCode) { s.other.mustCommit("train", "result:1") },
		"debug": func(s *archivedCode) {
			s.must(nil, s.as("kim", http.MethodPost, protocol.FillPath(protocol.PathDebug, "train")+"?name=copy"))
		},
		"retry without the base's name": func(s *archivedCode) {
			s.must(nil, s.as("kim", http.MethodDelete, "/images/env:1"))
			s.other.mustPost("/ddocker/queue/train/join")
			s.wantAttempt("train", 2, "a")
			s.want("the image", s.holderOf("train").inspectOwn("train").Config.Image, s.name)
		},
		"retry with new code": func(s *archivedCode) {
			s.must(nil, s.other.giveCode("train", s.other.sendCode("kim", s.name, "b")))
			s.other.mustPost("/ddocker/queue/train/join")
			s.wantAttempt("train", 2, "b")
		},
		"move": func(s *archivedCode) {
			s.must(nil, s.as("kim", http.MethodPost, protocol.FillPath(protocol.PathMove, "train")))
			s.holder.wantEmptyArchive()
			s.want("the host", s.holderOf("train").name, s.other.name)
			s.want("the image", must(s.other.docker().ContainerInspect(s.soon(), "train")).Config.Image, s.name)
		},
		"backup": func(s *archivedCode) {
			s.other.mustPost(protocol.FillPath(protocol.PathBackup, "train") + "?every=24h&now=1")
			time.Sleep(time.Minute)
			s.want("the backup's image", s.other.imageID(s.name), s.id)
		},
		"the same submit": func(s *archivedCode) {
			query, _ := s.packCode("env:1", "a")
			var found protocol.CodeImage
			s.must(nil, s.other.send(s.soon(), "kim", http.MethodGet, protocol.PathCode+"?"+query.Encode(), nil, &found))
			s.want("the code that needs no upload", found.Name, s.name)
		},
	} {
		for form, send := range map[string]func(*member, string, string, string) string{"whole": (*member).sendCode, "changes": (*member).sendChanges} {
			t.Run(what+", "+form, func(t *testing.T) {
				withArchivedCodeOf(t, send, func(s *archivedCode) {
					use(s)
					time.Sleep(time.Second)
					i := ledger.See(s.other.inside().Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(s.name) })
					if i == nil || i.ID != s.id || i.Owner != "kim" || i.HasChanges != (form == "changes") {
						s.t.Errorf("the code is %+v", i)
					}
				})
			})
		}
	}
}

func TestAMemberThatHasNeverRunTakesItsArchivedCodeToAnotherHost(t *testing.T) {
	withArchivedCode(t, func(s *archivedCode) {
		s.must(s.other.create(s.soon(), wanted{name: "plug", gpus: s.gpusOf(s.holder.name), on: s.holder.name, labels: protocol.LabelJob + "=plug"}))
		s.must(s.other.create(s.soon(), wanted{name: "cork", gpus: s.gpusOf(s.other.name), on: s.other.name, labels: protocol.LabelJob + "=cork"}))
		s.name = s.other.sendCode("kim", "env:1", "b")
		s.must(s.other.create(s.soon(), wanted{name: "late", user: "kim", gpus: 1, image: s.name, labels: protocol.LabelJob + "=late"}))
		time.Sleep(5 * time.Second)
		s.other.mustPost("/containers/late/stop")
		s.id = s.other.names()[s.name]
		s.awaitExpiry(time.Minute)

		s.exit(map[*member]string{s.holder: "cork", s.other: "plug"}[s.holderOf("late")], 0)
		s.other.mustPost("/ddocker/queue/late/join")
		s.wantAttempt("late", 1, "b")
	})
}

func TestArchivedCodeIsPrivateAndGoesWithItsMember(t *testing.T) {
	withArchivedCode(t, func(s *archivedCode) {
		base := s.baseName()
		for _, ref := range []string{s.name, s.id, base, s.other.names()[base]} {
			s.wantSaid(fmt.Sprint(s.as("bob", http.MethodGet, "/images/"+ref+"/json")), "No such image")
		}
		s.wantSaid(fmt.Sprint(s.other.dockerOf("bob").ImageTag(s.soon(), busybox, s.name)), "choose another name")
		s.must(nil, s.as("kim", http.MethodGet, protocol.FillPath(protocol.PathQueueCode, "train")))
		s.wantExpired()

		s.other.mustPost(protocol.PathChown + "?to=bob&kind=container&names=train")
		time.Sleep(time.Second)
		s.must(nil, s.as("bob", http.MethodGet, "/images/"+s.name+"/json"))
		s.awaitExpiry(time.Hour)

		s.must(nil, s.as("bob", http.MethodDelete, "/containers/train"))
		s.holder.wantEmptyArchive()
		s.want("the base", s.holder.imageID(base)+s.other.imageID(base)+s.other.names()[base], "")
	})
}

func TestTheBaseOfArchivedCodeOutlastsRemovals(t *testing.T) {
	withArchivedCode(t, func(s *archivedCode) {
		base := s.baseName()
		id := s.other.names()[base]
		stream := must(s.other.docker().ImageSave(s.soon(), []string{"env:1"}))
		defer stream.Close()
		saved := string(must(io.ReadAll(stream)))

		s.must(nil, s.as("kim", http.MethodDelete, "/images/env:1"))
		s.wantSaid(fmt.Sprint(s.as("", http.MethodDelete, "/images/"+base)), "container train")
		s.must(nil, s.as("", http.MethodDelete, "/images/"+base+"?force=1"))
		time.Sleep(time.Minute)
		s.want("the base after a forced removal", s.holder.imageID(base), id)

		for _, h := range s.hosts {
			s.must(h.engine().ImageRemove(s.soon(), base, image.RemoveOptions{}))
		}
		time.Sleep(time.Minute)
		s.wantSaid(fmt.Sprint(s.as("kim", http.MethodGet, "/images/"+s.name+"/json")), "pull or load the image")
		s.wantSaid(fmt.Sprint(s.as("kim", http.MethodPost, "/ddocker/queue/train/join")), "container train needs the image")
		s.wantSaid(s.other.complaints(), "which these archived job members need: train")

		s.must(nil, s.other.send(s.soon(), "kim", http.MethodPost, "/images/load", strings.NewReader(saved), nil))
		time.Sleep(time.Second)
		s.other.wantNoComplaint("archived job member")
		s.other.mustPost("/ddocker/queue/train/join")
		s.wantAttempt("train", 2, "a")
	})
}
