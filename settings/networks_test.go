package settings_test

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"ddocker/settings"
)

func TestTheSettingsOfNetworksReadBackAndNameTheirMistakes(t *testing.T) {
	f, err := settings.Parse("i", []byte(`{"network_pool":"10.200.0.0/14","network_port":4000,"network_encryption":"Off"}`))
	if err != nil || f.NetworkPool != netip.MustParsePrefix("10.200.0.0/14") || f.MeshPort() != 4000 || !f.NetworkPlain {
		t.Fatalf("%+v, %v", f, err)
	}
	if again, err := settings.Parse("i", f.Format()); err != nil || !reflect.DeepEqual(again.Format(), f.Format()) || !again.NetworkPlain {
		t.Errorf("%s is read back as %+v, %v", f.Format(), again, err)
	}
	if f, err := settings.Parse("i", []byte(`{"network_port":7723,"network_encryption":"on"}`)); err != nil || !reflect.DeepEqual(f.Settings, settings.Initial()) {
		t.Errorf("the defaults are read as %+v, %v", f, err)
	}
	for field, want := range map[string]string{
		`"network_pool":"10.200.0.1/14"`: `write "10.200.0.0/14" for the network`,
		`"network_pool":"10.200.0.0/24"`: "/network_pool: must be a network of IPv4 from /8 to /22",
		`"network_pool":"127.0.0.0/8"`:   "/network_pool: must be a network of IPv4",
		`"network_pool":"fd00::/16"`:     "/network_pool: must be a network of IPv4",
		`"network_port":0`:               "/network_port: must be",
		`"network_encryption":"no"`:      `/network_encryption: must be "on" or "off"`,
		`"network_encryption":false`:     "/network_encryption: must be",
	} {
		if _, err := settings.Parse("i", []byte("{"+field+"}")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", field, err, want)
		}
	}
}
