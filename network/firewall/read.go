package firewall

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ddocker/sched"
)

// Read returns this machine's firewall. Own is the agent's address. An error means that it may work
// the next time; if it cannot, the result is [Host.Blind].
func Read(ctx context.Context, own netip.Addr) (*Host, error) {
	v4, v6, blind, err := readTables(ctx)
	if err != nil {
		return nil, err
	}
	h := Parse(v4, v6)
	h.Blind = blind
	return h, h.readNetwork(own)
}

// Parse returns the rules and translations in the output of iptables-save and ip6tables-save.
func Parse(v4, v6 string) *Host {
	h := &Host{V4: ParseRules(v4), V6: ParseRules(v6)}
	statements(v4+"\n"+v6, func(line string, words []string) {
		value := func(option string) string {
			if i := slices.Index(words, option); i >= 0 && i+1 < len(words) {
				return words[i+1]
			}
			return ""
		}
		// A port at one address is not relayed, and may be another container's.
		if !strings.HasPrefix(line, "-A DOCKER ") || value("-j") != "DNAT" || value("-d") != "" {
			return
		}
		port, err := strconv.ParseUint(value("--dport"), 10, 16)
		if to, fault := netip.ParseAddrPort(value("--to-destination")); err == nil && fault == nil {
			h.Forwards = append(h.Forwards, Forward{sched.Port{Number: uint16(port), Proto: value("-p")}, to})
		}
	})
	return h
}

// readTables reads the backend of iptables that has Docker's chain. That is the machine's default, unless
// the engine brings its own program, as the snap does.
func readTables(ctx context.Context) (v4, v6, blind string, err error) {
	if os.Geteuid() != 0 {
		return "", "", "the agent does not run as root", nil
	}
	backend := "-save"
	v4, err = save(ctx, "iptables"+backend)
	for _, other := range []string{"-legacy-save", "-nft-save"} {
		if strings.Contains(v4, "\n:"+userChain+" ") {
			break
		}
		if text, fault := save(ctx, "iptables"+other); fault == nil && strings.Contains(text, "\n:"+userChain+" ") {
			v4, backend, err = text, other, nil
		}
	}
	if errors.Is(err, exec.ErrNotFound) {
		return "", "", "there is no program iptables-save", nil
	} else if err != nil {
		return "", "", "", err
	}
	if _, fault := os.Stat("/proc/net/if_inet6"); fault == nil { // else the kernel has no IPv6
		if v6, err = save(ctx, "ip6tables"+backend); err != nil && !errors.Is(err, exec.ErrNotFound) {
			return "", "", "", err
		}
	}
	if strings.Contains(v4+v6, "# Table `filter' is incompatible") {
		blind = "the table filter has rules that only nft can show"
	}
	return v4, v6, blind, nil
}

// save runs a program that prints all tables. It takes no lock, and loads no module.
func save(ctx context.Context, program string) (string, error) {
	for _, name := range []string{program, "/usr/sbin/" + program, "/sbin/" + program} {
		if _, err := exec.LookPath(name); err != nil {
			continue
		}
		cmd := exec.CommandContext(ctx, name)
		cmd.WaitDelay = time.Second
		out, err := cmd.Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			return "", fmt.Errorf("%s: %w: %s", program, err, strings.TrimSpace(string(exit.Stderr)))
		}
		return string(out), err
	}
	return "", exec.ErrNotFound
}

var bridgeName = regexp.MustCompile(`^(docker0|docker_gwbridge|br-[0-9a-f]{12})$`)

// bridges returns the interfaces whose packets Docker's rules send to its chain.
func (r Rules) bridges() map[string]bool {
	found := map[string]bool{}
	for _, c := range r.chains {
		for _, x := range c.rules {
			if x.target != "DOCKER" {
				continue
			}
			if words := strings.Fields(x.text); len(words) == 6 && words[2] == "-o" {
				found[words[3]] = true
			}
		}
	}
	return found
}

// readNetwork adds the interfaces and routes.
func (h *Host) readNetwork(own netip.Addr) error {
	devices, err := net.Interfaces()
	if err != nil {
		return err
	}
	bridges, names := h.V4.bridges(), map[uint32]string{}
	for _, d := range devices {
		if strings.HasPrefix(d.Name, "veth") || d.Flags&net.FlagLoopback != 0 {
			continue
		}
		i := Interface{Name: d.Name, Docker: bridges[d.Name] || bridgeName.MatchString(d.Name)}
		addresses, _ := d.Addrs() // the device may be gone already
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil && !(i.Docker && p.Addr().IsLinkLocalUnicast()) {
				i.Addresses = append(i.Addresses, p)
			}
		}
		if slices.ContainsFunc(i.Addresses, func(a netip.Prefix) bool { return a.Addr() == own }) {
			h.Main = d.Name
		}
		if len(i.Addresses) > 0 {
			h.Interfaces = append(h.Interfaces, i)
		}
		if !i.Docker { // a client's address may be in a network that Docker uses here
			names[uint32(d.Index)] = d.Name
		}
	}
	h.Routes, err = readRoutes(names)
	return err
}

// readRoutes returns the routes of all tables over the interfaces with these numbers. Of a table's routes
// to one network it returns the first, which has the lowest metric.
func readRoutes(names map[uint32]string) (routes []Route, _ error) {
	dump, err := syscall.NetlinkRIB(syscall.RTM_GETROUTE, syscall.AF_UNSPEC)
	messages, fault := syscall.ParseNetlinkMessage(dump)
	if err = cmp.Or(err, fault); err != nil {
		return nil, fmt.Errorf("read the routes: %w", err)
	}
	type key struct {
		table byte
		to    netip.Prefix
	}
	seen := map[key]bool{}
	for _, m := range messages {
		if m.Header.Type != syscall.RTM_NEWROUTE || len(m.Data) < syscall.SizeofRtMsg {
			continue
		}
		family, bits, table, kind := m.Data[0], m.Data[1], m.Data[4], m.Data[7]
		to := map[byte]netip.Addr{syscall.AF_INET: netip.IPv4Unspecified(), syscall.AF_INET6: netip.IPv6Unspecified()}[family]
		attributes, err := syscall.ParseNetlinkRouteAttr(&m)
		if err != nil {
			return nil, fmt.Errorf("read the routes: %w", err)
		}
		name, wanted := "", true // a route with several paths names no interface
		for _, a := range attributes {
			switch {
			case a.Attr.Type == syscall.RTA_DST:
				to, _ = netip.AddrFromSlice(a.Value)
			case a.Attr.Type == syscall.RTA_OIF && len(a.Value) == 4:
				name, wanted = names[binary.NativeEndian.Uint32(a.Value)]
			}
		}
		if k := (key{table, netip.PrefixFrom(to, int(bits))}); wanted && kind == syscall.RTN_UNICAST && k.to.IsValid() && !seen[k] {
			seen[k], routes = true, append(routes, Route{k.to, name})
		}
	}
	return routes, nil
}
