package doctor

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"ddocker/api/options"
	"ddocker/settings"
)

// Settings that make users root on the hosts, or give them all homes, are complaints. A directory that users share may be
// just what the lab wants, so that is a note. Paths are judged by their names: no host is asked where a link leads.

// eachUser stands in a path for the name of the user who creates the container.
const eachUser = "{user}"

// exposure is what a path of the hosts gives to a user who is root in a container.
type exposure int

const (
	exposesNothing exposure = iota
	exposesShared           // files that other users have put there
	exposesHomes
	exposesRoot
)

var (
	// secretPaths give root also to those who can only read them, or connect to them.
	secretPaths = []string{
		"/root", "/proc", "/etc/shadow", "/etc/ssh", "/etc/ddocker", "/var/lib/ddocker", "/var/lib/docker", "/var/lib/containerd", "/var/snap/docker",
		"/run/docker.sock", "/run/docker", "/run/containerd", "/run/ddocker", "/run/ddocker.sock", "/run/systemd", "/run/dbus",
	}
	// systemPaths have files that root runs or obeys.
	systemPaths = []string{"/bin", "/boot", "/etc", "/lib", "/lib64", "/opt", "/run", "/sbin", "/sys", "/usr", "/var/lib/dpkg", "/var/spool"}
	// rootDevices are the starts of the names of devices that have the host's disks or memory.
	rootDevices = []string{"sd", "hd", "vd", "xvd", "nvme", "mmcblk", "md", "dm-", "mapper", "disk", "block", "loop", "mem", "kmem", "port"}
	// rootWords are the words of "allow" that are as good as root.
	rootWords = []string{
		settings.AllowPrivileged, settings.AllowDevices, settings.AllowVolumeOptions, settings.AllowSecurityOpts, settings.AllowAnnotations,
		settings.AllowHostNetwork, settings.AllowHostPID, settings.AllowHostIPC, settings.AllowHostUTS, settings.AllowHostUserns, settings.AllowHostCgroupns,
	}
	rootCapabilities = []string{"ALL", "SYS_ADMIN", "SYS_MODULE", "SYS_RAWIO", "SYS_BOOT", "DAC_READ_SEARCH", "BPF"}
)

// riskySettings names each setting that gives users root on the hosts, or the files of other users.
func riskySettings(c *Cluster) (found []complaint) {
	report := func(field, what string, is exposure, writable bool) {
		verb := "read"
		if writable {
			verb = "read and change"
		}
		x := complaint{Advice: fmt.Sprintf(`remove it from %q with "ddocker config edit"; existing containers keep it`, field)}
		switch is {
		case exposesNothing:
			return
		case exposesRoot:
			x.Problem = "gives every user root access to the hosts"
		case exposesHomes:
			x.Problem = "lets every user " + verb + " all other users' home directories, including their ssh keys"
			x.Advice += `. With "bind_roots": ["/home/{user}"], users can mount only their own home directory`
		case exposesShared:
			x.Problem, x.Note = "lets every user "+verb+" all files there, whoever owns them", true
			x.Advice = "unless that is wanted, " + x.Advice
		}
		x.Problem = fmt.Sprintf("%q in the setting %s %s", what, field, x.Problem)
		found = append(found, x)
	}
	reportPath := func(field, name string, writable bool) {
		is := judgePath(name, writable)
		if where := findDataDir(c, name); where != "" && is != exposesRoot {
			report(field, name, exposesRoot, writable)
			found[len(found)-1].Problem += ": " + where
			return
		}
		report(field, name, is, writable)
	}
	for _, word := range c.Settings.Allowed() {
		report("allow", word, judgeWord(word), true)
	}
	for _, root := range c.Settings.BindRoots {
		reportPath("bind_roots", root, true)
	}
	given := readOptions(c.Settings.Options)
	for _, m := range given.listMounts() {
		reportPath("additional_options", m.source, m.writable)
	}
	for _, r := range given.listRights() {
		report("additional_options", r.flag, judgeWord(r.word), true)
	}
	return found
}

// judgeWord judges a word of "allow".
func judgeWord(word string) exposure {
	name, value, _ := strings.Cut(word, "=")
	switch {
	case slices.Contains(rootWords, word),
		name == settings.AllowCapability && slices.Contains(rootCapabilities, strings.TrimPrefix(strings.ToUpper(value), "CAP_")),
		name == settings.AllowDevice && isRootDevice(path.Clean(value)),
		name == settings.AllowSecurityOpt && strings.HasPrefix(value, "systempaths"):
		return exposesRoot
	}
	return exposesNothing
}

func isRootDevice(name string) bool {
	return name == "/dev" || slices.ContainsFunc(rootDevices, func(start string) bool { return strings.HasPrefix(name, "/dev/"+start) })
}

// judgePath judges a path of the hosts that users can mount.
func judgePath(name string, writable bool) exposure {
	name = path.Clean(name)
	if isWithin(name, "/var/run") {
		name = strings.TrimPrefix(name, "/var")
	}
	overlaps := func(other string) bool { return isWithin(name, other) || isWithin(other, name) }
	isHomes := func(dir string) bool {
		return slices.Contains([]string{"home", "homes", "users"}, strings.ToLower(strings.TrimRight(path.Base(dir), "0123456789")))
	}
	switch {
	case slices.ContainsFunc(secretPaths, overlaps), isRootDevice(name):
		return exposesRoot
	case strings.Contains(name, eachUser):
		return exposesNothing
	case writable && slices.ContainsFunc(systemPaths, overlaps):
		return exposesRoot
	case isHomes(name):
		return exposesHomes
	case writable, isHomes(path.Dir(name)):
		return exposesShared
	}
	return exposesNothing
}

// findDataDir names a directory of an engine or an agent that a path overlaps. It returns "" if no host reports one.
func findDataDir(c *Cluster, name string) string {
	name = path.Clean(name)
	for _, h := range c.reporting() {
		for _, dir := range h.DataDirs {
			if dir = path.Clean(dir); isWithin(name, dir) || isWithin(dir, name) {
				return fmt.Sprintf("host %s keeps the data of Docker or ddocker in %s", h.Name, dir)
			}
		}
	}
	return ""
}

// isWithin reports whether a clean path is dir or lies below it.
func isWithin(name, dir string) bool {
	return name == dir || strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}

// hostOptions is what additional_options say about a container's access to its host.
type hostOptions struct {
	Binds  []string
	Mounts []struct {
		Type, Source  string
		ReadOnly      bool
		VolumeOptions struct {
			DriverConfig struct{ Options map[string]string }
		}
	}
	Devices                                                          []struct{ PathOnHost string }
	CapAdd, SecurityOpt, DeviceCgroupRules                           []string
	NetworkMode, PidMode, IpcMode, UTSMode, UsernsMode, CgroupnsMode string
	Privileged                                                       bool
}

func readOptions(lines []string) (given hostOptions) {
	_ = json.Unmarshal(applyOptions(lines)["HostConfig"], &given) // it is missing if no option is about the host
	return given
}

// applyOptions returns the body of a create that has only these options. It is nil if they are invalid: then no container is created.
func applyOptions(lines []string) map[string]json.RawMessage {
	overlay, err := options.ParseFor(lines, func(name string, _ bool) (string, bool) {
		switch name {
		case "USER", "LOGNAME":
			return eachUser, true
		case "UID", "GID":
			return "1000", true
		}
		return "/home/" + eachUser, true // HOME, or a path that must lie in the user's bind_roots
	})
	if body := (map[string]json.RawMessage{}); err == nil && overlay.Apply(body) == nil {
		return body
	}
	return nil
}

type hostMount struct {
	source   string
	writable bool
}

func (o *hostOptions) listMounts() (list []hostMount) {
	for _, bind := range o.Binds {
		parts := append(strings.Split(bind, ":"), "")
		list = append(list, hostMount{parts[0], !slices.Contains(strings.Split(parts[2], ","), "ro")})
	}
	for _, m := range o.Mounts {
		list = append(list, hostMount{cmp.Or(m.VolumeOptions.DriverConfig.Options["device"], m.Source), !m.ReadOnly})
	}
	return slices.DeleteFunc(list, func(m hostMount) bool { return !path.IsAbs(m.source) })
}

// right is a flag of additional_options, and the word of "allow" that gives users the same.
type right struct{ flag, word string }

func (o *hostOptions) listRights() (list []right) {
	if o.Privileged {
		list = append(list, right{"--privileged", settings.AllowPrivileged})
	}
	for _, namespace := range []struct{ flag, mode string }{
		{"network", o.NetworkMode}, {"pid", o.PidMode}, {"ipc", o.IpcMode}, {"uts", o.UTSMode}, {"userns", o.UsernsMode}, {"cgroupns", o.CgroupnsMode},
	} {
		if namespace.mode == "host" {
			list = append(list, right{"--" + namespace.flag + " host", "host-" + namespace.flag})
		}
	}
	for _, name := range o.CapAdd {
		list = append(list, right{"--cap-add " + name, settings.AllowCapability + "=" + name})
	}
	for _, option := range o.SecurityOpt {
		list = append(list, right{"--security-opt " + option, settings.AllowSecurityOpt + "=" + option})
	}
	for _, d := range o.Devices {
		list = append(list, right{"--device " + d.PathOnHost, settings.AllowDevice + "=" + d.PathOnHost})
	}
	for _, rule := range o.DeviceCgroupRules {
		if !strings.HasPrefix(rule, "c ") || strings.HasPrefix(rule, "c *") || strings.HasPrefix(rule, "c 1:") { // disks, or memory
			list = append(list, right{"--device-cgroup-rule " + rule, settings.AllowDevices})
		}
	}
	return list
}
