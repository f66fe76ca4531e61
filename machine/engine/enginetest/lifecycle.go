package enginetest

import (
	"net/http"
	"os"
	"strings"
	"time"
)

// killed is the exit code of a container that was stopped or killed.
const killed = 137

// startBox is POST /containers/{id}/start.
func (t *Twin) startBox(_ call, b *box) reply {
	if message := t.broken[Start]; message != "" {
		if b.host.AutoRemove && !b.running {
			t.destroy(b, true)
		}
		return refuse(http.StatusInternalServerError, "%s", message)
	}
	if b.running {
		return reply{http.StatusNotModified, nil}
	}
	if r := refuseMissingData(b); r != nil {
		return *r
	}
	if name := t.missing(b); name != "" {
		return refuse(http.StatusNotFound, "network %s not found", name)
	}
	if r := t.refuseDangling(b.places); r != nil {
		b.exit, b.failure = 128, r.body.(map[string]string)["message"]
		return *r
	}
	if r := t.acquire(b); r != nil {
		b.exit, b.failure = 128, r.body.(map[string]string)["message"]
		return *r
	}
	if r := programless(b); r != nil {
		t.release(b)
		b.exit, b.failure = 127, r.body.(map[string]string)["message"]
		return *r
	}
	t.pids++
	b.starved, b.cpu = false, cpuUse{}
	b.running, b.started, b.finished, b.exit, b.failure, b.pid = true, time.Now(), time.Time{}, 0, "", t.pids
	t.judge(b)
	t.report(b)
	t.tell(b, "start")
	if code, ran := b.run(); ran {
		t.end(b, code)
	}
	return reply{http.StatusNoContent, nil}
}

func (t *Twin) restartBox(c call, b *box) reply {
	if b.running {
		remove := b.host.AutoRemove
		b.host.AutoRemove = false // engines keep it for the restart
		t.end(b, 137)
		b.host.AutoRemove = remove
	}
	return t.startBox(c, b)
}

// run runs the container's command to its end, if the twin can run it.
func (b *box) run() (code int, ran bool) {
	p := program{tty: b.config.Tty, args: b.command()}
	if !p.known() {
		return 0, false
	}
	var out strings.Builder
	code = p.run(strings.NewReader(""), &out)
	b.print(out.String())
	return code, true
}

// end ends a container and releases what it held.
func (t *Twin) end(b *box, code int) {
	b.running, b.finished, b.exit, b.pid = false, time.Now(), code, 0
	t.release(b)
	t.report(b)
	inform(&b.untilExit, code)
	t.tell(b, "die")
	if b.host.AutoRemove {
		t.destroy(b, true)
	}
}

// stopBox is POST /containers/{id}/stop.
func (t *Twin) stopBox(c call, b *box) reply {
	if !b.running {
		return reply{http.StatusNotModified, nil}
	}
	if t.handleTerm != nil {
		return t.terminate(c, b)
	}
	t.tell(b, "kill")
	t.end(b, killed)
	t.tell(b, "stop")
	return reply{http.StatusNoContent, nil}
}

// killBox is POST /containers/{id}/kill.
func (t *Twin) killBox(c call, b *box) reply {
	if !b.running {
		return refuse(http.StatusConflict, "Cannot kill container: %s: Container %s is not running", c.PathValue("id"), b.id)
	}
	t.tell(b, "kill")
	switch strings.TrimPrefix(strings.ToUpper(c.FormValue("signal")), "SIG") {
	case "", "KILL", "TERM", "INT", "QUIT", "9", "15", "2", "3":
		t.end(b, killed)
	}
	return reply{http.StatusNoContent, nil}
}

// remove is DELETE /containers/{id}.
func (t *Twin) remove(c call, b *box) reply {
	if b.running {
		if !c.flag("force") {
			return refuse(http.StatusConflict, "You cannot remove a running container %s. Stop the container before attempting removal or force remove", b.id)
		}
		t.tell(b, "kill")
		t.end(b, killed)
	}
	t.destroy(b, c.flag("v"))
	return reply{http.StatusNoContent, nil}
}

// destroy removes a container, and with volumes also its anonymous volumes. It may be called twice
// for one container: for AutoRemove and for a request.
func (t *Twin) destroy(b *box, volumes bool) {
	if t.containers[b.id] == nil {
		return
	}
	delete(t.containers, b.id)
	delete(t.names, b.name)
	os.RemoveAll(b.dir)
	for _, p := range b.places {
		if volumes && p.nameless {
			t.objects.removeVolume(p.volume)
		}
	}
	for _, id := range b.execs {
		delete(t.execs, id)
	}
	if t.images[b.image.id] == nil { // the image was removed by force while this container needed its layers
		t.drop(b.image.layers)
	}
	inform(&b.untilRm, b.exit)
	inform(&b.untilExit, b.exit)
	t.tell(b, "destroy")
}

func inform(whom *[]chan int, code int) {
	for _, ch := range *whom {
		ch <- code // does not block: the channel has space for one value
	}
	*whom = nil
}
