package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ddocker/protocol/advice"
)

const restartUsers = "then restart the containers that mount it"

func mountAt(list []Mount, path string) *Mount {
	if at := slices.IndexFunc(list, func(m Mount) bool { return m.Path == path }); at >= 0 {
		return &list[at]
	}
	return nil
}

// dead matches the faults of a mount that stay when its server is back.
var dead = regexp.MustCompile(`^Stale |not connected|connection abort`)

func brokenMounts(f *Facts) (found []complaint) {
	for _, m := range f.Fstab {
		if mountAt(f.Mounts, m.Path) == nil {
			found = append(found, one(fmt.Sprintf("%s (%s) is in /etc/fstab but not mounted: what is written there stays on this host", m.Path, m.Source),
				advice.Shell("mount", m.Path), restartUsers)...)
		}
	}
	for _, m := range f.Mounts {
		if m.Fault == "" {
			continue
		}
		command, remedy := "", `check the file server and the network, and run "ddocker doctor" again; do not unmount it, or files written there will stay on this host`
		switch {
		case !dead.MatchString(m.Fault):
		case mountAt(f.Fstab, m.Path) == nil:
			remedy = `when the file server is up, unmount the directory with "umount -cl" and mount it as before; ` + restartUsers
		default: // with -c, umount does not touch the directory, which would hang
			command = advice.Shell("umount", "-cl", m.Path) + " && " + advice.Shell("mount", m.Path)
			remedy = "run this only when the file server is up, or you are left with an empty directory; " + restartUsers
		}
		found = append(found, one(fmt.Sprintf("%s (%s) cannot be used: %s", m.Path, m.Source, m.Fault), command, remedy)...)
	}
	return found
}

// share is a network directory, and the hosts that have it at the same path.
type share struct {
	Mount
	hosts []*Host
	names []string
}

// command mounts the share in place of old, which may be nil, with every restriction that either has on
// any host. There is none while a host cannot use the share, because its server may be down.
func (s *share) command(old *share) string {
	if s.Fault != "" {
		return ""
	}
	first, words, options := "", []string{"mount", "-t", s.Type}, s.Options
	if old != nil {
		first, options = advice.Shell("umount", s.Path)+" && ", strictest(options, old.Options)
	}
	if len(options) > 0 {
		words = append(words, "-o", strings.Join(options, ","))
	}
	return first + advice.Shell(append(words, "--source", s.Source, s.Path)...)
}

func strictest(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(Restrictions), func(o string) bool { return !slices.Contains(a, o) && !slices.Contains(b, o) })
}

// shares returns all shares by path, and of one path the most common first.
func (c *Cluster) shares() (all []*share) {
	known := map[[2]string]*share{} // by path and either name of the source, as in Mount.Same
	for _, h := range c.reporting() {
		for _, m := range h.Mounts {
			if m.Source == "" {
				continue
			}
			name, address := [2]string{m.Path, m.Source}, [2]string{m.Path, cmp.Or(m.Address, m.Source)}
			s := cmp.Or(known[name], known[address])
			if s == nil {
				s = &share{Mount: m}
				all = append(all, s)
			}
			known[name], known[address] = s, s
			s.Options, s.Fault = strictest(s.Options, m.Options), cmp.Or(s.Fault, m.Fault)
			s.hosts, s.names = append(s.hosts, h), append(s.names, h.Name)
		}
	}
	slices.SortStableFunc(all, func(a, b *share) int { return cmp.Or(cmp.Compare(a.Path, b.Path), len(b.hosts)-len(a.hosts)) })
	return all
}

// differentMounts holds each host to what most hosts have. A host without the directory, or with files
// of its own in it, as the file server has, is taken to be meant that way.
func differentMounts(c *Cluster) (found []complaint) {
	hosts := c.reporting()
	var usual *share
	for _, s := range c.shares() {
		switch {
		case 2*len(s.hosts) > len(hosts):
			usual = s
			for _, h := range hosts {
				if slices.Contains(h.Empty, s.Path) {
					found = append(found, complaint{
						Host: h.Name, Problem: fmt.Sprintf("%s is an empty directory here, and %s on %s", s.Path, s.Source, some(s.names)),
						Command: s.command(nil), Advice: "add it to /etc/fstab, with the options of those hosts; or remove the directory if it is not wanted here",
					})
				}
			}
		case usual != nil && usual.Path == s.Path:
			for _, name := range s.names {
				found = append(found, complaint{
					Host: name, Problem: fmt.Sprintf("%s is %s here, and %s on %s", s.Path, s.Source, usual.Source, some(usual.names)),
					Command: usual.command(s), Advice: "correct /etc/fstab, with the options of those hosts; " + restartUsers,
				})
			}
		}
	}
	return found
}

func userNumbers(c *Cluster) (found []complaint) {
	told := map[[2]string]bool{} // host and user
	for _, s := range c.shares() {
		homes := map[string][]*Host{}
		for _, h := range s.hosts {
			for user := range h.Users {
				homes[user] = append(homes[user], h)
			}
		}
		for _, user := range slices.Sorted(maps.Keys(homes)) {
			usual, on := commonest(homes[user], func(h *Host) int { return h.Users[user] })
			for _, h := range homes[user] {
				if key := [2]string{h.ID, user}; h.Users[user] != usual && !told[key] {
					told[key] = true
					x := complaint{
						Host: h.Name, Problem: fmt.Sprintf("%s has user ID %d here and %d on %s, and these hosts share %s", user, h.Users[user], usual, some(on), s.Path),
						Command: advice.Shell("usermod", "-u", strconv.Itoa(usual), user), Advice: "run this while " + user + " is logged out; files outside the home directory need chown",
					}
					if slices.Contains(slices.Collect(maps.Values(h.Users)), usual) {
						x.Command, x.Advice = "", fmt.Sprintf(`user ID %d belongs to another user here: give %s the same unused ID on all hosts, with "usermod -u"`, usual, user)
					}
					found = append(found, x)
				}
			}
		}
	}
	return found
}
