package engine

import (
	"fmt"
	"strings"
	"testing"
)

func TestARebuiltContainerKeepsNoMACAddressThatItsOldIPAddressHasCaused(t *testing.T) {
	const inspection = `{"Config":{},"HostConfig":{},"NetworkSettings":{"Networks":{"bridge":{"IPAddress":"172.17.0.2","MacAddress":%q}}}}`
	for mac, stays := range map[string]bool{"02:42:ac:11:00:02": false, "02:42:ac:11:00:63": true} {
		body, err := Rebuild(fmt.Appendf(nil, inspection, mac), "", false)
		if err != nil || strings.Contains(string(body), mac) != stays {
			t.Errorf("%s: %s, %v", mac, body, err)
		}
	}
}
