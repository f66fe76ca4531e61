//go:build editors

package editors

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// Two people on laptops use three hosts.
func TestEditors(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	tools := root + "/bin/editors"
	browse := func(kind, url, proxy string) string {
		return fmt.Sprintf("NODE_PATH=%[1]s/node_modules node %[2]s/test/editors/browse.js %[3]s '%[4]s' %[1]s/%[3]s.png %[5]s", tools, root, kind, url, proxy)
	}
	l := lab.StartForTest(t, 3, "h1=overlay2", "h2=overlay2", "h3=overlay2") // this store imports faster
	l.Cluster(t)
	alice, bob := l.Host(1).NewLaptop(t, "alice"), l.Host(2).NewLaptop(t, "bob")
	l.Host(3).DDocker(t, "import", tools+"/debian.tar", "debian")
	l.Host(3).DDocker(t, "image", "share", "debian")
	alice.Want(t, "docker run -d --name nb -h nb -l ddocker.node=h3 --network none --init -w /root debian jupyter-notebook --allow-root --no-browser --ip 127.0.0.1", "")

	t.Run("Jupyter", func(t *testing.T) {
		const address = `(http://127.0.0.1:\d+/\?token=\w+)\n`
		forward := alice.Start(t, "ddocker forward nb")
		first := forward.Expect(t, `(?s)nb listens on 8888 \(jupyter-notebook\).*`+address)[1]
		alice.Want(t, browse("jupyter", first, ""), "nb 42")
		alice.Want(t, "ddocker restart nb", "")
		second := forward.Expect(t, "(?s)nb is back.*"+address)[1]
		alice.Want(t, "curl -fsS "+strings.Replace(second, "?", "api/contents?", 1), "Untitled.ipynb")
		if t.Log(forward.Output()); strings.Count(forward.Output(), "listens on") != 1 {
			t.Error("the ports of the notebook's kernel were forwarded")
		}
	})

	// As Remote-SSH does: it copies the server by scp, sends a script to the input of a shell without a
	// terminal, reads a port in its output, and reaches that through a dynamic forward.
	t.Run("Remote-SSH", func(t *testing.T) {
		free, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		free.Close()
		socks := free.Addr().String()
		alice.Want(t, "tar -C "+tools+" --exclude=vscode/include -cf server.tar vscode; scp server.tar nb.ddocker:", "")
		connect := "ssh -T -D " + socks + ` -o ConnectTimeout=15 nb.ddocker bash <<'END'
			if [ ! -d vscode ]; then
				tar -xf server.tar; mkdir /workspace; echo 'epochs = 3' >/workspace/train.py
				vscode/bin/node vscode/share/code-server/lib/vscode/out/server-main.js --start-server --host=127.0.0.1 --port=0 \
					--connection-token secret --telemetry-level off --disable-workspace-trust &>server.log </dev/null &
			fi
			until grep 'listening on' server.log; do sleep 0.2; done
			while true; do sleep 180; printf ' '; done` + "\nEND"
		first := alice.Start(t, connect)
		first.Expect(t, "listening on")
		first.Kill() // the server must outlive a lost connection
		port := alice.Start(t, connect).Expect(t, `listening on (\d+)`)[1]
		alice.Want(t, browse("vscode", "http://127.0.0.1:"+port+"/?tkn=secret&folder=/workspace", "socks5://"+socks), "nb 42")
	})

	offline := httptest.NewServer(http.NotFoundHandler()) // the proxy for whatever it wants from the internet
	defer offline.Close()
	devcontainer := "https_proxy=" + offline.URL + " no_proxy=10.88.0.0/16 " + tools + "/node_modules/.bin/devcontainer "
	t.Run("attach", func(t *testing.T) {
		alice.Want(t, devcontainer+"set-up --container-id nb; "+devcontainer+"exec --container-id nb hostname", `(?s)"outcome":"success".*\nnb\n`)
		bob.Want(t, "! "+devcontainer+"exec --container-id nb hostname && ! docker exec nb true", "nb belongs to alice")
	})

	// alice works on files that her host has. bob's are in a volume, and his image is built.
	t.Run("dev containers", func(t *testing.T) {
		alice.Want(t, `echo '{"type": {"1": [1, 1, ""]}, "buffer": {"cpu": 0, "mem": 0}, "bind_roots": ["'$HOME'"]}' >info.json`, "")
		l.Host(1).DDocker(t, "config", "apply", "--yes", alice.Home+"/info.json")
		for who, config := range map[*lab.Laptop]string{
			alice: `"image": "debian", "runArgs": ["--name=hers", "--network=none"]`,
			bob: `"build": {"dockerfile": "Dockerfile"}, "runArgs": ["--name=his", "--network=none", "--label=ddocker.node=h3"],
				"workspaceMount": "type=volume,source=his,target=/w", "workspaceFolder": "/w"`,
		} {
			who.Want(t, `mkdir project; cd project; printf 'FROM debian\nRUN touch /built\n' >Dockerfile
				echo '{"postCreateCommand": "echo ready >made", `+config+`}' >.devcontainer.json
				`+devcontainer+"up --workspace-folder .; "+devcontainer+"exec --workspace-folder . cat made", `(?s)"outcome":"success".*\nready\n`)
		}
		alice.Want(t, "cat project/made; ! ssh his.ddocker true", "ready\n.*his belongs to bob")
		bob.Want(t, "ssh his.ddocker cat /built /w/made", "^ready\n")
	})
}
