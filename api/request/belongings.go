package request

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
)

// Devices returns the device files of the host that the container wants, without those of NVIDIA
// GPUs.
func (spec *Spec) Devices() (files []string) {
	for _, d := range spec.HostConfig.Devices {
		if file := path.Clean(d.PathOnHost); strings.HasPrefix(file, "/dev/") && !strings.HasPrefix(file, "/dev/nvidia") {
			files = append(files, file)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// spec is the part of a network's or a volume's description that may tie it to a host.
type spec struct {
	Driver     string
	Options    map[string]string       // of networks
	DriverOpts map[string]string       // of volumes
	IPAM       struct{ Driver string } // of networks
}

// SpecOf reads the description of a network or a volume. An unreadable description asks for
// nothing.
func SpecOf(description []byte) (s spec) {
	json.Unmarshal(description, &s)
	return s
}

// Directory returns the directory of the host behind a volume, or "" if there is none or if all
// hosts reach it over the network.
func Directory(driver string, options map[string]string) string {
	if ledger.BackingOf(driver, options) != ledger.BackingDirectory {
		return ""
	}
	return options["device"]
}

// Interfaces is the directory in which the kernel lists a machine's network interfaces.
const Interfaces = "/sys/class/net/"

// Parents returns the host's interface on which a network is built, as a path below Interfaces. For
// a VLAN such as eth0.10 that is eth0, because engines create the VLAN's interface themselves.
func (s *spec) Parents() []string {
	parent, _, _ := strings.Cut(s.Options["parent"], ".")
	if parent == "" || strings.Contains(parent, "/") {
		return nil
	}
	return []string{Interfaces + parent}
}
