package images

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

// buildFields maps parameters of a build's query to the fields of HostConfig that mean the same.
func buildFields() map[string]string {
	return map[string]string{
		"cgroupparent": "CgroupParent", "cpushares": "CpuShares", "isolation": "Isolation", "memory": "Memory", "memswap": "MemorySwap",
		"networkmode": "NetworkMode", "securityopt": "SecurityOpt", "ulimits": "Ulimits",
	}
}

// buildFree returns the parameters of a build's query that every user may set to any value.
func buildFree() []string {
	return []string{
		"dockerfile", "t", "extrahosts", "remote", "q", "nocache", "cachefrom", "pull", "rm", "forcerm", "cpusetcpus", "cpusetmems",
		"cpuperiod", "cpuquota", "buildargs", "shmsize", "squash", "labels", "platform", "target", "outputs", "version", "session", "buildid",
	}
}

// admitBuild refuses a build if users may not build, or if its query asks for something that the
// caller may not have.
func (a *Images) admitBuild(c *fleet.Call) error {
	g := a.GateOf(c)
	if g == nil {
		return nil
	}
	if !g.Settings.Allows(settings.AllowBuild) {
		return admission.Refused("build", "", settings.AllowBuild)
	}
	if c.Row.Path != wire.PathBuild {
		return nil
	}
	fields := map[string]json.RawMessage{}
	for key, values := range c.URL.Query() {
		value := strings.Join(values, "")
		field, known := buildFields()[key]
		switch {
		case value == "" || slices.Contains(buildFree(), key):
		case !known:
			return admission.Refused(key, value, "")
		case len(values) > 1 && field != "SecurityOpt":
			return wire.Invalid("%s is given twice", key)
		default:
			var err error
			if fields[field], err = buildField(field, values); err != nil {
				return err
			}
		}
	}
	if err := g.Admit(admission.Admission{Check: admission.Swap, Fields: admission.HostRules()}, "", wire.Raw(fields)); err != nil {
		return err
	}
	return a.admitBuildNetwork(c)
}

// buildField converts a query's values to the JSON of a field in a body.
func buildField(field string, values []string) (json.RawMessage, error) {
	switch field {
	case "SecurityOpt":
		return wire.Raw(values), nil
	case "Ulimits", "CpuShares", "Memory", "MemorySwap":
		if !json.Valid([]byte(values[0])) {
			return nil, admission.WrongType(field)
		}
		value, err := wire.Tidy(json.RawMessage(values[0]), wire.Shape{reflect.TypeFor[[]*container.Ulimit]()})
		if err != nil {
			return nil, wire.Invalid("read the request: in %s: %s", field, err)
		}
		return value, nil
	}
	return wire.Raw(values[0]), nil
}

// admitBuildNetwork refuses a build on the network of a container, or on a network that belongs to
// someone else.
func (a *Images) admitBuildNetwork(c *fleet.Call) error {
	mode := c.URL.Query().Get("networkmode")
	if strings.HasPrefix(mode, admission.ModeContainer) {
		return admission.Refused("networkmode", mode, "")
	}
	if mode == "" || mode == "default" || slices.Contains(wire.Predefined, mode) {
		return nil
	}
	return a.objects.CheckObjectUse(c, ledger.Network, mode)
}
