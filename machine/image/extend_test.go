package image

import (
	"strings"
	"testing"
)

func TestAnExtensionKeepsTheConfigurationOfItsBase(t *testing.T) {
	low, top := "sha256:"+strings.Repeat("1", 64), "sha256:"+strings.Repeat("2", 64)
	expand := strings.NewReplacer("LOW", low, "TOP", top).Replace
	for base, want := range map[string]string{
		`{"config":{"Healthcheck":{"Interval":9007199254740993},"Labels":{"a":"1","b":"2"},"User":"app"},"created":"T","history":[{"created_by":"ADD"}],"rootfs":{"diff_ids":["LOW"]},"variant":"v8"}`: `{"config":{"Healthcheck":{"Interval":9007199254740993},"Labels":{"a":"1","b":"3"},"User":"app"},"created":"T","history":[{"created_by":"ADD"},{"created":"T","created_by":"step"}],"rootfs":{"diff_ids":["LOW","TOP"],"type":"layers"},"variant":"v8"}`,

		`{"history":[{"created_by":"ADD"},{"created_by":"step"}],"rootfs":{"diff_ids":["LOW","LOW"]}}`: `{"config":{"Labels":{"b":"3"}},"history":[{"created_by":"ADD"},{"created":null,"created_by":"step"}],"rootfs":{"diff_ids":["LOW","TOP"],"type":"layers"}}`,

		`{"config":null,"rootfs":{"diff_ids":["LOW"]}}`: `{"config":{"Labels":{"b":"3"}},"rootfs":{"diff_ids":["LOW","TOP"],"type":"layers"}}`,
	} {
		im, err := ParseConfig([]byte(expand(base)))
		if err == nil {
			im.Layers[0].Size = 5
			im, err = extendImage(im, Extension{DiffID: top, Size: 7, Step: "step", Labels: map[string]string{"b": "3"}})
		}
		if err != nil {
			t.Fatal(err)
		}
		if string(im.Config) != expand(want) || im.Layers[0].Size != 5 || im.Layers[1] != (Layer{DiffID: top, Chain: ChainID(low, top), Size: 7}) {
			t.Errorf("got %s\nwith %v", im.Config, im.Layers)
		}
	}
}

// Ledgers and engines have the IDs of bases, so this text must stay.
func TestABaseHasTheLowerLayersAndNoSettings(t *testing.T) {
	expand := strings.NewReplacer("LOW", "sha256:"+strings.Repeat("1", 64), "TOP", "sha256:"+strings.Repeat("2", 64)).Replace
	im, err := ParseConfig([]byte(expand(`{"architecture":"arm64","config":{"Env":["TOKEN=1"]},"created":"T","history":[{},{}],"os":"linux",` +
		`"rootfs":{"diff_ids":["LOW","TOP"],"type":"layers"},"variant":"v8"}`)))
	if err == nil {
		im, err = BaseOf(im)
	}
	if err != nil {
		t.Fatal(err)
	}

	want := `{"architecture":"arm64","variant":"v8","os":"linux","created":"T","rootfs":{"type":"layers","diff_ids":["LOW"]},"config":{}}`
	if string(im.Config) != expand(want) {
		t.Errorf("got %s", im.Config)
	}
}
