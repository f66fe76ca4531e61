package agent

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
)

// damage changes a byte in files of an archived member, and returns what undoes that.
func (h *member) damage(id string, files ...string) (repair func()) {
	sound := map[string][]byte{}
	for _, file := range files {
		path := h.archivedPath(id, file)
		sound[path] = must(os.ReadFile(path))
		changed := append([]byte{}, sound[path]...)
		changed[len(changed)/2] ^= 1
		h.of.must(nil, os.WriteFile(path, changed, 0))
	}
	return func() {
		for path, content := range sound {
			h.of.must(nil, os.WriteFile(path, content, 0))
		}
	}
}

// complaints returns what a new run of doctor says.
func (h *member) complaints() string {
	var checks protocol.Checks
	h.of.must(nil, h.ask(http.MethodGet, protocol.PathChecks+"?now=1", &checks))
	return fmt.Sprint(checks.Complaints)
}

func (h *member) wantNoComplaint(about string) {
	h.of.t.Helper()
	if said := h.complaints(); strings.Contains(said, about) {
		h.of.t.Errorf("doctor says %s", said)
	}
}

func TestADamagedFileOfAnArchivedMemberIsNeverServed(t *testing.T) {
	withTraining(t, 2, func(w *world, h *member, id string) {
		checkpoint := w.checkpointOf("train")
		w.must(nil, os.WriteFile(checkpoint+"-sound", []byte("whole"), 0o600))
		w.exit("train", 3)
		h.wantArchived(id)

		other, name := w.hostBeside(h), filepath.Base(checkpoint)
		repair := h.damage(id, "layer/"+name)
		damaged := "train on host " + h.name + " is damaged"
		for _, request := range []string{
			"GET /containers/train/archive?path=/" + name, "GET /containers/train/export", "GET /containers/train/changes",
			"POST " + protocol.FillPath(protocol.PathDebug, "train") + "?name=copy", "POST /ddocker/queue/train/join",
		} {
			method, path, _ := strings.Cut(request, " ")
			said := fmt.Sprint(other.send(w.soon(), "", method, path, strings.NewReader("{}"), nil))
			if !strings.Contains(said, damaged) || !strings.Contains(said, name) {
				t.Errorf("%s says %s", request, said)
			}
		}
		_, err := other.docker().ContainerCommit(w.soon(), "train", container.CommitOptions{Reference: "saved"})
		w.wantSaid(fmt.Sprint(err), damaged)

		w.must(nil, other.send(w.soon(), "", http.MethodPost, protocol.FillPath(protocol.PathMove, "train"), strings.NewReader("{}"), nil))
		time.Sleep(time.Minute)
		if p := h.placement("train"); p.Container != id || p.Migrated == nil || !strings.Contains(p.Migrated.Why, damaged) {
			t.Errorf("after a move, the member is %+v, with %+v", p, p.Migrated)
		}
		w.wantSaid(other.complaints(), "the archived job member train is damaged: members/"+id+"/layer")

		all, _, err := other.docker().CopyFromContainer(w.soon(), "train", "/.")
		w.must(nil, err)
		defer all.Close()
		if got, err := io.ReadAll(all); err == nil || !strings.Contains(string(got), "whole") || !strings.Contains(string(got), damaged) {
			t.Errorf("the copy has %q, and ends with %v", got, err)
		}

		repair()
		time.Sleep(time.Minute)
		other.wantNoComplaint("archived job member")
		w.wantRetry()
	})
}

func TestADamagedRecordTakesNothingFromItsMember(t *testing.T) {
	withTraining(t, 1, func(w *world, h *member, id string) {
		w.exit("train", 3)
		h.wantArchived(id)

		// This is how earlier releases have left a member, which the first scrub completes.
		h.stop()
		record := string(h.readArchived(id, "member.json"))
		_, rest, _ := strings.Cut(record, ",")
		w.must(nil, os.WriteFile(h.archivedPath(id, "member.json"), []byte("{"+rest), 0))
		for _, file := range []string{"checksums.gz", "member.json.spare", "inspections.json.gz.spare"} {
			w.must(nil, os.Remove(h.archivedPath(id, file)))
		}
		h.start(archivesAll)
		w.whole()
		h.wantReadable()
		time.Sleep(2 * time.Minute) // nobody runs doctor
		w.want("the record", string(h.readArchived(id, "member.json")), record)
		w.must(os.Stat(h.archivedPath(id, "checksums.gz")))
		h.wantNoComplaint("archived job member")

		for _, file := range []string{"member.json", "inspections.json.gz"} {
			before := h.get("/containers/train/json")
			repair := h.damage(id, file)
			h.wantReadable()
			w.want("the inspection", h.get("/containers/train/json"), before)
			time.Sleep(time.Minute)
			w.wantSaid(h.complaints(), "the archived job member train is damaged: members/"+id+"/"+file)
			repair()
		}
	})
}

func TestDamagedCodeIsNamed(t *testing.T) {
	withArchivedCode(t, func(s *archivedCode) {
		id := s.holder.placement("train").Container
		for _, file := range []string{"layer.tar", "image.json"} {
			repair := s.holder.damage(id, "../../code/"+strings.TrimPrefix(s.id, "sha256:")+"/"+file)
			s.wantSaid(fmt.Sprint(s.as("kim", http.MethodPost, "/ddocker/queue/train/join")), file)
			s.wantSaid(fmt.Sprint(s.as("kim", http.MethodGet, "/containers/train/export")), file)
			time.Sleep(time.Minute)
			s.wantSaid(s.other.complaints(), file)
			repair()
		}
	})
}

func TestDamagedChangesAreNamed(t *testing.T) {
	withArchivedCodeOf(t, (*member).sendChanges, func(s *archivedCode) {
		s.holder.damage(s.holder.placement("train").Container, "../../code/"+strings.TrimPrefix(s.id, "sha256:")+"/changes.tar")
		s.wantSaid(fmt.Sprint(s.as("kim", http.MethodPost, "/ddocker/queue/train/join")), "changes.tar")
	})
}
