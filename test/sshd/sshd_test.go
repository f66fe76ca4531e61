//go:build sshd

package sshd

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"ddocker/test/lab"
)

// setUp starts the container, whose first program is sshd. Like images for GPUs, it has programs in a
// directory of its own, and no locale.
const setUp = `
ssh-keygen -qt ed25519 -N '' -f key; dropbearconvert openssh dropbear key key.dropbear
docker run -d --name box -h box -l ddocker.node=h2 --network none --init -e FROM_IMAGE=yes \
	-e PATH=/opt/conda/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin debian sh -c 'mkdir -p /run/sshd; exec /usr/sbin/sshd -D'
docker exec -i -e KEY="$(cat key.pub)" box sh -e <<'END'
umask 022
mkdir -p /opt/conda/bin; ln -s /bin/true /opt/conda/bin/conda
echo 'FROM_PAM="yes"' >>/etc/environment
echo 'export FROM_PROFILE=yes; greet() { echo hello; }' >/etc/profile.d/lab.sh
cp -r /usr/lib/locale/C.utf8 /usr/lib/locale/ko_KR.utf8
mkdir -p /etc/skel/.ssh /etc/skel/.local/bin; echo "$KEY" >/etc/skel/.ssh/authorized_keys; cp -r /etc/skel/.ssh /root
sed -i '1i export FROM_BASHRC=yes' /etc/skel/.bashrc
echo 'export FROM_ZPROFILE=yes' >/etc/skel/.zprofile; touch /etc/skel/.zshrc /etc/skel/.hushlogin
useradd -m -s /bin/bash -G staff ann; useradd -m -s /bin/zsh zoe; useradd -m -s /bin/sh dan
echo ann:secret | chpasswd
END
until docker exec box grep -q ':0016 ' /proc/net/tcp; do sleep 0.1; done`

// settings come before those of "ddocker ssh --install". Debian's ssh sends the locale, too.
const settings = `Host sshd
	HostName 127.0.0.1
	Port %s
	StrictHostKeyChecking no
	UserKnownHostsFile /dev/null
	IdentityFile %s/key
Host *
	User ann
	BatchMode yes
	LogLevel ERROR
	SendEnv LANG LC_*
`

// prologue begins each session in empty directories. H is the host for OpenSSH's programs, PORT the same server
// for other clients.
const prologue = `export H=%s PORT=%s
docker exec -u ann box sh -c 'cd; rm -rf w; mkdir -m 755 w'; cd "$(mktemp -dp ~)"; umask 022
inside() { docker exec -u ann -w /home/ann/w box bash -c "umask 022; $1"; }
await() { until inside "$1" &>/dev/null; do sleep 0.1; done; }
`

func TestSSH(t *testing.T) {
	l := lab.StartForTest(t, 2, "h1=overlay2", "h2=overlay2") // this store imports faster
	l.Cluster(t)
	l.Host(2).DDocker(t, "import", "../../bin/sshd/debian.tar", "debian")
	l.Host(2).DDocker(t, "image", "share", "debian")
	alice := l.Host(1).NewLaptop(t, "alice")
	alice.Want(t, setUp, "")
	theirs := alice.Start(t, "ddocker forward box 0:22").Expect(t, `127.0.0.1:(\d+)`)[1]
	alice.Want(t, fmt.Sprintf("cat - .ssh/config >new <<'END'\n"+settings+"END\nmv new .ssh/config", theirs, alice.Home), "")
	ours := serveOnPort(t, alice)

	sessions, err := txtar.ParseFile("testdata/sessions.txtar")
	if err != nil {
		t.Fatal(err)
	}
	allowed := readDifferences(t)
	for _, session := range sessions.Files {
		own := allowed[session.Name]
		delete(allowed, session.Name)
		t.Run(session.Name, func(t *testing.T) {
			play := func(host, port string) []string {
				out := alice.Want(t, fmt.Sprintf(prologue, host, port)+string(session.Data), "(?s).+")[0]
				return strings.Split(strings.NewReplacer("\r", "", "box.ddocker", "HOST", "sshd:", "HOST:").Replace(out), "\n")
			}
			compare(t, play("sshd", theirs), play("box.ddocker", ours), own)
		})
	}
	for name := range allowed {
		t.Errorf("differences.txt: there is no session %q", name)
	}
	t.Run("a user without an entry gets the owner's name and home", func(t *testing.T) {
		alice.Want(t, `docker run --rm -l ddocker.node=h2 -v home:/h debian sh -c 'touch /h/mine; chown -R 4321 /h'
			docker run -d --name nameless -u 4321 -v home:/home/alice debian sleep 1d >/dev/null
			ssh alice@nameless.ddocker 'echo $(id -u) $USER $HOME *'; scp default@nameless.ddocker:mine .`, "^4321 alice /home/alice mine\n$")
	})
	t.Run("forward finds a cell's server", func(t *testing.T) { forwardCell(t, alice) })
}

// serveOnPort offers ddocker's server on a local port, for clients that cannot start a program.
func serveOnPort(t *testing.T, user *lab.Laptop) (port string) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			server := user.Command(t.Context(), "exec ddocker ssh --stdio box")
			server.Stdin, server.Stdout = conn, conn
			go func() {
				server.Run() // the client tells of an error
				conn.Close()
			}()
		}
	}()
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}

// difference allows lines that only one server's session prints.
type difference struct {
	ours    bool
	pattern *regexp.Regexp
}

// readDifferences returns the lines of differences.txt by their sessions.
func readDifferences(t *testing.T) map[string][]difference {
	text, err := os.ReadFile("differences.txt")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]difference{}
	for _, line := range regexp.MustCompile(`(?m)^\t(.+?): ([-+]) (.+)$`).FindAllStringSubmatch(string(text), -1) {
		all[line[1]] = append(all[line[1]], difference{line[2] == "+", regexp.MustCompile("^(" + line[3] + ")$")})
	}
	return all
}

// compare fails unless the outputs are equal but for the allowed differences, each of which must occur.
func compare(t *testing.T, theirs, ours []string, allowed []difference) {
	t.Logf("sshd:\n%s\nddocker:\n%s", strings.Join(theirs, "\n"), strings.Join(ours, "\n"))
	for _, d := range allowed {
		side, other := &theirs, ours
		if d.ours {
			side, other = &ours, theirs
		}
		before := len(*side)
		*side = slices.DeleteFunc(*side, func(line string) bool { return d.pattern.MatchString(line) && !slices.Contains(other, line) })
		if len(*side) == before {
			t.Errorf("differences.txt allows %s, which does not occur", d.pattern)
		}
	}
	if !slices.Equal(theirs, ours) {
		t.Error("the sessions differ")
	}
}

// forwardCell starts a real kernel, and in it servers on a chosen port and on a random one.
func forwardCell(t *testing.T, user *lab.Laptop) {
	forward := user.Start(t, "ddocker forward box")
	random := user.Start(t, `ssh box.ddocker python3 -u - <<'END'
import time, jupyter_client.manager
manager, kernel = jupyter_client.manager.start_new_kernel()
kernel.execute_interactive("""
import http.server as h, threading
for port in 0, 7860:
    server = h.HTTPServer(("127.0.0.1", port), h.SimpleHTTPRequestHandler)
    threading.Thread(target=server.serve_forever).start()
    print("port", server.server_port)
""")
time.sleep(600)
END`).Expect(t, `port (\d+)\n`)[1]
	forward.Expect(t, "listens on "+random)
	address := forward.Expect(t, `(?s)listens on 7860 .*?(http://\S+)`)[1]
	user.Want(t, "curl -fsS "+address+".bashrc", "FROM_BASHRC")
	if strings.Count(forward.Output(), "(ipykernel") != 2 {
		t.Errorf("the kernel's own ports were forwarded:\n%s", forward.Output())
	}
}
