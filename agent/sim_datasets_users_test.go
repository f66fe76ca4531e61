package agent

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

// dataVersion is a version of a dataset, as its owner sees it. No two have the same files.
type dataVersion struct {
	name, owner string
	files       fileSet
	// id and number are unset until the cluster has acknowledged or listed the version.
	id        string
	number    int
	removals  []*span    // without those that were refused
	holders   []*simHost // at the last look
	damagedOn *simHost   // in this schedule
}

// ref returns NAME@VERSION, or NAME while the number is unknown.
func (v *dataVersion) ref() string {
	return protocol.DatasetRef{Name: v.name, Version: v.number}.String()
}

// workloadKind is the subject of a count in the summary.
type workloadKind string

const (
	kindPlain    workloadKind = "plain containers"
	kindSweep    workloadKind = "sweeps"
	kindGang     workloadKind = "gangs"
	kindNextStep workloadKind = "a pipeline's next step"
)

// workload is a job or a plain container that mounts a dataset. Its name is used once.
type workload struct {
	name, owner string
	kind        workloadKind
	// version is what it must see. While wantsNewest is set, which its first start ends, a later version is right too.
	version     *dataVersion
	wantsNewest bool
	failsOnce   bool
	isMade      bool     // all of its creates were acknowledged
	host        *simHost // of its last start
}

// dataTarget is where containers mount their dataset.
const dataTarget = "/data"

// dataUser owns some datasets, and mounts those of all users.
type dataUser struct {
	*mover
	library *library
}

func (b *library) newDataUser(id int, salt ...uint64) *dataUser {
	return &dataUser{b.newMover(id, salt...), b}
}

// listVersions returns the versions that users believe to exist, oldest first.
func (b *library) listVersions() (known []*dataVersion) {
	b.change(func() {
		known = slices.DeleteFunc(slices.Clone(b.versions), func(v *dataVersion) bool { return v.id == "" || len(v.removals) > 0 })
	})
	return known
}

// act sends random requests until the time is over, and at least two. Half of them are about the newest version.
func (u *dataUser) act(until time.Time) {
	for sent := 0; sent < 2 || time.Now().Before(until); sent++ {
		if known := u.library.listVersions(); len(known) == 0 || u.rng.IntN(8) == 0 {
			u.addVersion()
		} else {
			do := oneOf(u.rng, u.submitSweep, u.submitSweep, u.submitGang, u.submitPipeline, u.usePlain, u.usePlain, u.removeVersion)
			do(oneOf(u.rng, known[len(known)-1], oneOf(u.rng, known...)))
		}
		time.Sleep(between(u.rng, 0.1, 1))
	}
}

// addVersion uploads files of which some are in earlier versions too. A few versions are so large that fetches form a chain.
func (u *dataUser) addVersion() {
	v := &dataVersion{name: "set-of-" + u.name, owner: u.name, files: fileSet{}}
	for _, name := range []string{"labels", "train/a", "train/b", "test/deep/c"} {
		if u.rng.IntN(5) > 0 {
			v.files[name] = strings.Repeat(fmt.Sprint(name, u.rng.IntN(2)), 1000)
		}
	}
	u.change(func() {
		v.files["edition"] = u.nextName("edition")
		if u.rng.IntN(10) == 0 {
			v.files["large"] = strings.Repeat(v.files["edition"], 100_000)
		}
		u.library.versions = append(u.library.versions, v)
	})
	by := oneOf(u.rng, u.machines...)
	last, err := u.upload(by, v)
	if u.note(u.id, "upload %s of %s by %s: %+v %s %v", v.files["edition"], v.name, by.name, last.Created, last.Error, err); last.Created != nil {
		u.count("versions of datasets uploaded")
		u.request(http.MethodPost, protocol.FillPath(protocol.PathDatasetSharing, v.name), nil, nil) // after a failure, others are refused
		u.change(func() { v.id, v.number = last.Created.ID, last.Created.Version })
	}
}

// upload sends the two requests of "dataset create".
func (u *dataUser) upload(by *simHost, v *dataVersion) (last protocol.DatasetEvent, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	dir := u.dir + "/" + v.files["edition"]
	defer os.RemoveAll(dir)
	u.must(nil, v.files.write(dir))
	source := must(filestream.Scan(ctx, dir, filestream.Options{}))
	send := func(method, host string, body io.Reader) (*http.Response, error) {
		url := fmt.Sprintf("http://%s%s?bytes=%d&files=%d&host=%s",
			net.JoinHostPort(by.ip, socketPort), protocol.FillPath(protocol.PathDatasetDraft, v.name), source.Bytes, source.Files, host)
		resp, err := by.dockerOf(u.name).HTTPClient().Transport.RoundTrip(must(http.NewRequestWithContext(ctx, method, url, body)))
		if err == nil && resp.StatusCode != http.StatusOK {
			defer resp.Body.Close()
			return nil, wire.ReadError(resp)
		}
		return resp, err
	}
	known, err := send(http.MethodGet, "", nil)
	if err != nil {
		return last, err
	}
	defer known.Body.Close()
	var list, stream bytes.Buffer
	_, err = list.ReadFrom(known.Body)
	if err := cmp.Or(err, filestream.Send(ctx, &stream, source, &list, func(filestream.Progress) {})); err != nil {
		return last, err
	}
	events, err := send(http.MethodPut, known.Header.Get(protocol.HeaderDraftHost), &stream)
	if err != nil {
		return last, err
	}
	defer events.Body.Close()
	return protocol.ReadDatasetEvents(events.Body, func(protocol.DatasetEvent) {})
}

// removeVersion names the ID, because a late request could otherwise meet a new dataset of that name.
func (u *dataUser) removeVersion(v *dataVersion) {
	path := protocol.FillPath(protocol.PathDataset, v.ref()) + "?id=" + v.id
	if u.record(func() answer { return u.request(http.MethodDelete, path, nil, nil) }, &v.removals) == answerYes {
		u.count("versions of datasets removed")
	}
}

// create makes the containers of a workload, until a create is not acknowledged.
func (u *dataUser) create(w *workload, members int, more map[string]string) bool {
	ref := w.version.ref()
	if w.wantsNewest {
		ref = w.version.name
	}
	u.change(func() {
		w.name, w.owner = u.nextName("work"), u.name
		u.library.workloads = append(u.library.workloads, w)
	})
	labels := map[string]string{protocol.LabelData: w.version.owner + "/" + ref + ":" + dataTarget}
	maps.Copy(labels, more)
	u.note(u.id, "%s has %d containers with %v", w.name, members, labels)
	for i := 1; i <= members; i++ {
		name, body := w.name, container.CreateRequest{Config: &container.Config{Image: busybox, Labels: labels}, HostConfig: &container.HostConfig{}}
		if w.kind != kindPlain {
			name = protocol.MemberName(w.name, i)
			labels[protocol.LabelJob], labels[protocol.LabelJobIndex], labels[protocol.LabelJobRetries] = w.name, fmt.Sprint(i), "9"
			askForGPUs(body.Config, body.HostConfig, 1, 0)
		}
		if u.request(http.MethodPost, "/containers/create?name="+name, body, nil) != answerYes {
			return false
		}
		u.change(func() { u.outcome.Created++ })
	}
	u.change(func() { w.isMade = true })
	return true
}

func (u *dataUser) drawWorkload(kind workloadKind, v *dataVersion) *workload {
	return &workload{kind: kind, version: v, wantsNewest: u.rng.IntN(3) == 0, failsOnce: u.rng.IntN(4) == 0}
}

func (u *dataUser) submitSweep(v *dataVersion) {
	u.create(u.drawWorkload(kindSweep, v), 2+u.rng.IntN(3), nil)
}

func (u *dataUser) submitGang(v *dataVersion) {
	u.create(u.drawWorkload(kindGang, v), 2, map[string]string{protocol.LabelJobNodes: "2"})
}

// submitPipeline submits a sweep with an output, and a job that mounts the output.
func (u *dataUser) submitPipeline(v *dataVersion) {
	const members = 2
	first, output := u.drawWorkload(kindSweep, v), &dataVersion{owner: u.name, files: fileSet{}}
	u.change(func() { output.name = u.nextName("output") })
	if !u.create(first, members, map[string]string{protocol.LabelJobOutput: output.name + ":/out", protocol.LabelSweepSize: fmt.Sprint(members)}) {
		return
	}
	for i := range members {
		name := protocol.MemberName(first.name, i+1)
		output.files[name+"/result"] = name
	}
	u.change(func() { u.library.versions = append(u.library.versions, output) })
	u.create(&workload{kind: kindNextStep, version: output}, 1, map[string]string{protocol.LabelJobAfter: first.name})
}

// run reports whether a new plain container has started. An empty host means any host.
func (u *dataUser) run(w *workload, host string) bool {
	labels := map[string]string{}
	if host != "" {
		labels[protocol.LabelNode] = host
	}
	return u.create(w, 1, labels) && u.post("/containers/"+w.name+"/start")() == answerYes
}

// usePlain runs a container, and then stops, starts or moves it.
func (u *dataUser) usePlain(v *dataVersion) {
	w := u.drawWorkload(kindPlain, v)
	if !u.run(w, oneOf(u.rng, "", oneOf(u.rng, u.machines...).name)) {
		return
	}
	for range 1 + u.rng.IntN(2) {
		if time.Sleep(between(u.rng, 0, 0.3)); u.rng.IntN(3) == 0 {
			u.request(http.MethodPost, movePath(w.name), protocol.MoveRequest{Host: oneOf(u.rng, "", oneOf(u.rng, u.machines...).name)}, nil)
		} else {
			u.post("/containers/" + w.name + oneOf(u.rng, "/stop", "/stop", "/restart"))()
		}
	}
}

// runOnDamage runs a container on each copy that is still damaged, and returns those on which none has started.
// Only a use, or a week, makes a host look at a copy.
func (u *dataUser) runOnDamage() (wrong []string) {
	for _, v := range u.library.listVersions() {
		m := v.damagedOn
		if m != nil && !slices.Contains(u.library.listWhole(v.id, v.files), m) && !u.run(&workload{kind: kindPlain, version: v}, m.name) {
			wrong = append(wrong, fmt.Sprintf("no container starts on %s, where %s was damaged", m.name, v.ref()))
		}
	}
	return wrong
}
