package probe

import (
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ddocker/doctor"
	"ddocker/network/isolation"
)

// zonePorts reads the ports that firewalld opens. Its rules are not among those of iptables.
func zonePorts(ctx context.Context) (func(*doctor.Facts), error) {
	const notRunning = 252
	if !exists("/run/firewalld") {
		return nil, nil
	}
	zones, err := output(ctx, notRunning, "firewall-cmd", "--list-all-zones")
	if errors.Is(err, exec.ErrNotFound) || err == nil && !strings.Contains(zones, "target:") {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	open := parseZones(zones, findDefaultZone(text("/etc/firewalld/firewalld.conf")), func(service string) string {
		file := filepath.Base(service) + ".xml"
		return text("/etc/firewalld/services/"+file) + text("/usr/lib/firewalld/services/"+file)
	})
	return func(f *doctor.Facts) { f.ZonePorts = open }, nil
}

var (
	zoneHead = regexp.MustCompile(`^(\S+)(?: \((.*)\))?\s*$`)
	portWord = regexp.MustCompile(`^(\d+)(?:-(\d+))?/(tcp|udp)$`)
	// A port is written alike in a rich rule and in the file of a service.
	portTag, portAttribute, protocolAttribute = regexp.MustCompile(`<port [^>]*>`), regexp.MustCompile(` port="([\d-]+)"`), regexp.MustCompile(` protocol="(\w+)"`)
)

// findDefaultZone returns the zone for interfaces that have none, from firewalld's settings. Its version 1 does not
// mark that zone in lists.
func findDefaultZone(settings string) string {
	for line := range strings.Lines(settings) {
		if key, zone, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "DefaultZone" {
			return strings.TrimSpace(zone)
		}
	}
	return "public"
}

// parseZones returns the ports that any zone in use opens, except Docker's own. The result is not nil.
func parseZones(zones, defaultZone string, describe func(service string) string) []doctor.PortRange {
	var words []string
	addTag := func(tag string) {
		if port, proto := portAttribute.FindStringSubmatch(tag), protocolAttribute.FindStringSubmatch(tag); port != nil && proto != nil {
			words = append(words, port[1]+"/"+proto[1])
		}
	}
	used := false
	for line := range strings.Lines(zones) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch head := zoneHead.FindStringSubmatch(line); {
		case head != nil:
			used = head[1] != "docker" && (head[2] != "" || head[1] == defaultZone) // the marks are "active" and "default"
		case !used:
		case key == "target:" && value == "ACCEPT":
			words = append(words, "1-65535/tcp", "1-65535/udp")
		case key == "ports:":
			words = append(words, strings.Fields(value)...)
		case key == "services:":
			for _, service := range strings.Fields(value) {
				for _, tag := range portTag.FindAllString(describe(service), -1) {
					addTag(tag)
				}
			}
		case key == "rule" && strings.Contains(line, " accept"):
			addTag(line)
		}
	}
	open := []doctor.PortRange{}
	for _, word := range words {
		if m := portWord.FindStringSubmatch(word); m != nil {
			first, _ := strconv.ParseUint(m[1], 10, 16) // too large a number gives the largest
			last, _ := strconv.ParseUint(m[2], 10, 16)
			open = append(open, doctor.PortRange{First: uint16(first), Last: uint16(max(first, last)), Proto: m[3]})
		}
	}
	return open
}

// forwardTables finds the tables of nftables in which an administrator filters forwarded packets. A
// machine on which nft fails has none.
func forwardTables(ctx context.Context) (func(*doctor.Facts), error) {
	ruleset, _ := output(ctx, 0, "nft", "--json", "--terse", "list", "ruleset")
	tables := parseForwardTables(ruleset)
	return func(f *doctor.Facts) { f.ForwardTables = tables }, nil
}

func parseForwardTables(ruleset string) (tables []string) {
	type place struct{ Family, Table, Chain string }
	var all struct {
		Nftables []struct {
			Chain struct{ Family, Table, Name, Hook, Policy string }
			Rule  place
		}
	}
	if json.Unmarshal([]byte(ruleset), &all) != nil {
		return nil
	}
	filled := map[place]bool{}
	for _, x := range all.Nftables {
		filled[x.Rule] = true
	}
	for _, x := range all.Nftables {
		c := x.Chain
		isAdmins := !slices.Contains([]string{"docker-bridges", "firewalld", isolation.TableName}, c.Table)
		if c.Hook == "forward" && isAdmins && (c.Policy == "drop" || filled[place{c.Family, c.Table, c.Name}]) {
			tables = append(tables, "table "+c.Family+" "+c.Table)
		}
	}
	slices.Sort(tables)
	return slices.Compact(tables)
}
