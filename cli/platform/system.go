package platform

import (
	"cmp"
	"io"
	"os"
	"runtime"
	"strings"
)

// System is an operating system, by its name in GOOS. Any other value behaves like Linux.
type System string

// The systems for which the client is built.
const (
	Linux   System = "linux"
	MacOS   System = "darwin"
	Windows System = "windows"
	// This is the system that the program runs on.
	This = System(runtime.GOOS)
)

// IsForeign reports whether the system's accounts, paths and sockets can have nothing to do with a host's.
func (s System) IsForeign() bool { return s == MacOS || s == Windows }

// HomeVariable returns the name of the variable with the user's home directory. On Windows, HOME may name another
// place, where neither docker nor Windows' ssh looks for its settings.
func (s System) HomeVariable() string {
	if s == Windows {
		return "USERPROFILE"
	}
	return "HOME"
}

// OtherHome returns HOME if that is not the user's home directory, which happens only on Windows. Otherwise it returns "".
func (s System) OtherHome(getenv func(string) string) string {
	other, _ := os.Stat(getenv("HOME")) // a directory that does not exist is the same as no other
	own, _ := os.Stat(getenv(s.HomeVariable()))
	if s != Windows || os.SameFile(other, own) {
		return ""
	}
	return getenv("HOME")
}

// UserVariable returns the name of the variable with the user's name.
func (s System) UserVariable() string {
	if s == Windows {
		return "USERNAME"
	}
	return "USER"
}

// FoldCase returns a file's name in the form in which git compares it on this system.
func (s System) FoldCase(name string) string {
	if s.IsForeign() {
		return strings.ToLower(name)
	}
	return name
}

// TakesName reports whether a file may have the characters of this relative path with slashes.
func (s System) TakesName(path string) bool {
	return s != Windows || !strings.ContainsFunc(path, func(r rune) bool { return r < ' ' || strings.ContainsRune(`<>:"|?*`, r) })
}

// IsRooted reports whether a path begins at the top of a disk or of a share.
func (s System) IsRooted(path string) bool {
	if s == Windows {
		if path = strings.ReplaceAll(path, `\`, "/"); len(path) > 2 && path[1] == ':' && 'a' <= path[0]|' ' && path[0]|' ' <= 'z' {
			path = path[2:]
		}
	}
	return strings.HasPrefix(path, "/")
}

// ShowsUnicode reports whether the user's terminal shows more than ASCII. Windows' console always does.
func (s System) ShowsUnicode(getenv func(string) string) bool {
	locale := cmp.Or(getenv("LC_ALL"), getenv("LC_CTYPE"), getenv("LANG"))
	return s == Windows || strings.Contains(strings.ToUpper(locale), "UTF")
}

// ReadKeys returns all keys of a terminal in raw mode. Package os takes Ctrl-Z on Windows' console for the end of the input.
func (s System) ReadKeys(terminal io.Reader) io.Reader {
	if s == Windows {
		return console{terminal}
	}
	return terminal
}

type console struct{ io.Reader }

func (c console) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if n == 0 && err == io.EOF {
		return copy(p, "\x1a"), nil
	}
	return n, err
}

// FindBrowser returns the command that shows an address in the user's browser, or nil if the user does not sit at
// a desktop of this machine.
func (s System) FindBrowser(getenv func(string) string) []string {
	switch {
	case !s.IsForeign():
		if getenv("BROWSER")+getenv("DISPLAY")+getenv("WAYLAND_DISPLAY") == "" {
			return nil
		}
		return []string{"xdg-open"} // it also understands a BROWSER with arguments
	case getenv("SSH_CONNECTION") != "":
		return nil
	case s == MacOS:
		return []string{"open"}
	}
	return []string{"rundll32", "url.dll,FileProtocolHandler"} // "start" would need a shell
}

// ForgetParentSSH removes from this process's environment the variable in which Windows' ssh describes its pipes to a
// ProxyCommand. An ssh further down would inherit it, take it for a description of its own pipes, and hang.
func ForgetParentSSH() {
	os.Unsetenv("c28fc6f98a2c44abbbd89d6a3037d0d9_POSIX_FD_STATE") // fails only for an invalid name
}
