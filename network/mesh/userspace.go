package mesh

import (
	"encoding/hex"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// userspace is wireguard-go in this process. It has no control socket, and its device ends with it.
type userspace struct {
	device *device.Device
	tun    *batchingTun
}

func startUserspace(n namespace, mtu int, log *slog.Logger) (*userspace, error) {
	var t *batchingTun
	err := n.run(func() (err error) {
		t, err = newBatchingTun(mtu)
		return err
	})
	if err != nil {
		return nil, err
	}
	// It reports every packet that it cannot send.
	logger := &device.Logger{Verbosef: device.DiscardLogf, Errorf: func(format string, args ...any) {
		log.Debug("wireguard-go", "error", fmt.Sprintf(format, args...))
	}}
	return &userspace{device.NewDevice(t, conn.NewDefaultBind(), logger), t}, nil
}

func (u *userspace) stop() {
	u.device.Close()
	close(u.tun.events) // not in the tun's Close, which wireguard-go may call during a setMTU
}

// ConfigureDevice also opens the UDP port, in the namespace of the calling thread.
func (u *userspace) ConfigureDevice(_ string, c wgtypes.Config) error {
	var b strings.Builder
	if c.PrivateKey != nil {
		fmt.Fprintf(&b, "private_key=%x\n", c.PrivateKey[:])
	}
	if c.ListenPort != nil {
		fmt.Fprintf(&b, "listen_port=%d\n", *c.ListenPort)
	}
	for _, p := range c.Peers {
		fmt.Fprintf(&b, "public_key=%x\n", p.PublicKey[:])
		if p.Remove {
			b.WriteString("remove=true\n")
		}
		if p.Endpoint != nil {
			fmt.Fprintf(&b, "endpoint=%s\n", p.Endpoint)
		}
		if p.PersistentKeepaliveInterval != nil {
			fmt.Fprintf(&b, "persistent_keepalive_interval=%d\n", *p.PersistentKeepaliveInterval/time.Second)
		}
		if p.ReplaceAllowedIPs {
			b.WriteString("replace_allowed_ips=true\n")
		}
		for _, allowed := range p.AllowedIPs {
			fmt.Fprintf(&b, "allowed_ip=%s\n", &allowed)
		}
	}
	if err := u.device.IpcSet(b.String()); err != nil {
		return err
	}
	return u.device.Up() // a failure resets the port, so the next Apply comes here again
}

// Device reads the settings that this package uses. wgctrl can read them only from a socket on disk.
func (u *userspace) Device(string) (*wgtypes.Device, error) {
	text, err := u.device.IpcGet()
	if err != nil {
		return nil, err
	}
	d := &wgtypes.Device{}
	var p *wgtypes.Peer
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch name {
		case "private_key":
			_, err = hex.Decode(d.PrivateKey[:], []byte(value))
			d.PublicKey = d.PrivateKey.PublicKey()
		case "listen_port":
			d.ListenPort, err = strconv.Atoi(value)
		case "public_key":
			d.Peers = append(d.Peers, wgtypes.Peer{})
			p = &d.Peers[len(d.Peers)-1]
			_, err = hex.Decode(p.PublicKey[:], []byte(value))
		case "endpoint":
			var endpoint netip.AddrPort
			endpoint, err = netip.ParseAddrPort(value)
			p.Endpoint = net.UDPAddrFromAddrPort(endpoint)
		case "allowed_ip":
			var allowed netip.Prefix
			allowed, err = netip.ParsePrefix(value)
			p.AllowedIPs = append(p.AllowedIPs, *toIPNet(allowed.Addr(), allowed.Bits()))
		case "persistent_keepalive_interval":
			p.PersistentKeepaliveInterval, err = time.ParseDuration(value + "s")
		case "rx_bytes":
			p.ReceiveBytes, err = strconv.ParseInt(value, 10, 64)
		case "last_handshake_time_sec":
			var seconds int64
			if seconds, err = strconv.ParseInt(value, 10, 64); seconds > 0 {
				p.LastHandshakeTime = time.Unix(seconds, 0)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("wireguard-go's %s: %w", name, err)
		}
	}
	return d, nil
}
