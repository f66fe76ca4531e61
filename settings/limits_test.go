package settings_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"ddocker/settings"
)

func TestAUsersLimitAddsToThatOfEverybody(t *testing.T) {
	f, err := settings.Parse("i", []byte(`{"Limits": {"_note": "for the deadline", "*": {"GPUs": 2.0, "time": "3 D", "idle": "1h30m", "hard_gpus": 2},
		" carol ": {"gpus": 4, "idle": null, "max_grace": "5m"}, "guest": {"gpus": 0, "time": "7d", "notice": "90s", "grace": "10m", "max_grace": "1m", "hard_gpus": 0}, "LAB\\dave": {"gpus": "None", "time": "none", "Hard_GPUs": "none"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	for user, want := range map[string]settings.Allowance{
		"alice":    {GPUs: 2, Time: 72 * time.Hour, Idle: 90 * time.Minute, Notice: 15 * time.Minute, Grace: 2 * time.Minute, HardGPUs: 2, MaxGrace: time.Hour},
		"carol":    {GPUs: 4, Time: 72 * time.Hour, Idle: 0, Notice: 15 * time.Minute, Grace: 2 * time.Minute, HardGPUs: 2, MaxGrace: 5 * time.Minute},
		"guest":    {GPUs: 0, Time: 168 * time.Hour, Idle: 90 * time.Minute, Notice: 90 * time.Second, Grace: 10 * time.Minute, HardGPUs: 0, MaxGrace: 10 * time.Minute},
		`LAB\dave`: {GPUs: settings.Unlimited, Time: 0, Idle: 90 * time.Minute, Notice: 15 * time.Minute, Grace: 2 * time.Minute, HardGPUs: settings.Unlimited, MaxGrace: time.Hour},
	} {
		if got := f.Limits.Of(user); got != want {
			t.Errorf("%s has %+v, want %+v", user, got, want)
		}
	}
	if again, err := settings.Parse("i", f.Format()); err != nil || !reflect.DeepEqual(again.Limits, f.Limits) {
		t.Errorf("%s is read back as %+v, %v", f.Format(), again, err)
	}
}

func TestEmptyLimitsAreNotTheSameAsNone(t *testing.T) {
	for text, has := range map[string]bool{`{}`: false, `{"limits": null}`: false, `{"limits": {}}`: true} {
		f, err := settings.Parse("i", []byte(text))
		if err == nil {
			f, err = settings.Parse("i", f.Format())
		}
		if err != nil || (f.Limits != nil) != has {
			t.Errorf("%s: %+v, %v", text, f, err)
		}
	}
}

func TestMistakesInLimitsAreNamed(t *testing.T) {
	for limits, want := range map[string]string{
		`{"gpus": 2}`:                `/limits/gpus: limits are given by user: write "limits": {"*": {"gpus": …}}`,
		`{"al  ice": {}}`:            `must be "*" or the name of a user`,
		`{"*": 2}`:                   "/limits/*: must be an object",
		`{"*": {"gpu": 2}}`:          "did you mean gpus?",
		`{"*": {"gpus": -1}}`:        "/limits/*/gpus: must not be negative",
		`{"*": {"gpus": 1e9}}`:       "must be from 0 to 1048576",
		`{"*": {"idle": 120}}`:       `/limits/*/idle: must be a time from 1s to 366d with its unit, such as "30m", "2h" or "3d", or "none"`,
		`{"*": {"idle": "0"}}`:       "must be a time from 1s",
		`{"*": {"time": "-1h"}}`:     "must be a time from 1s",
		`{"*": {"time": "1e9d"}}`:    "must be a time from 1s",
		`{"*": {"time": "NaNd"}}`:    "must be a time from 1s",
		`{"*": {"time": "1 2h"}}`:    "must be a time from 1s",
		`{"*": {"time": "2:00:00"}}`: "must be a time from 1s",
		`{"*": {"grace": "2h"}}`:     "must be a time from 1s to 1h",
	} {
		if _, err := settings.Parse("i", []byte(`{"limits": `+limits+"}")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", limits, err, want)
		}
	}
}
