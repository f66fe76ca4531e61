package access

import (
	"context"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/crypto/ssh"

	"ddocker/cli/platform"
)

// ownDir has all files of this package, below the user's home.
const ownDir = ".ssh/ddocker"

// include is the line that is added to the user's own file. It must be the first: below a Host
// line it would count for that host only, and the first value of a setting wins.
const include = "Include ~/" + ownDir + "/config\n"

// included matches that line and that of [IncludeByPath], wherever the user has moved them.
var included = regexp.MustCompile(`(?mi)^[ \t]*Include[ \t=]+("?~|"[^"\n]+)/\.ssh/ddocker/config"?[ \t\r]*(\n|\z)`)

// AliasInclude is the line that gives one alias its settings, below its HostName.
const AliasInclude = "Include ~/" + ownDir + "/alias"

// byteOrderMark begins files of some editors. Windows' ssh skips it, but only there.
const byteOrderMark = "\ufeff"

// Install makes ssh run the command, followed by the flags for the host's name, for all hosts NAME.ddocker. It may be
// repeated. It reports whether aliases of these hosts work without [AliasInclude].
func Install(ctx context.Context, system platform.System, home string, command []string) (aliases bool, err error) {
	own, err := os.ReadFile(filepath.Join(home, ".ssh/config"))
	version := findOldestSSH(ctx)
	aliases = version >= modernSSH && (err == nil || errors.Is(err, fs.ErrNotExist)) && bearsSecondPass(strings.TrimPrefix(string(own), byteOrderMark))
	return aliases, install(home, settings{system, command, filepath.Join(home, ownDir, "known_hosts"), version, aliases})
}

func install(home string, s settings) error {
	config, alias, err := s.format()
	if err != nil {
		return err
	}
	dir := filepath.Join(home, ownDir)
	if err := platform.MakePrivateDir(dir); err != nil {
		return err
	}
	key, err := hostKey(home)
	if err != nil {
		if key, err = newHostKey(home); err != nil {
			return err
		}
	}
	if err := errors.Join(
		replace(s.knownHosts, "ddocker "+string(ssh.MarshalAuthorizedKey(key.PublicKey()))),
		replace(filepath.Join(dir, "config"), config),
		replace(filepath.Join(dir, "alias"), alias),
	); err != nil {
		return err
	}
	if err := editConfig(home, func(text string) string {
		if included.MatchString(text) {
			return text
		}
		return include + text
	}); err != nil {
		return fmt.Errorf("cannot change ~/.ssh/config (%w): make %q its first line", err, strings.TrimSpace(include))
	}
	return nil
}

// IncludeByPath adds to [Install] a line with the whole path. Windows' ssh finds its settings in the user's profile, but
// takes the ~ of an Include from HOME, and silently skips a file that is not there.
func IncludeByPath(home string) error {
	line := FormatInclude(home, "config")
	return editConfig(home, func(text string) string {
		if strings.Contains(text, line) {
			return text
		}
		return line + "\n" + text
	})
}

// FormatInclude returns the line that includes a file of this package by its whole path.
func FormatInclude(home, file string) string {
	return `Include "` + filepath.ToSlash(filepath.Join(home, ownDir, file)) + `"`
}

// Uninstall undoes Install and IncludeByPath.
func Uninstall(home string) error {
	if err := os.RemoveAll(filepath.Join(home, ownDir)); err != nil {
		return err
	}
	if err := editConfig(home, func(text string) string { return included.ReplaceAllString(text, "") }); err != nil {
		return fmt.Errorf("cannot change ~/.ssh/config (%w): remove its line %q", err, strings.TrimSpace(include))
	}
	return nil
}

// editConfig changes ~/.ssh/config, or the file to which it is a link.
func editConfig(home string, edit func(string) string) error {
	file := filepath.Join(home, ".ssh/config")
	if _, err := os.Lstat(file); err == nil {
		if file, err = filepath.EvalSymlinks(file); err != nil {
			return err
		}
	}
	before, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text := strings.TrimPrefix(string(before), byteOrderMark)
	if after := edit(text); after != text {
		return replace(file, strings.TrimSuffix(string(before), text)+after)
	}
	return nil
}

// replace writes a file as a whole or not at all. It keeps the file's mode; a new one is private, and on
// Windows every one.
func replace(file, text string) error {
	fresh, err := platform.CreatePrivateTemp(filepath.Dir(file))
	if err != nil {
		return err
	}
	defer os.Remove(fresh.Name())
	_, err = fresh.WriteString(text)
	if is, fault := os.Stat(file); err == nil && fault == nil {
		err = fresh.Chmod(is.Mode())
	}
	if err := errors.Join(err, fresh.Sync(), fresh.Close()); err != nil {
		return err
	}
	return os.Rename(fresh.Name(), file)
}

// hostKey returns the key of the server. It protects nothing, but ssh asks questions without one.
func hostKey(home string) (key ssh.Signer, err error) {
	text, err := os.ReadFile(filepath.Join(home, ownDir, "host_key"))
	if err == nil {
		key, err = ssh.ParsePrivateKey(text)
	}
	if err != nil {
		return nil, fmt.Errorf("ssh is not set up (%w): run \"ddocker ssh --install\"", err)
	}
	return key, nil
}

func newHostKey(home string) (ssh.Signer, error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		return nil, err
	}
	if err := replace(filepath.Join(home, ownDir, "host_key"), string(pem.EncodeToMemory(block))); err != nil {
		return nil, err
	}
	return ssh.NewSignerFromKey(key)
}
