package agent

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
)

func TestAnArchivedMemberWithAScratchMountIsReadLentAndRetried(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.admitUsers("kim")
		w.found()
		h := w.hosts[0]
		h.stop()
		h.start(archivesAll)
		w.whole()

		w.must(nil, (&saved{world: w}).tryUploadUnits(h, "set", 1))
		layerFiles := func(pattern string) []string {
			root := must(h.inside().data.Root(w.soon()))
			return must(filepath.Glob(root + "/scratch/*" + pattern))
		}
		labels := map[string]string{protocol.LabelJob: "prep", protocol.LabelData: "kim/set:/data:scratch"}
		w.must(h.docker().ContainerCreate(w.soon(), &container.Config{Image: "busybox", Labels: labels}, nil, nil, nil, "prep"))
		h.wantJob(time.Minute, "prep", "runs")
		w.must(nil, os.Remove(layerFiles("/merged/files/data")[0]))

		w.exit("prep", 3)
		w.eventually("prep is archived", func() bool { return h.placement("prep").IsDormant() })
		if left := layerFiles(""); len(left) > 0 {
			t.Errorf("the archived member has the layers %v", left)
		}
		w.wantSaid(h.get("/containers/prep/archive?path=/data"), "only while the container runs")
		w.must(h.docker().ContainerCreate(w.soon(), &container.Config{Image: "busybox"}, &container.HostConfig{VolumesFrom: []string{"prep"}}, nil, nil, "tidy"))

		h.mustPost("/ddocker/queue/prep/join")
		h.wantJob(time.Minute, "prep", "runs")
		h.stop()
		h.start(archivesAll)
		time.Sleep(2 * time.Minute)
		if fresh := layerFiles("/merged/files/data"); len(fresh) != 1 {
			t.Errorf("after the agent's restart, the retry has the files %v", fresh)
		}
	})
}
