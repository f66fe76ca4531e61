package cdi

import "testing"

func TestTheToolkitsUnitWritesOnlyItsOwnFile(t *testing.T) {
	const restart = "systemctl restart nvidia-cdi-refresh.service"
	for path, own := range map[string]bool{"/var/run/cdi/nvidia.yaml": true, "/run/cdi/nvidia.yaml": true, "/var/run/cdi/nvidia.json": false, "/etc/cdi/nvidia.yaml": false} {
		generate := "nvidia-ctk cdi generate --output=" + path
		if with, without := rewrite(path, true), rewrite(path, false); without != generate || own && with != restart || !own && with != generate {
			t.Errorf("%s: %q with the unit, %q without", path, with, without)
		}
	}
}
