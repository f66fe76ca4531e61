package admission

import (
	"maps"

	"ddocker/settings"
)

// CreateRules returns the rules for the body that creates a container.
func CreateRules() map[string]Admission {
	rules := ConfigRules()
	rules["HostConfig"] = Admission{Check: Swap, Fields: HostRules()}
	rules["NetworkingConfig"] = Admission{Fields: map[string]Admission{
		"EndpointsConfig": {Check: endpointNames, each: &Admission{Fields: endpointRules()}},
	}}
	return rules
}

// ConfigRules returns the rules for what is inside a container. It concerns only its user.
func ConfigRules() map[string]Admission {
	return all(
		"Hostname", "Domainname", "User", "AttachStdin", "AttachStdout", "AttachStderr", "ExposedPorts", "Tty", "OpenStdin", "StdinOnce",
		"Env", "Cmd", "Healthcheck", "ArgsEscaped", "Image", "Volumes", "WorkingDir", "Entrypoint", "NetworkDisabled", "MacAddress",
		"OnBuild", "Labels", "StopSignal", "StopTimeout", "Shell",
		"Memory", "MemorySwap", "CpusetCpus", "Cpuset", // allowed only in HostConfig: a create is refused later, for admins too
	)
}

// all returns rules that admit any value of the fields.
func all(fields ...string) map[string]Admission {
	rules := map[string]Admission{}
	for _, field := range fields {
		rules[field] = free()
	}
	return rules
}

// HostRules returns the rules for the HostConfig of a create.
func HostRules() map[string]Admission {
	rules := all(
		"ContainerIDFile", "PortBindings", "AutoRemove", "ConsoleSize", "CapDrop", "Dns", "DnsOptions", "DnsSearch", "ExtraHosts",
		"GroupAdd", "PublishAllPorts", "ReadonlyRootfs", "Tmpfs", "ShmSize", "Umask", "Init",
		"VolumesFrom", "Links", // whether the user may use these containers is checked later
		"DeviceRequests", // the ledger decides about these
	)
	maps.Copy(rules, ResourceRules())
	maps.Copy(rules, map[string]Admission{
		"Binds":         list(checkText(bind)),
		"LogConfig":     {Check: logging},
		"NetworkMode":   checkText(NetworkMode),
		"VolumeDriver":  oneOf(settings.AllowVolumeDriver, "local"),
		"Annotations":   {Check: annotations},
		"CapAdd":        list(checkText(capability)),
		"CgroupnsMode":  namespace(settings.AllowHostCgroupns, "private"),
		"IpcMode":       namespace(settings.AllowHostIPC, "none", "private", "shareable", ModeContainer),
		"PidMode":       namespace(settings.AllowHostPID, ModeContainer),
		"UTSMode":       namespace(settings.AllowHostUTS),
		"UsernsMode":    namespace(settings.AllowHostUserns),
		"OomScoreAdj":   between(0, 1000, settings.AllowPriority),
		"Privileged":    with(settings.AllowPrivileged),
		"SecurityOpt":   list(checkText(securityOpt)),
		"StorageOpt":    keysOf("", "", "size"),
		"Sysctls":       keysOf("", settings.AllowSysctl),
		"Runtime":       oneOf(settings.AllowRuntime, "runc", "io.containerd.runc.v2", "nvidia", "nvidia-cdi", "nvidia-legacy"),
		"Isolation":     oneOf("", "default"),
		"Mounts":        list(Admission{Check: mountSource, Fields: mountRules()}),
		"MaskedPaths":   nullWith(settings.AllowSecurityOpts),
		"ReadonlyPaths": nullWith(settings.AllowSecurityOpts),
	})
	return rules
}

// ResourceRules returns the rules for what a container may use up. They are also for the body that
// changes its limits. How much memory and how many cores it gets is decided by the ledger.
func ResourceRules() map[string]Admission {
	rules := all(
		"Memory", "NanoCpus", "CpuPeriod", "CpuQuota", "CpusetCpus", "CpusetMems", "KernelMemory", "KernelMemoryTCP", "MemoryReservation",
		"MemorySwappiness", "PidsLimit", "RestartPolicy",
		"MemorySwap", // checked by Swap
		"BlkioDeviceReadBps", "BlkioDeviceWriteBps", "BlkioDeviceReadIOps", "BlkioDeviceWriteIOps",
	)
	maps.Copy(rules, map[string]Admission{
		"CpuShares":          between(0, 1024, settings.AllowPriority),
		"CgroupParent":       with(settings.AllowCgroupParent),
		"BlkioWeight":        between(0, 500, settings.AllowPriority),
		"BlkioWeightDevice":  with(settings.AllowPriority),
		"CpuRealtimePeriod":  with(settings.AllowPriority),
		"CpuRealtimeRuntime": with(settings.AllowPriority),
		"Devices": list(Admission{Fields: map[string]Admission{
			"PathOnHost": checkText(device), "PathInContainer": free(), "CgroupPermissions": free(),
		}}),
		"DeviceCgroupRules": {Check: deviceRules},
		"OomKillDisable":    with(settings.AllowPriority),
		"Ulimits": list(Admission{Fields: map[string]Admission{
			"Name": checkText(ulimit), "Soft": free(), "Hard": free(),
		}}),
	})
	return rules
}

// mountRules returns the rules for one element of Mounts.
func mountRules() map[string]Admission {
	rules := all("Target", "ReadOnly", "Consistency", "TmpfsOptions", "ImageOptions", "Source" /* checked by mountSource */)
	rules["Type"] = oneOf("", MountBind, mountVolume, "tmpfs", "image")
	bindOptions := all("NonRecursive", "CreateMountpoint", "ReadOnlyNonRecursive", "ReadOnlyForceRecursive")
	bindOptions["Propagation"] = oneOf("", "private", "rprivate", "slave", "rslave")
	rules["BindOptions"] = Admission{Fields: bindOptions}
	volumeOptions := all("NoCopy", "Labels", "Subpath")
	volumeOptions["DriverConfig"] = Admission{Fields: map[string]Admission{
		"Name": oneOf(settings.AllowVolumeDriver, "local"), "Options": with(settings.AllowVolumeOptions),
	}}
	rules["VolumeOptions"] = Admission{Fields: volumeOptions}
	return rules
}

// endpointRules returns the rules for a container's endpoint on a network. They admit the fields
// that engines fill in themselves and ignore in a request.
func endpointRules() map[string]Admission {
	rules := all(
		"IPAMConfig", "Aliases", "GwPriority", "MacAddress",
		"Links", // whether the user may use these containers is checked later
		"Gateway", "IPAddress", "IPPrefixLen", "IPv6Gateway", "GlobalIPv6Address", "GlobalIPv6PrefixLen",
	)
	rules["DriverOpts"] = with(settings.AllowNetworkOptions)
	return rules
}

// ExecRules returns the rules for the body that creates an exec session.
func ExecRules() map[string]Admission {
	rules := all("User", "Tty", "ConsoleSize", "AttachStdin", "AttachStdout", "AttachStderr", "DetachKeys", "Env", "WorkingDir", "Cmd", "Detach")
	rules["Privileged"] = with(settings.AllowPrivileged)
	return rules
}

// VolumeRules returns the rules for the body that creates a volume.
func VolumeRules() map[string]Admission {
	rules := all("Name", "Labels")
	rules["Driver"] = oneOf(settings.AllowVolumeDriver, "local")
	rules["DriverOpts"] = with(settings.AllowVolumeOptions)
	return rules
}

// NetworkRules returns the rules for the body that creates a network.
func NetworkRules() map[string]Admission {
	rules := all("Name", "CheckDuplicate", "EnableIPv4", "EnableIPv6", "Internal", "Attachable", "Labels")
	rules["Driver"] = oneOf(settings.AllowNetworkDriver, "bridge")
	rules["Scope"] = oneOf("", "local")
	rules["IPAM"] = Admission{Fields: map[string]Admission{
		"Driver": oneOf("", "default"), "Options": with(settings.AllowNetworkOptions), "Config": with(settings.AllowSubnets),
	}}
	rules["Options"] = keysOf(settings.AllowNetworkOptions, "",
		"com.docker.network.driver.mtu", "com.docker.network.bridge.enable_icc", "com.docker.network.bridge.enable_ip_masquerade",
		"com.docker.network.container_iface_prefix")
	return rules
}

// ConnectRules returns the rules for the body that connects a container to a network.
func ConnectRules() map[string]Admission {
	rules := all("Container", "Force")
	rules["EndpointConfig"] = Admission{Fields: endpointRules()}
	return rules
}
