package isolation

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	rawlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Group is the device group of a port. A new port has 0.
type Group uint32

const (
	// ownerBits is the number of low bits in a group that stand for the owner. The rest is groupTag, which tells our groups from others.
	ownerBits = 28
	ownerMask = 1<<ownerBits - 1
	groupTag  = 6 << ownerBits

	// portPrefix begins the name of every port that an engine makes. A bridge may have others, such as the host's network card.
	portPrefix = "veth"
)

// GroupOf returns the group of a user's containers, or with "" of those without an owner. It is a hash, so that the groups
// which an earlier agent has given stay right.
func GroupOf(owner string) Group {
	sum := sha256.Sum256([]byte(owner))
	return Group(groupTag | binary.BigEndian.Uint32(sum[:])&ownerMask)
}

// Port is the host's end of a container's link to the bridge.
type Port struct {
	Index int // the kernel does not use it again
	Group Group
	// Address is the IPv4 address of the other end. It is zero until the engine has set that up.
	Address netip.Addr
}

// Ports returns the ports of a bridge. It looks up only the addresses of those that isKnown rejects.
func (*Guard) Ports(bridge string, isKnown func(index int) bool) (ports []Port, err error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list network devices: %w", err)
	}

	master := -1
	for _, link := range links {
		if link.Attrs().Name == bridge {
			master = link.Attrs().Index
		}
	}

	for _, link := range links {
		device := link.Attrs()
		if device.MasterIndex != master || !strings.HasPrefix(device.Name, portPrefix) {
			continue
		}

		port := Port{Index: device.Index, Group: Group(device.Group)}
		if device.NetNsID >= 0 && !isKnown(port.Index) {
			if port.Address, err = readAddress(device.NetNsID, device.ParentIndex); err != nil {
				return nil, fmt.Errorf("read the address behind %s: %w", device.Name, err)
			}
		}
		ports = append(ports, port)
	}
	return ports, nil
}

// readAddress returns the first IPv4 address of a device in another namespace, or zero.
func readAddress(namespace, device int) (ip netip.Addr, err error) {
	// Without strict checks the kernel would ignore the namespace.
	conn, err := rawlink.Dial(unix.NETLINK_ROUTE, &rawlink.Config{Strict: true})
	if err != nil {
		return ip, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()

	request, err := binary.Append(nil, binary.NativeEndian, struct {
		unix.IfAddrmsg
		unix.RtAttr
		namespace int32
	}{unix.IfAddrmsg{Family: unix.AF_INET, Index: uint32(device)}, unix.RtAttr{Len: unix.SizeofRtAttr + 4, Type: unix.IFA_TARGET_NETNSID}, int32(namespace)})
	if err != nil {
		return ip, err
	}
	replies, err := conn.Execute(rawlink.Message{Header: rawlink.Header{Type: unix.RTM_GETADDR, Flags: rawlink.Request | rawlink.Dump}, Data: request})
	hasEnded := errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENODEV)
	if hasEnded {
		return ip, nil
	}
	if err != nil || len(replies) == 0 {
		return ip, err
	}

	attributes, err := rawlink.UnmarshalAttributes(replies[0].Data[unix.SizeofIfAddrmsg:])
	for _, a := range attributes {
		if a.Type == unix.IFA_LOCAL {
			ip, _ = netip.AddrFromSlice(a.Data)
		}
	}
	return ip, err
}

// Assign puts a port into a group. It is no error if the port has ended.
func (*Guard) Assign(index int, group Group) error {
	err := netlink.LinkSetGroup(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}}, int(group))
	if errors.Is(err, unix.ENODEV) {
		return nil
	}
	return err
}
