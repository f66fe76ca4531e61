package doctor

import (
	"regexp"
	"strings"
	"testing"

	"ddocker/machine/disk"
	"ddocker/machine/engine/survey"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

func TestRemediesForTheSnapNameNothingThatItLacks(t *testing.T) {
	const open = "tcp://0.0.0.0:2375"
	device := gpu.State{Known: true, GPUs: []gpu.GPU{{UUID: "GPU-a"}}}
	foreign := regexp.MustCompile(`systemctl|journalctl|install |nvidia-ctk|nvidia-container-cli|/etc/docker`)
	for name, f := range map[string]Facts{
		"silent":   {EngineSilent: true},
		"stalled":  {EngineStalls: true},
		"no start": {StartFault: "no bridge"},
		"toolkit":  {GPUs: device, Toolkit: sched.ParseUnavailability("withheld: no driver")},
		"open":     {Engine: survey.Info{Open: []string{open}}, EngineFiles: map[string]string{open: SnapSettings}},
		"logs":     {Disks: []Disk{{Space: disk.Space{Total: 100, Free: 5}, Engine: true, Content: survey.Content{Containers: []survey.Container{{Name: "job", Logs: 90}}}}}},
	} {
		f.Snap = true
		found := JudgeHost(&f)
		if len(found) != 1 {
			t.Fatalf("%s: got %+v", name, found)
		}
		if remedy := found[0].Command + "; " + found[0].Advice; foreign.MatchString(remedy) || !strings.Contains(remedy, "snap") {
			t.Errorf("%s: %s", name, remedy)
		}
	}
}
