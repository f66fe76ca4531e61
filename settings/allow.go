package settings

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// Visibilities: what users see of other users' objects.
const (
	VisibleAll = "all"
	VisibleOwn = "own"
)

// Additional rights of users: the words of the list "allow". AllowBuild is the default.
const (
	AllowBuild          = "build"           // build images
	AllowPrivileged     = "privileged"      // containers and exec with all rights of the host
	AllowDevices        = "devices"         // all devices except NVIDIA's GPUs, and rules for devices
	AllowHostNetwork    = "host-network"    // the host's namespaces
	AllowHostPID        = "host-pid"        //
	AllowHostIPC        = "host-ipc"        //
	AllowHostUTS        = "host-uts"        //
	AllowHostUserns     = "host-userns"     //
	AllowHostCgroupns   = "host-cgroupns"   //
	AllowCgroupParent   = "cgroup-parent"   // a parent cgroup on the host
	AllowSysctls        = "sysctls"         // all sysctls
	AllowSecurityOpts   = "security-opts"   // other profiles of seccomp, AppArmor and SELinux, and paths that engines mask
	AllowVolumeOptions  = "volume-options"  // options of volumes, which can mount any path of the host
	AllowNetworkOptions = "network-options" // options of networks and endpoints
	AllowSubnets        = "subnets"         // addresses of networks, which may belong to others
	AllowAnnotations    = "annotations"     // of containers, for their runtime
	AllowPriority       = "priority"        // precedence over others' containers for cores, disks and memory
	AllowSwap           = "swap"            // more swap than memory
	AllowRDMA           = "rdma"            // the devices of InfiniBand and RoCE, and locked memory without a limit
)

// Rights that need a name, as in "cap-add=SYS_PTRACE".
const (
	AllowCapability    = "cap-add"
	AllowDevice        = "device"
	AllowSysctl        = "sysctl"
	AllowSecurityOpt   = "security-opt"
	AllowRuntime       = "runtime"
	AllowLogDriver     = "log-driver"
	AllowVolumeDriver  = "volume-driver"
	AllowNetworkDriver = "network-driver"
)

// Allowances returns all words of the list "allow".
func Allowances() []string { return slices.Concat(bareAllowances(), namedAllowances()) }

// bareAllowances returns the words that stand alone.
func bareAllowances() []string {
	return []string{
		AllowBuild, AllowPrivileged, AllowDevices, AllowHostNetwork, AllowHostPID, AllowHostIPC, AllowHostUTS,
		AllowHostUserns, AllowHostCgroupns, AllowCgroupParent, AllowSysctls, AllowSecurityOpts, AllowVolumeOptions,
		AllowNetworkOptions, AllowSubnets, AllowAnnotations, AllowPriority, AllowSwap, AllowRDMA,
	}
}

// namedAllowances returns the words that need a name.
func namedAllowances() []string {
	return []string{
		AllowCapability, AllowDevice, AllowSysctl, AllowSecurityOpt, AllowRuntime, AllowLogDriver, AllowVolumeDriver, AllowNetworkDriver,
	}
}

// defaultAllow returns the rights of users if the settings have no list "allow".
func defaultAllow() []string { return []string{AllowBuild} }

// Allowed returns the additional rights of users.
func (s Settings) Allowed() []string {
	if s.Allow == nil {
		return defaultAllow()
	}
	return s.Allow
}

// Allows reports whether users have the right.
func (s Settings) Allows(word string) bool { return slices.Contains(s.Allowed(), word) }

// ownRoot is the placeholder for the user's name in BindRoots.
const ownRoot = "{user}"

// Roots returns the directories of the hosts below which the user may mount.
func (s Settings) Roots(user string) (roots []string) {
	for _, root := range s.BindRoots {
		if strings.Contains(root, ownRoot) && !ValidUser(user) {
			continue
		}
		roots = append(roots, strings.ReplaceAll(root, ownRoot, user))
	}
	return roots
}

func (r *reader) visibility(c cursor) string {
	switch v := c.string(); v {
	case VisibleAll, "":
		return "" // equal settings have equal JSON
	case VisibleOwn:
		return v
	default:
		c.fail("must be %q or %q", VisibleAll, VisibleOwn)
		return ""
	}
}

func (r *reader) stopped(c cursor) string {
	v := cmp.Or(strings.ToLower(c.string()), StoppedRests)
	if v != StoppedRests && v != StoppedHolds {
		c.fail("must be %q or %q", StoppedRests, StoppedHolds)
	}
	return v
}

func (r *reader) root(c cursor) string {
	root := c.string()
	switch {
	case root == "":
	case !path.IsAbs(root) || path.Clean(root) != root:
		c.fail("must be the absolute path of a directory, without . and .. and without a slash at its end")
	case root == "/":
		c.fail("would give users access to all files of every host: make them admins instead")
	case strings.ContainsAny(strings.ReplaceAll(root, ownRoot, ""), "{}*?:"):
		c.fail("cannot contain { } * ? or :, except in %s, which stands for the user's name", ownRoot)
	}
	return root
}

func (r *reader) allowance(c cursor) string {
	text := c.string()
	name, value, named := strings.Cut(text, "=")
	switch {
	case text == "" || !named && slices.Contains(bareAllowances(), text):
	case named && slices.Contains(namedAllowances(), name):
		if value == "" {
			c.fail("%q needs a name after the =", text)
		}
	case !named && slices.Contains(namedAllowances(), name):
		c.fail("%q needs a name, such as %q", text, text+"=…")
	case r.full():
		c.fail("unknown allowance")
	default:
		c.fail("unknown allowance %q (%s)", text, suggest(name, Allowances()))
	}
	return text
}

// allow reads the list of additional rights. It returns the default list as nil, so that equal
// settings have equal JSON.
func (r *reader) allow(c cursor) []string {
	list := []string{}
	c.elements(func(_ int, c cursor) { list = append(list, r.allowance(c)) })
	if slices.Equal(list, defaultAllow()) {
		return nil
	}
	return list
}
