package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

const (
	// wireGuardCommand makes this program one end of a bare WireGuard tunnel.
	wireGuardCommand = "wireguard-end"
	bareDevice       = "bare"
	barePort         = 51820
	bareMTU          = 1440 // the largest over IPv4 on Ethernet
)

func bareAddress(side int) net.IP  { return net.IPv4(192, 0, 2, byte(1+side)) }
func bareKey(side int) wgtypes.Key { return wgtypes.Key{8, byte(1 + side), 31: 64} }

// startWireGuard gives one of two hosts its end of a tunnel, and says which WireGuard that is.
func startWireGuard(ctx context.Context, side int, hosts way) (_ end, kind string, stop func() error, err error) {
	self, err := os.Executable()
	if err != nil {
		return end{}, "", nil, err
	}
	child := hosts[side].command(ctx, self, wireGuardCommand, strconv.Itoa(side), hosts[1-side].address)
	child.Stderr = os.Stderr
	leash, err := child.StdinPipe()
	said, err2 := child.StdoutPipe()
	if err := errors.Join(err, err2, child.Start()); err != nil {
		return end{}, "", nil, err
	}
	stop = func() error { return errors.Join(leash.Close(), child.Wait()) }
	if kind, err = bufio.NewReader(said).ReadString('\n'); err != nil {
		return end{}, "", nil, fmt.Errorf("start WireGuard: %w", errors.Join(err, stop()))
	}
	return end{hosts[side].namespace, bareAddress(side).String()}, strings.TrimSpace(kind), stop, nil
}

// serveWireGuard keeps a device until standard input ends. As the agent does, it takes the kernel's WireGuard if
// there is one, and otherwise the same version of wireguard-go, here with that library's own tun device and offloads.
func serveWireGuard(number, peer string) error {
	side, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	own, other, endpoint := bareKey(side), bareKey(1-side).PublicKey(), &net.UDPAddr{IP: net.ParseIP(peer), Port: barePort}
	allowed := net.IPNet{IP: bareAddress(1 - side), Mask: net.CIDRMask(32, 32)}
	kind, link := "kernel WireGuard", &netlink.Wireguard{LinkAttrs: netlink.NewLinkAttrs()}
	if link.Name, link.MTU = bareDevice, bareMTU; netlink.LinkAdd(link) == nil {
		defer netlink.LinkDel(link)
		c, err := wgctrl.New()
		if err != nil {
			return err
		}
		defer c.Close()
		peers := []wgtypes.PeerConfig{{PublicKey: other, Endpoint: endpoint, AllowedIPs: []net.IPNet{allowed}}}
		if err := c.ConfigureDevice(bareDevice, wgtypes.Config{PrivateKey: &own, ListenPort: new(barePort), Peers: peers}); err != nil {
			return err
		}
	} else {
		t, err := tun.CreateTUN(bareDevice, bareMTU)
		if err != nil {
			return err
		}
		d := device.NewDevice(t, conn.NewDefaultBind(), device.NewLogger(device.LogLevelSilent, ""))
		defer d.Close()
		settings := fmt.Sprintf("private_key=%x\nlisten_port=%d\npublic_key=%x\nendpoint=%s\nallowed_ip=%s\n", own[:], barePort, other[:], endpoint, &allowed)
		if kind, err = "wireguard-go", errors.Join(d.IpcSet(settings), d.Up()); err != nil {
			return err
		}
	}
	address := &netlink.Addr{IPNet: &net.IPNet{IP: bareAddress(side), Mask: net.CIDRMask(24, 32)}}
	if err := errors.Join(netlink.AddrAdd(link, address), netlink.LinkSetUp(link)); err != nil {
		return err
	}
	fmt.Println(kind)
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}
