package blackbox

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

var (
	advice = regexp.MustCompile(`allow it with (".*") in "allow"`)
	// lacks matches the refusals of an engine that has not what was allowed.
	lacks = regexp.MustCompile(`(?i)runtime|plugin ".*" not found`)
)

// allowable returns the parts of a HostConfig that a word of the settings allows.
func allowable(t *testing.T) (hosts []string) {
	t.Helper()
	text, err := os.ReadFile("../testdata/overreaches.tsv")
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(text)) {
		if columns := strings.Split(line, "\t"); len(columns) == 3 {
			hosts = append(hosts, columns[0])
		}
	}
	return hosts
}

// An admin writes each word that a refusal advises. In the end, nothing but the properties of hosts may stand
// in the request's way.
func TestEveryAdvisedWordLetsTheRequestThrough(t *testing.T) {
	var requests [][2]string
	for _, host := range append(allowable(t),
		`"Devices":[{"PathOnHost":"/dev/nvidia0"}]`, `"Devices":[{"PathOnHost":"/dev/nvidiactl"}]`, `"Devices":[{"PathOnHost":"/dev/shm/link"}]`,
		`"Devices":[{"PathOnHost":"/home/bob/link"}]`, `"DeviceCgroupRules":["c 195:0 rwm"]`, `"DeviceCgroupRules":["c 1:3 r","a *:* rwm"]`,
		`"Annotations":{"cdi.k8s.io/gpu":"nvidia.com/gpu=0"}`, `"CapAdd":[""]`, `"Sysctls":{"":"1"}`, `"SecurityOpt":["seccomp={\n\"a\": 1}"]`,
	) {
		requests = append(requests, [2]string{"/containers/create", `{"Image":"busybox","HostConfig":{` + host + `}}`})
	}
	requests = append(requests,
		[2]string{"/volumes/create", `{"Name":"v","Driver":"nfs","DriverOpts":{"a":"b"}}`},
		[2]string{"/networks/create", `{"Name":"n","Driver":"macvlan","Options":{"a":"b"},"IPAM":{"Config":[{"Subnet":"10.9.0.0/24"}]}}`},
		[2]string{"/containers/own/exec", `{"Cmd":["true"],"Privileged":true}`},
	)
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.As("bob", ledger.Member)
		w.Hosts[0].Start("own", "n1")
		followed := 0
		for _, request := range requests {
			var words []string
			for {
				w.Allow(words...)
				got := w.Hosts[0].Ask(wire.Post, request[0], request[1])
				message := apitest.Read[struct{ Message string }](w, got).Message
				found := advice.FindStringSubmatch(message)
				if found == nil {
					lacking := got.Status == http.StatusServiceUnavailable || lacks.MatchString(message)
					if len(words) > 0 && got.Status != http.StatusCreated && !lacking {
						t.Errorf("%s with %q: %d %s", request[1], words, got.Status, message)
					}
					break
				}
				word, _ := strconv.Unquote(found[1])
				if _, err := settings.Parse("info.json", []byte(`{"allow":[`+found[1]+`]}`)); err != nil || slices.Contains(words, word) {
					t.Errorf("%s with %q: %s (%v)", request[1], words, message, err)
					break
				}
				words, followed = append(words, word), followed+1
			}
		}
		if followed < 30 {
			t.Errorf("only %d words were advised", followed)
		}
	})
}
