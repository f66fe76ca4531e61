package access

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
)

// sshVersion is a release of OpenSSH, such as 801 for 8.1.
type sshVersion int

const (
	unknownSSH sshVersion = 0
	// modernSSH is the first that knows both "Match final" and %n in a ProxyCommand. One that lacks the former refuses
	// the whole of the user's settings, for every host.
	modernSSH sshVersion = 801
)

var versionLine = regexp.MustCompile(`OpenSSH_(?:for_Windows_)?(\d{1,3})\.(\d{1,2})`)

// findOldestSSH asks every ssh in the PATH, because they share their settings: Git's and Windows' own often differ by years.
func findOldestSSH(ctx context.Context) sshVersion {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var found []sshVersion
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		program, err := exec.LookPath(filepath.Join(dir, "ssh"))
		if err != nil || !filepath.IsAbs(dir) {
			continue
		}
		ask := exec.CommandContext(ctx, program, "-V")
		ask.WaitDelay = callTimeout
		out, _ := ask.CombinedOutput() // after an error it names no version
		parts := versionLine.FindStringSubmatch(string(out))
		if parts == nil {
			return unknownSSH
		}
		major, _ := strconv.Atoi(parts[1])
		minor, _ := strconv.Atoi(parts[2])
		found = append(found, sshVersion(100*major+minor))
	}
	if len(found) == 0 {
		return unknownSSH
	}
	return slices.Min(found)
}
