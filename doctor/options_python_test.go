package doctor

import (
	"strings"
	"testing"

	"ddocker/settings"
)

func TestOptionsThatBreakPythonGetTheMissingLines(t *testing.T) {
	const earlier = "-v /home/$USER:/home/$USER,-u $UID:$GID,-e HOME=/home/$USER"
	for options, want := range map[string][]string{
		earlier:                    {"-e USER=$USER", "-e PYTHONUSERBASE"},
		earlier + ",-e USER=$USER": {"-e PYTHONUSERBASE"},
		earlier + ",-e LOGNAME=$USER,-e PYTHONUSERBASE=/tmp/.local": nil,
		"-u $UID,-v /etc/passwd:/etc/passwd:ro":                     nil,
		"-u 0,-e HOME=/tmp":                                         nil,
		"-v /data:/data:ro":                                         nil,
	} {
		got := optionsThatBreakPython(&Cluster{Settings: settings.Settings{Options: strings.Split(options, ",")}})
		if len(got) != len(want) {
			t.Fatalf("%s: %+v", options, got)
		}
		for i := range got {
			if !strings.Contains(got[i].Advice, want[i]) {
				t.Errorf("%s: %+v", options, got[i])
			}
		}
	}
}
