package blackbox

import (
	"fmt"
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
)

// failingOver returns the body of a create with failover, more labels and a HostConfig.
func failingOver(labels, host string) string {
	return fmt.Sprintf(`{"Image":"busybox","Labels":{"ddocker.failover":"true"%s},"HostConfig":{%s}}`, labels, host)
}

func TestFailoverIsRefusedWhereTheContainerOrItsFilesWouldStayBehind(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		const backup = `,"ddocker.backup":"1h"`
		h.Create("other", `{"Image":"busybox","HostConfig":{"Binds":["used:/d"]}}`)
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"near","Labels":{"ddocker.spread":"false"}}`)
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"nfs","DriverOpts":{"type":"nfs","o":"addr=nas","device":":/sets"}}`)
		for body, want := range map[string]string{
			failingOver("", `"AutoRemove":true`):                                           "with --rm",
			failingOver(backup, `"Binds":["/srv/site:/www"]`):                              "it mounts /srv/site",
			failingOver("", `"NetworkMode":"container:other"`):                             "with another container",
			failingOver("", `"NetworkMode":"near"`):                                        "network near is limited to one host",
			failingOver("", `"Devices":[{"PathOnHost":"/dev/ttyUSB0"}]`):                   "device /dev/ttyUSB0",
			failingOver("", `"PortBindings":{"80/tcp":[{"HostIp":"192.0.2.7"}]}`):          "at address 192.0.2.7",
			failingOver("", `"Binds":["data:/d"]`):                                         "the volume at /d would be empty",
			failingOver("", `"Mounts":[{"Type":"volume","Target":"/d"}]`):                  "the volume at /d would be empty",
			failingOver(backup, `"Binds":["plugged:/d"],"VolumeDriver":"rclone"`):          "the plugin rclone",
			`{"Image":"busybox","Labels":{"ddocker.failover":"true"},"Volumes":{"/d":{}}}`: "the volume at /d would be empty",
		} {
			h.Want(http.StatusBadRequest, want, wire.Post, "/containers/create", body)
		}
		for i, body := range []string{
			failingOver(`,"ddocker.node":"n2"`, ""), failingOver(`,"ddocker.node":"/^(n1|n2)$/"`, ""), failingOver(backup, `"Binds":["data:/d","used:/u"]`),
			failingOver("", `"Binds":["nfs:/sets","/etc/localtime:/etc/localtime:ro"],"Tmpfs":{"/d":""}`),
		} {
			name := fmt.Sprint("fine", i)
			if h.Create(name, body); w.Placement(name).Failover == 0 {
				t.Errorf("no failover for %s", body)
			}
		}
		if h.Create("oneoff", failingOver(`,"com.docker.compose.oneoff":"True"`, `"AutoRemove":true,"Binds":["used:/d"]`)); w.Placement("oneoff").Failover != 0 {
			t.Error("a container of compose run has failover")
		}
	})
}

func TestAnInspectionHasTheLabelOfFailoverOnlyIfThatIsOn(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("on", failingOver("", ""))
		h.Create("off", failingOver(`,"com.docker.compose.oneoff":"True"`, ""))
		for name, want := range map[string]string{"on": "true", "off": ""} {
			in := apitest.Read[struct {
				Config struct{ Labels map[string]string }
			}](w, h.Want(http.StatusOK, "", wire.Get, "/containers/"+name+"/json", ""))
			if got := in.Config.Labels["ddocker.failover"]; got != want {
				t.Errorf("%s has the label %q", name, got)
			}
		}
	})
}
