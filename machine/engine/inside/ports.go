package inside

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/protocol"
)

const (
	// portsEvery is how often WatchPorts looks.
	portsEvery = time.Second
	// pageTries is how often it looks for the file that Jupyter writes some time after it listens.
	// Until then there may be one of an earlier run.
	pageTries = 30
)

// WatchPorts calls tell with the sorted ports, at once and after each change, until ctx ends.
func (c *Container) WatchPorts(ctx context.Context, tell func([]protocol.ListeningPort)) {
	var seen map[string]netip.AddrPort
	var told []protocol.ListeningPort
	isJupyter := func(p protocol.ListeningPort) bool { return strings.HasPrefix(p.Program, "jupyter") }
	for age := 0; ; age++ {
		if now := c.listening(); !maps.Equal(now, seen) {
			seen, age = now, 0
		}
		if age < 2 || age < pageTries && slices.ContainsFunc(told, isJupyter) {
			if ports := c.ports(seen); told == nil || !slices.Equal(ports, told) {
				told = ports
				tell(ports)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(portsEvery):
		}
	}
}

// listening returns the listening TCP sockets of the container's network, by their inodes.
func (c *Container) listening() map[string]netip.AddrPort {
	all := map[string]netip.AddrPort{}
	for _, file := range []string{"net/tcp", "net/tcp6"} {
		table, _ := os.ReadFile(c.file(file)) // on an error the container has ended, or there is no IPv6
		sockets, _ := Sockets(table, StateListen)
		for _, s := range sockets {
			all[s.Inode] = s.AddrPort
		}
	}
	return all
}

// ports describes those of the sockets that belong to the container's own processes: its network may
// be that of others, too.
func (c *Container) ports(sockets map[string]netip.AddrPort) []protocol.ListeningPort {
	ports := []protocol.ListeningPort{}
	for _, pid := range processes() {
		if !belongs(procFile(pid, "cgroup"), c.ID) {
			continue
		}
		open, _ := os.ReadDir(procFile(pid, "fd"))                                                       // on an error the process has ended
		slices.SortStableFunc(open, func(a, b os.DirEntry) int { return len(a.Name()) - len(b.Name()) }) // by number
		before := len(ports)
		for _, fd := range open {
			link := readDescriptor(pid, fd.Name())
			at, ok := sockets[strings.TrimSuffix(strings.TrimPrefix(link, "socket:["), "]")]
			if ok && len(ports) < maxPorts && !slices.ContainsFunc(ports, func(p protocol.ListeningPort) bool { return p.Port == int(at.Port()) }) {
				p := protocol.ListeningPort{Port: int(at.Port()), Program: program(procList(pid, "cmdline"))}
				p.Page, p.TLS = c.jupyterPage(pid, at.Port())
				ports = append(ports, p)
			}
		}
		if own := ports[before:]; len(own) > 0 && strings.HasPrefix(own[0].Program, "ipykernel") {
			markCells(own, c.readConnection(pid))
		}
	}
	slices.SortFunc(ports, func(a, b protocol.ListeningPort) int { return cmp.Compare(a.Port, b.Port) })
	return ports
}

// maxPorts is the most ports that are described.
const maxPorts = 256

// interpreter matches programs whose script says more than their own name.
var interpreter = regexp.MustCompile(`^(python[0-9.]*|node|ruby|perl|busybox)$`)

// program returns the name by which people know the process with these arguments.
func program(args []string) string {
	title, _, _ := strings.Cut(args[0], " ") // such as "nginx: master process /usr/sbin/nginx"
	name := path.Base(strings.TrimSuffix(title, ":"))
	for i := 1; interpreter.MatchString(name) && i < len(args) && args[i] != "-c" && args[i] != "-e"; i++ {
		if args[i] != "" && args[i][0] != '-' {
			name = path.Base(args[i])
		}
	}
	return fmt.Sprintf("%.40s", name)
}

// jupyterPage reads the file in which a Jupyter server describes itself. The container's log lacks
// the token if the user chose it, or started the server in a terminal.
func (c *Container) jupyterPage(pid int, port uint16) (page string, tls bool) {
	env, status := procList(pid, "environ"), procFile(pid, "status")
	own := statusField(status, "NSpid")
	var server struct {
		Port   uint16
		Secure bool
		Token  string
		Base   string `json:"base_url"`
	}
	err := c.asUserOf(pid, func(t *thread) error {
		data := cmp.Or(variable(env, "XDG_DATA_HOME"), cmp.Or(variable(env, "HOME"), t.Home)+"/.local/share")
		dir := cmp.Or(variable(env, "JUPYTER_RUNTIME_DIR"), cmp.Or(variable(env, "JUPYTER_DATA_DIR"), data+"/jupyter")+"/runtime")
		return json.Unmarshal([]byte(cmp.Or(t.text(dir+"/jpserver-"+own+".json"), t.text(dir+"/nbserver-"+own+".json"))), &server)
	})
	if err != nil || server.Port != port || len(server.Base)+len(server.Token) > 1024 {
		return "", false
	}
	at := url.URL{Path: "/" + strings.TrimLeft(server.Base, "/")}
	if server.Token != "" {
		at.RawQuery = "token=" + url.QueryEscape(server.Token)
	}
	return at.String(), server.Secure
}

// asUserOf runs f on a thread for the user of a process.
func (c *Container) asUserOf(pid int, f func(*thread) error) error {
	ids, err := c.ids()
	uid, fault := strconv.ParseUint(statusField(procFile(pid, "status"), "Uid"), 10, 32)
	if err := cmp.Or(err, fault); err != nil {
		return err
	}
	return c.once(fmt.Sprint(ids.uids.inContainer(uint32(uid))), f)
}

// readConnection returns the ports that the connection file of a notebook's kernel names, or none if
// that cannot be read.
func (c *Container) readConnection(pid int) (ports []uint16) {
	args := procList(pid, "cmdline")
	at := slices.IndexFunc(args, func(arg string) bool { return strings.HasSuffix(arg, ".json") })
	if at < 0 {
		return nil
	}
	var file map[string]any
	c.asUserOf(pid, func(t *thread) error { // after an error the file is empty
		return json.Unmarshal([]byte(t.text(strings.TrimPrefix(args[at], "--f="))), &file)
	})
	for key, value := range file {
		if number, ok := value.(float64); ok && strings.HasSuffix(key, "_port") {
			ports = append(ports, uint16(number))
		}
	}
	return ports
}

// firstRandomPort is the lowest port that Linux gives to a program that asks for any.
const firstRandomPort = 32768

// markCells tells a kernel's own ports from those of its cells. The ports are in the order of their
// descriptors. Besides those that its connection file names, a kernel opens one random port at its start,
// for the output of its children. Without that file, all random ports count as its own.
func markCells(ports []protocol.ListeningPort, named []uint16) {
	unnamed := 1
	if len(named) == 0 {
		unnamed = len(ports)
	}
	for i, p := range ports {
		switch {
		case slices.Contains(named, uint16(p.Port)):
		case p.Port >= firstRandomPort && unnamed > 0:
			unnamed--
		default:
			ports[i].Cell = true
		}
	}
}
