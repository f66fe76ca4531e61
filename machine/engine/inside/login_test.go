package inside

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestALoginAddsOnlyVariablesThatTheImageLacks(t *testing.T) {
	text := "# A=comment\nPATH=\"/usr/bin\"\nLANG=C\nexport PROXY='http://p:1/?a=b'\nOWN=file\nnot a line\n  EMPTY=\nLANG=\"de_DE.UTF-8\""
	if got := parseEnvironment(text, []string{"OWN="}); !slices.Equal(got, []string{"LANG=de_DE.UTF-8", "EMPTY=", "PROXY=http://p:1/?a=b"}) {
		t.Errorf("%q", got)
	}
}

func FuzzParseEnvironment(f *testing.F) {
	for _, text := range []string{"export A='b'\nA=\"", "PATH=/\n OWN=1", "A=\x00\nB=\xff\r\n=c"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		seen := map[string]bool{"": true, "PATH": true, "HOME": true, "OWN": true}
		for _, setting := range parseEnvironment(text, []string{"OWN=1"}) {
			name, _, _ := strings.Cut(setting, "=")
			if seen[name] || strings.ContainsAny(setting, "\x00\n") {
				t.Errorf("%q", setting)
			}
			seen[name] = true
		}
	})
}

func TestTheImagesPathComesBackAfterTheProfile(t *testing.T) {
	for _, c := range []struct{ image, profile, want string }{
		{"", "/usr/bin:/bin", "/usr/bin:/bin"},
		{"/opt/a b*:/usr/bin:/bin", "/usr/local/bin:/usr/bin:/bin:/usr/games", "/opt/a b*:/usr/bin:/bin:/usr/local/bin:/usr/games"},
		{"/conda:/bin", "/bashrc:/bin", "/bashrc:/conda:/bin"},
	} {
		for _, shell := range []string{"sh", "bash"} {
			cmd := exec.Command(shell, "-euc", keepPath+`printf %s "$PATH"`)
			cmd.Env = []string{"DDOCKER_PATH=" + c.image, "PATH=" + c.profile}
			if got, err := cmd.CombinedOutput(); err != nil || string(got) != c.want {
				t.Errorf("%s, %v: %s, %v", shell, c, got, err)
			}
		}
	}
}
