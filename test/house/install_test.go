package house

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// installation is a DESTDIR of packaging/install.sh.
type installation struct {
	*testing.T
	root string
}

// over writes a unit with some replacements, installs, and returns the settings that were kept.
func (i installation) over(source, prefix string, replacements ...string) string {
	i.Helper()
	unit := i.root + "/ddocker" + filepath.Ext(source)
	text, err := os.ReadFile(source)
	edited := strings.NewReplacer(replacements...).Replace(string(text))
	if err := errors.Join(err, os.WriteFile(unit, []byte(edited), 0o644)); err != nil {
		i.Fatal(err)
	}
	out, err := exec.Command("env", "DESTDIR="+i.root, "UNITS=/", "PREFIX="+prefix, "NATIVE=true", "packaging/install.sh", "/dev/null").CombinedOutput()
	if err != nil {
		i.Fatalf("%v\n%s", err, out)
	}
	if len(replacements) > 0 {
		if backup, _ := os.ReadFile(unit + ".d/replaced"); string(backup) != edited || !strings.Contains(string(out), "00-before.conf") {
			i.Errorf("it prints %q, and the backup is %q", out, backup)
		}
	}
	kept, _ := os.ReadFile(unit + ".d/00-before.conf") // there is none without edits
	return strings.ReplaceAll(string(kept), "# The lines above are from a unit that was replaced.\n", "")
}

func TestAnInstallationKeepsTheEditsOfUnits(t *testing.T) {
	const earlier, service, socket = "test/systemd/testdata/before.service", "packaging/ddocker.service", "packaging/ddocker.socket"
	t.Chdir(root)
	i := installation{t, t.TempDir()}
	check := func(what, got, want string) {
		if got != want {
			t.Errorf("%s: kept\n%swant\n%s", what, got, want)
		}
	}
	check("an earlier release", i.over(earlier, "/usr/local"), "")
	check("another prefix", i.over(service, "/opt"), "")
	kept := "[Unit]\nRequiresMountsFor=/data\n[Service]\nUser=lab\nExecStart=\nExecStart=/usr/local/bin/ddocker agent --data-dir /data\n"
	for range 2 { // as after an interruption
		check("edits", i.over(earlier, "/usr/local", "\n", "\r\n", "[Service]", "RequiresMountsFor = /data\n[Service]\n  User=lab",
			"bin/ddocker agent", "bin/ddocker agent \\\n# why\n  --data-dir /data"), kept)
	}
	kept = "[Service]\nRestartSec=9\n" + kept
	check("more edits", i.over(service, "/usr/local", "RestartSec=2", "RestartSec=9"), kept)
	check("the program moves", i.over(service, "/usr"), strings.ReplaceAll(kept, "/usr/local", "/usr"))
	check("the socket", i.over(socket, "/usr", "Stream=/run/ddocker", "Stream=/srv"), "[Socket]\nListenStream=\nListenStream=/srv/ddocker.sock\n")
}

func TestAnUninstallRemovesTheInstallationAndNamesWhatStays(t *testing.T) {
	t.Chdir(root)
	dest := t.TempDir()
	run := func(commands string) string {
		t.Helper()
		out, err := exec.Command("bash", "-ec", "export DESTDIR=$0; "+commands, dest).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", commands, err, out)
		}
		return strings.ReplaceAll(string(out), dest, "")
	}
	const list = `find "$DESTDIR" ! -type d | LC_ALL=C sort`
	run(`cd "$DESTDIR"; mkdir -p var/lib/ddocker usr/share/ddocker/clients opt/share/man/man1 etc/systemd/system/multi-user.target.wants
		touch var/lib/ddocker/log usr/share/ddocker/clients/VERSION opt/share/man/man1/{ddocker,ddocker-ps,docker}.1
		ln -s ../ddocker.service etc/systemd/system/multi-user.target.wants
		cd -; PREFIX=/opt NATIVE=true packaging/install.sh /dev/null`)

	installed := run(list)
	if said := run("make -s uninstall"); !strings.Contains(said, "Nothing is installed at /usr/local/bin/ddocker") || run(list) != installed {
		t.Errorf("with another prefix it says %q, and leaves\n%s", said, run(list))
	}

	said := run("make -s uninstall PREFIX=/opt")
	if !strings.Contains(said, "Kept /var/lib/ddocker\nKept /etc/default/ddocker\n") {
		t.Errorf("it says %q", said)
	}
	if left := run(list); left != "/etc/default/ddocker\n/opt/share/man/man1/docker.1\n/var/lib/ddocker/log\n" {
		t.Errorf("it leaves\n%s", left)
	}

	const install, unit = "NATIVE=true packaging/install.sh /dev/null; ", `"$DESTDIR"/etc/systemd/system/ddocker.service`
	said = run(install + `sed -i 's|^ExecStart=.*|ExecStart=/opt/wrapper|' ` + unit + `; ! make -s uninstall`)
	if !strings.Contains(said, "through another program") || !strings.Contains(run(list), "/usr/local/bin/ddocker\n") {
		t.Errorf("with a wrapper it says %q, and leaves\n%s", said, run(list))
	}

	run(`sed -i 's|^ExecStart=.*|ExecStart="/usr/local/bin/ddocker" agent --data-dir /data|' ` + unit + `; make -s uninstall; test ! -e ` + unit)
	if kept := run("cat " + unit + ".d/*.conf"); !strings.Contains(kept, "--data-dir /data") {
		t.Errorf("of an edited unit it keeps %q", kept)
	}
}
