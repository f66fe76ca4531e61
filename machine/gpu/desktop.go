package gpu

import (
	"slices"
	"strings"
)

// atWork is a utilization, in per cent, that a desktop does not keep up.
const atWork = 50

// isDesktopProgram reports whether a program belongs to a desktop by its name, of which the kernel keeps 15
// bytes. Many of these also open the GPU for computing, to encode or decode video.
func isDesktopProgram(command string) bool {
	switch command {
	case "X", "Xorg", "Xwayland", "gnome-shell", "gnome-remote-de", "kwin_x11", "kwin_wayland", "plasmashell", "cinnamon",
		"xfwm4", "sway", "Hyprland", "cosmic-comp", "nautilus", "snapd-desktop-i", "xdg-desktop-por",
		"firefox", "firefox-bin", "firefox-esr", "RDD Process", "chrome", "chromium", "chromium-browse", "msedge", "brave", "code",
		"nxnode.bin", "sunshine", "rustdesk", "anydesk", "dcvagent":
		return true
	}
	return false
}

// isComputingProgram reports whether a program is one with which people compute, by its name.
func isComputingProgram(command string) bool {
	return slices.ContainsFunc([]string{"python", "ipython", "pt_main_thread", "ray::", "julia", "MATLAB", "blender"},
		func(start string) bool { return strings.HasPrefix(command, start) })
}

// markDesktops sets Desktop in the processes of a GPU. Draws has the PIDs of those that draw.
//
// NVML does not tell a video player from a simulation with a window: both draw and compute. So an unknown
// program of that kind belongs to the desktop if it runs outside containers with little memory, unless the
// GPU is at work and no other process accounts for that.
func markDesktops(all []Process, draws map[int]bool, utilization int) {
	var unknown []*Process
	explained := false
	for i := range all {
		p := &all[i]
		small := p.Memory < desktopMemory
		p.Desktop = isDesktopProgram(p.Command) && (draws[p.PID] || small)
		switch {
		case p.Bystander():
		case draws[p.PID] && small && p.Container == "" && !isComputingProgram(p.Command):
			unknown = append(unknown, p)
		default:
			explained = true
		}
	}
	for _, p := range unknown {
		p.Desktop = explained || utilization < atWork
	}
}
