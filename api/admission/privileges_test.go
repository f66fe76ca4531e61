package admission_test

import (
	"encoding/json"
	"strings"
	"testing"

	"ddocker/api/admission"
)

func TestABodyNeedsTheNarrowestWords(t *testing.T) {
	for config, want := range map[string]string{
		`{"CapAdd":["chown"],"IpcMode":"private","Binds":["data:/data"],"Privileged":false}`: "",
		`{"CapAdd":["cap_sys_ptrace","SYS_PTRACE"],"NetworkMode":"host"}`:                    "cap-add=SYS_PTRACE host-network",
		`{"Devices":[{"PathOnHost":"/dev/fuse"}],"Sysctls":{"a":"1","b":"1"}}`:               "device=/dev/fuse sysctl=a sysctl=b",
		`{"Binds":["/a/:/a:rshared","/b:/b"],"Cgroup":"admins only","Privileged":true}`:      "privileged /a /b",
	} {
		asked := admission.ListPrivileges(map[string]json.RawMessage{"HostConfig": []byte(config)})
		if got := strings.Join(append(asked.Words, asked.Paths...), " "); got != want {
			t.Errorf("%s needs %q, want %q", config, got, want)
		}
	}
}
