package engine

import (
	"slices"
	"testing"
)

func TestSystemdIsToldOnlyOfDevicesThatItWouldTake(t *testing.T) {
	const strict = "DevicePolicy=strict\nDeviceAllow=char-* m\nDeviceAllow=/dev/char/1:3 rwm\n"
	for name, c := range map[string]struct {
		shown         string
		numbers, want []string
		err           error
	}{
		"privileged":        {"DevicePolicy=auto\n", []string{"195:0"}, nil, nil},
		"without links":     {strict, []string{"195:0"}, []string{"DeviceAllow=/dev/char/195:0 rwm"}, nil},
		"complete":          {strict + "DeviceAllow=/dev/char/195:0 rw\n", []string{"195:0"}, nil, nil},
		"a longer number":   {strict + "DeviceAllow=/dev/char/195:255 rwm\n", []string{"195:2", "195:255"}, []string{"DeviceAllow=/dev/char/195:2 rwm"}, nil},
		"only mknod":        {strict + "DeviceAllow=/dev/char/195:0 m\n", []string{"195:0"}, []string{"DeviceAllow=/dev/char/195:0 rwm"}, nil},
		"unknown":           {strict, nil, nil, ErrGPUsUnlisted},
		"unknown but there": {strict + "DeviceAllow=/dev/char/195:0 rwm\n", nil, nil, nil},
	} {
		if got, err := unlistedDevices(c.shown, c.numbers); !slices.Equal(got, c.want) || err != c.err {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
