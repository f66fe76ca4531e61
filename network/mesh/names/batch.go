package names

import (
	"cmp"
	"encoding/binary"
	"slices"
	"syscall"

	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// batch is a transaction of nftables on one table for IPv4. Package nftables drops a table's flags,
// and cannot use a socket that an earlier agent has made.
type batch struct {
	table    string
	messages []byte
	err      error
}

func (b *batch) addTable(flags uint32) {
	b.add(unix.NFT_MSG_NEWTABLE, func(e *netlink.AttributeEncoder) {
		e.String(unix.NFTA_TABLE_NAME, b.table)
		e.Uint32(unix.NFTA_TABLE_FLAGS, flags)
	})
}

// addChain adds a chain for the packets that the namespace sends.
func (b *batch) addChain(name, kind string, priority int32) {
	b.add(unix.NFT_MSG_NEWCHAIN, func(e *netlink.AttributeEncoder) {
		e.String(unix.NFTA_CHAIN_TABLE, b.table)
		e.String(unix.NFTA_CHAIN_NAME, name)
		e.String(unix.NFTA_CHAIN_TYPE, kind)
		e.Nested(unix.NFTA_CHAIN_HOOK, func(e *netlink.AttributeEncoder) error {
			e.Uint32(unix.NFTA_HOOK_HOOKNUM, unix.NF_INET_LOCAL_OUT)
			e.Int32(unix.NFTA_HOOK_PRIORITY, priority)
			return nil
		})
	})
}

func (b *batch) addRule(chain string, parts ...[]expr.Any) {
	b.add(unix.NFT_MSG_NEWRULE, func(e *netlink.AttributeEncoder) {
		e.String(unix.NFTA_RULE_TABLE, b.table)
		e.String(unix.NFTA_RULE_CHAIN, chain)
		e.Nested(unix.NFTA_RULE_EXPRESSIONS, func(e *netlink.AttributeEncoder) error {
			for _, x := range slices.Concat(parts...) {
				e.Do(unix.NLA_F_NESTED|unix.NFTA_LIST_ELEM, func() ([]byte, error) { return expr.Marshal(unix.NFPROTO_IPV4, x) })
			}
			return nil
		})
	})
}

func (b *batch) add(kind uint16, encode func(*netlink.AttributeEncoder)) {
	e := netlink.NewAttributeEncoder()
	e.ByteOrder = binary.BigEndian
	encode(e)
	attributes, err := e.Encode()
	b.err = cmp.Or(b.err, err)
	b.messages = append(b.messages, frame(unix.NFNL_SUBSYS_NFTABLES<<8|kind, attributes)...)
}

// frame puts the headers of netlink and of nftables before attributes.
func frame(kind uint16, attributes []byte) []byte {
	body := append([]byte{unix.NFPROTO_IPV4, unix.NFNETLINK_V0, 0, unix.NFNL_SUBSYS_NFTABLES}, attributes...)
	header, _ := binary.Append(nil, binary.NativeEndian, unix.NlMsghdr{ // it has a fixed size
		Len: uint32(unix.NLMSG_HDRLEN + len(body)), Type: kind, Flags: unix.NLM_F_REQUEST | unix.NLM_F_CREATE})
	return append(header, body...)
}

// commit applies all changes or none. The kernel does so during the write, and answers only errors.
func (b *batch) commit(netfilter syscall.Conn) error {
	if b.err != nil {
		return b.err
	}
	all := slices.Concat(frame(unix.NFNL_MSG_BATCH_BEGIN, nil), b.messages, frame(unix.NFNL_MSG_BATCH_END, nil))
	return control(netfilter, func(fd int) error {
		if err := unix.Sendto(fd, all, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
			return err
		}
		reply := make([]byte, unix.NLMSG_HDRLEN+unix.SizeofNlMsgerr)
		switch _, _, err := unix.Recvfrom(fd, reply, unix.MSG_DONTWAIT); err {
		case unix.EAGAIN:
			return nil
		case nil:
			return unix.Errno(-int32(binary.NativeEndian.Uint32(reply[unix.NLMSG_HDRLEN:])))
		default:
			return err
		}
	})
}
