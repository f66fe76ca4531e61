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

func TestAContainerOfComposeRunDoesNotSwitchAFailoverOff(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		create := func(name string, labels map[string]string) {
			labels[protocol.LabelNode] = "=~" + o.doomed.name
			_, err := o.entry.docker().ContainerCreate(o.soon(), &container.Config{Image: busybox, Labels: labels}, &container.HostConfig{Binds: []string{"rows:/data"}}, nil, nil, name)
			o.check(err)
		}
		create("once", map[string]string{protocol.LabelOneOff: "True"})
		create("db", map[string]string{protocol.LabelFailover: "10s", protocol.LabelBackup: "1h"})
		o.startProtected("db")
		o.split(o.doomed)
		o.wantSuccessor(backWithin, "db")
		if in, err := o.entry.docker().ContainerInspect(o.soon(), "db"); err != nil || in.Mounts[0].Name != "rows" {
			t.Errorf("db mounts %+v: %v", in.Mounts, err)
		}
	})
}
