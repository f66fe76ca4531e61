package container

import (
	"encoding/json"
	"strings"
	"testing"
)

// summary returns the request as short JSON.
func (r *GpuRequest) summary() string {
	text, _ := json.Marshal(r.Device())
	few := strings.NewReplacer(`"DeviceIDs":null,`, "", `"Driver":"",`, "", `"Options":null`, "", `"Capabilities":[["gpu"]],`, "").Replace(string(text))
	return strings.ReplaceAll(few, ",}", "}")
}

func TestGPUsAreAskedForInManyForms(t *testing.T) {
	for text, want := range map[string]string{
		"all":                                `{"Count":-1}`,
		"-1":                                 `{"Count":-1}`,
		"2":                                  `{"Count":2}`,
		"0":                                  `{"Count":0}`,
		"1:TITAN Xp":                         `{"Count":1,"Options":{"model":"TITAN Xp"}}`,
		`2:"TITAN Xp"`:                       `{"Count":2,"Options":{"model":"TITAN Xp"}}`,
		"TITAN Xp,TITAN Xp":                  `{"Count":1,"Options":{"model":"TITAN Xp"}} {"Count":1,"Options":{"model":"TITAN Xp"}}`,
		`"TITAN Xp", 2:A100`:                 `{"Count":1,"Options":{"model":"TITAN Xp"}} {"Count":2,"Options":{"model":"A100"}}`,
		"A100,H100,mem>=20g":                 `{"Count":1,"Options":{"mem":"20g","model":"A100"}} {"Count":1,"Options":{"mem":"20g","model":"H100"}}`,
		"1,mem>=20g":                         `{"Count":1,"Options":{"mem":"20g"}}`,
		"1, mem=20g":                         `{"Count":1,"Options":{"mem":"20g"}}`,
		"mem>=20g":                           `{"Count":1,"Options":{"mem":"20g"}}`,
		"2:A100,mem>=40g":                    `{"Count":2,"Options":{"mem":"40g","model":"A100"}}`,
		"1,mig=3g.40gb":                      `{"Count":1,"Options":{"mig":"3g.40gb"}}`,
		"2,model=A100":                       `{"Count":2,"Options":{"model":"A100"}}`,
		"device=0;1:2":                       `{"Count":0,"DeviceIDs":["0","1:2"]}`,
		`"device=0,GPU-5c"`:                  `{"Count":0,"DeviceIDs":["0","GPU-5c"]}`,
		"device=all":                         `{"Count":0,"DeviceIDs":["all"]}`,
		"count=2,driver=nvidia":              `{"Driver":"nvidia","Count":2}`,
		"all,capabilities=utility":           `{"Count":-1,"Capabilities":[["utility","gpu"]]}`,
		`all,"capabilities=utility,compute"`: `{"Count":-1,"Capabilities":[["utility","compute","gpu"]]}`,
		`2,"options=a=b,c=d"`:                `{"Count":2,"Options":{"a":"b","c":"d"}}`,
	} {
		requests, err := ParseGPUs(text)
		var got []string
		for i := range requests {
			got = append(got, requests[i].summary())
		}
		if words := strings.Join(got, " "); err != nil || words != want {
			t.Errorf("%s: got  %s, %v\nwant %s", text, words, err, want)
		}
	}
}
