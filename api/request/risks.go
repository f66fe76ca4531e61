package request

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"ddocker/api/options"
	"ddocker/settings"
)

// eachUser stands in a path for the name of the user who creates the container.
const eachUser = "{user}"

// Exposure is what a path of the hosts gives to a user who is root in a container.
type Exposure int

// The exposures, from the least to the most.
const (
	ExposesNothing Exposure = iota
	ExposesShared           // files that other users have put there
	ExposesHomes
	ExposesRoot
)

var (
	// secretPaths give root also to those who can only read them, or connect to them.
	secretPaths = []string{
		"/root", "/proc", "/etc/shadow", "/etc/ssh", "/etc/ddocker", "/var/lib/ddocker", "/var/lib/docker", "/var/lib/containerd", "/var/snap/docker",
		"/run/docker.sock", "/run/docker", "/run/containerd", "/run/ddocker", "/run/ddocker.sock", "/run/systemd", "/run/dbus",
	}
	// programPaths have files that root runs or obeys.
	programPaths = []string{"/bin", "/boot", "/etc", "/lib", "/lib64", "/opt", "/run", "/sbin", "/sys", "/usr", "/var/lib/dpkg", "/var/spool"}
	// rootDevices are the starts of the names of devices that have the host's disks or memory.
	rootDevices = []string{"sd", "hd", "vd", "xvd", "nvme", "mmcblk", "md", "dm-", "mapper", "disk", "block", "loop", "mem", "kmem", "port"}
	// rootWords are the words of "allow" that are as good as root.
	rootWords = []string{
		settings.AllowPrivileged, settings.AllowDevices, settings.AllowVolumeOptions, settings.AllowSecurityOpts, settings.AllowAnnotations,
		settings.AllowHostNetwork, settings.AllowHostPID, settings.AllowHostIPC, settings.AllowHostUTS, settings.AllowHostUserns, settings.AllowHostCgroupns,
	}
	rootCapabilities = []string{"ALL", "SYS_ADMIN", "SYS_MODULE", "SYS_RAWIO", "SYS_BOOT", "DAC_READ_SEARCH", "BPF"}
)

// Risk is an entry of a setting that may give users root on the hosts, or the files of other users.
type Risk struct {
	Field, Entry       string
	Exposure           Exposure
	IsPath, IsWritable bool
}

// ListRisks judges each entry of "allow", "bind_roots" and "additional_options". Paths are judged by their names: no host is asked
// where a link leads.
func ListRisks(s settings.Settings) (risks []Risk) {
	for _, word := range s.Allowed() {
		risks = append(risks, Risk{"allow", word, judgeWord(word), false, true})
	}
	for _, root := range s.BindRoots {
		risks = append(risks, Risk{"bind_roots", root, judgePath(root, true), true, true})
	}

	given := ReadHostOptions(s.Options)
	for _, m := range given.listMounts() {
		risks = append(risks, Risk{"additional_options", m.source, judgePath(m.source, m.writable), true, m.writable})
	}
	for _, r := range given.listRights() {
		risks = append(risks, Risk{"additional_options", r.flag, judgeWord(r.word), false, true})
	}
	return risks
}

// Consequence returns a phrase that says what the entry gives to users.
func (r Risk) Consequence() string {
	verb := "read"
	if r.IsWritable {
		verb = "read and change"
	}

	switch r.Exposure {
	case ExposesRoot:
		return "gives every user root access to the hosts"
	case ExposesHomes:
		return "lets every user " + verb + " all other users' home directories, including their ssh keys"
	}
	return "lets every user " + verb + " all files there, whoever owns them"
}

// judgeWord judges a word of "allow".
func judgeWord(word string) Exposure {
	name, value, _ := strings.Cut(word, "=")
	switch {
	case slices.Contains(rootWords, word),
		name == settings.AllowCapability && slices.Contains(rootCapabilities, strings.TrimPrefix(strings.ToUpper(value), "CAP_")),
		name == settings.AllowDevice && isRootDevice(path.Clean(value)),
		name == settings.AllowSecurityOpt && strings.HasPrefix(value, "systempaths"):
		return ExposesRoot
	}
	return ExposesNothing
}

func isRootDevice(name string) bool {
	return name == "/dev" || slices.ContainsFunc(rootDevices, func(start string) bool { return strings.HasPrefix(name, "/dev/"+start) })
}

// judgePath judges a path of the hosts that users can mount.
func judgePath(name string, writable bool) Exposure {
	name = path.Clean(name)
	if IsWithin(name, "/var/run") {
		name = strings.TrimPrefix(name, "/var")
	}
	overlaps := func(other string) bool { return IsWithin(name, other) || IsWithin(other, name) }
	isHomes := func(dir string) bool {
		return slices.Contains([]string{"home", "homes", "users"}, strings.ToLower(strings.TrimRight(path.Base(dir), "0123456789")))
	}
	switch {
	case slices.ContainsFunc(secretPaths, overlaps), isRootDevice(name):
		return ExposesRoot
	case strings.Contains(name, eachUser):
		return ExposesNothing
	case writable && slices.ContainsFunc(programPaths, overlaps):
		return ExposesRoot
	case isHomes(name):
		return ExposesHomes
	case writable, isHomes(path.Dir(name)):
		return ExposesShared
	}
	return ExposesNothing
}

// IsWithin reports whether a clean path is dir or lies below it.
func IsWithin(name, dir string) bool {
	return name == dir || strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}

// HostOptions is what additional_options say about a container's access to its host.
type HostOptions struct {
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

// ReadHostOptions reads the lines of additional_options.
func ReadHostOptions(lines []string) (given HostOptions) {
	_ = json.Unmarshal(ApplyOptions(lines)["HostConfig"], &given) // it is missing if no option is about the host
	return given
}

// ApplyOptions returns the body of a create that has only these options. It is nil if they are invalid: then no container is created.
func ApplyOptions(lines []string) map[string]json.RawMessage {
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

func (o *HostOptions) listMounts() (list []hostMount) {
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

func (o *HostOptions) listRights() (list []right) {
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
