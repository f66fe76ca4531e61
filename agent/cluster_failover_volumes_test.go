package agent

import (
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"

	"ddocker/protocol"
)

func TestContainersFailOverWithANetworkVolumeThatTheyShare(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		_, err := o.entry.docker().VolumeCreate(o.soon(), volume.CreateOptions{Name: "shared", DriverOpts: map[string]string{"type": "nfs", "device": ":/export"}})
		o.check(err)
		names := []string{"web", "worker"}
		for _, name := range names {
			labels := map[string]string{protocol.LabelNode: "=~" + o.doomed.name, protocol.LabelFailover: "10s"}
			hc := &container.HostConfig{Binds: []string{"shared:/data"}}
			if name == "worker" {
				hc.DeviceRequests = []container.DeviceRequest{{Count: 1, Capabilities: [][]string{{"gpu"}}}}
			}
			_, err := o.entry.docker().ContainerCreate(o.soon(), &container.Config{Image: busybox, Labels: labels}, hc, nil, nil, name)
			o.check(err)
			o.startProtected(name)
		}
		o.fillStandby("worker")

		o.split(o.doomed)
		for _, name := range names {
			on, _ := o.wantSuccessor(backWithin, name)
			if v, err := on.engine().VolumeInspect(o.soon(), "shared"); err != nil || v.Options["device"] != ":/export" {
				t.Errorf("%s on %s has the volume %+v: %v", name, on.name, v, err)
			}
		}
	})
}
