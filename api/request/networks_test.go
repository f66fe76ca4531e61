package request_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
)

func TestOnlyAPlainBridgeWithFreeAddressesCanSpread(t *testing.T) {
	random := regexp.MustCompile(`fd[0-9a-f]{2}(:[0-9a-f]*){3,4}:/64 chosen`)
	for body, want := range map[string]string{
		`{}`: "0.0.0.0/22 chosen",
		`{"Driver":"bridge","Internal":true,"IPAM":{"Driver":"default","Config":[],"Options":{}},"Labels":{"ddocker.spread":"TRUE"}}`: "0.0.0.0/22 chosen",
		`{"Options":{"com.docker.network.driver.mtu":"1400"},"IPAM":null,"ConfigFrom":null}`:                                          "0.0.0.0/22 chosen",
		`{"EnableIPv6":true}`:                                                          "0.0.0.0/22 chosen, private",
		`{"EnableIPv6":true,"EnableIPv4":false}`:                                       "private",
		`{"EnableIPv6":true,"IPAM":{"Config":[{"Subnet":"fd01::/64"}]}}`:               "0.0.0.0/22 chosen, fd01::/64",
		`{"IPAM":{"Config":[{"Subnet":"10.5.0.0/26","Gateway":"10.5.0.62"}]}}`:         "10.5.0.0/26 by 10.5.0.62",
		`{"Labels":{"ddocker.spread":"False"}}`:                                        string(ledger.ConfinedLabel),
		`{"Labels":{"ddocker.spread":"never"}}`:                                        `invalid label ddocker.spread="never": it must be true or false`,
		`{"Driver":"macvlan"}`:                                                         string(ledger.ConfinedDriver),
		`{"Options":{"com.docker.network.bridge.name":"br0"}}`:                         string(ledger.ConfinedDriver),
		`{"IPAM":{"Driver":"other"}}`:                                                  string(ledger.ConfinedDriver),
		`{"IPAM":{"Config":[{"Subnet":"10.5.0.0/27"}]}}`:                               string(ledger.ConfinedAddresses),
		`{"IPAM":{"Config":[{"Subnet":"10.5.0.1/24"}]}}`:                               string(ledger.ConfinedAddresses),
		`{"IPAM":{"Config":[{"Subnet":"0.0.0.0/22"}]}}`:                                string(ledger.ConfinedAddresses),
		`{"IPAM":{"Config":[{"Subnet":"fd01::/64"}]}}`:                                 string(ledger.ConfinedAddresses),
		`{"IPAM":{"Config":[{"Subnet":"10.5.0.0/24","Gateway":"10.6.0.1"}]}}`:          string(ledger.ConfinedAddresses),
		`{"IPAM":{"Config":[{"Subnet":"10.5.0.0/24","IPRange":"10.5.0.0/25"}]}}`:       string(ledger.ConfinedAddresses),
		`{"IPAM":{"Config":[{"Subnet":"10.5.0.0/24"},{"Subnet":"10.6.0.0/24"}]}}`:      string(ledger.ConfinedAddresses),
		`{"IPAM":{"Config":[{"Subnet":"10.5.0.0/24","AuxiliaryAddresses":{"a":""}}]}}`: string(ledger.ConfinedAddresses),
	} {
		subnets, confined, err := request.Subnets([]byte(body))
		var words []string
		for _, s := range subnets {
			word := s.Prefix.String()
			if s.Chosen {
				word += " chosen"
			}
			if s.Gateway.IsValid() {
				word += " by " + s.Gateway.String()
			}
			words = append(words, random.ReplaceAllString(word, "private"))
		}
		got := strings.Join(words, ", ") + string(confined)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", body, got, want)
		}
	}
}

func TestAnEndpointHasTheNamesAndAddressesThatWereAskedFor(t *testing.T) {
	for settings, want := range map[string]string{
		``:     "[] [box]",
		`null`: "[] [box]",
		`{"Aliases":["db","box","","` + strings.Repeat("x", 254) + `"],"IPAMConfig":{"IPv4Address":"10.5.0.9","IPv6Address":"fd01::9"}}`: "[10.5.0.9 fd01::9] [db box]",
		`{"IPAMConfig":{"IPv4Address":"10.5.0"}}`:              `invalid address "10.5.0" on network shop`,
		`{"Aliases":["a"` + strings.Repeat(`,"a"`, 256) + `]}`: "a container can have 256 aliases and links on network shop, not 257",
	} {
		e, err := request.Endpoint("shop", json.RawMessage(settings), "box")
		got := fmt.Sprint(e.Asked, e.Aliases)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%.80s: %s, want %s", settings, got, want)
		}
	}
}
