package mesh

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"ddocker/internal/durable"
)

// Ability tries the devices in a namespace that ends at once, and makes the host's key if it has
// none. It opens no port. Only a good answer is remembered, so a remedy needs no restart.
func (m *Mesh) Ability() Ability {
	m.abilityMu.Lock()
	defer m.abilityMu.Unlock()
	if m.ability.Key != "" {
		return m.ability
	}
	if os.Geteuid() != 0 {
		return Ability{Unable: "its agent does not run as root; start it with: sudo systemctl enable --now ddocker"}
	}
	var t trial
	t.namespace = inNewNamespace(func() error {
		// A device that is down has no socket.
		t.vxlan = netlink.LinkAdd(&netlink.Vxlan{LinkAttrs: newAttrs(portName(1)), VxlanId: 1})
		if t.wireGuard = netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: newAttrs(tunnelName)}); t.wireGuard != nil {
			var fd int
			if fd, t.tun = openTun(); t.tun == nil {
				unix.Close(fd)
			}
		}
		return nil
	})
	if why := t.judge(); why != "" {
		return Ability{Unable: why}
	}
	key, err := m.loadKey()
	if err != nil {
		return Ability{Unable: fmt.Sprintf("its agent cannot keep a WireGuard key (%v); check the disk of its data directory", err)}
	}
	m.key, m.ability = key, Ability{Key: key.PublicKey().String(), Userspace: t.wireGuard != nil}
	return m.ability
}

// trial has the errors of making each thing.
type trial struct{ namespace, vxlan, wireGuard, tun error }

// judge returns why the host cannot take part, or "".
func (t trial) judge() string {
	switch {
	case t.namespace != nil:
		return fmt.Sprintf("its agent cannot make a network namespace (%v); give it CAP_SYS_ADMIN, and remove RestrictNamespaces= from its unit", t.namespace)
	case errors.Is(t.vxlan, unix.EPERM):
		return "its agent may not make network devices; give it CAP_NET_ADMIN"
	case t.vxlan != nil:
		return fmt.Sprintf("its kernel has no VXLAN (%v); run there: sudo modprobe vxlan", t.vxlan)
	case t.wireGuard != nil && t.tun != nil:
		return fmt.Sprintf("its kernel has no WireGuard, and /dev/net/tun does not work (%v); run there: sudo modprobe wireguard || sudo modprobe tun", t.tun)
	}
	return ""
}

// loadKey replaces a missing or damaged key. Peers get the new one with their next plan.
func (m *Mesh) loadKey() (wgtypes.Key, error) {
	text, err := os.ReadFile(m.keyFile)
	if err == nil {
		if key, err := wgtypes.ParseKey(strings.TrimSpace(string(text))); err == nil && key != (wgtypes.Key{}) {
			return key, nil
		}
		m.log.Warn("the WireGuard key is damaged; making a new one", "file", m.keyFile)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return wgtypes.Key{}, err
	}
	key, err := wgtypes.GeneratePrivateKey()
	if err != nil {
		return key, err
	}
	return key, durable.Write(m.keyFile, []byte(key.String()+"\n"))
}
