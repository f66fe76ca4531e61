package settings_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"ddocker/settings"
)

func TestWebhooksAreReadAndWritten(t *testing.T) {
	f, err := settings.Parse("f", []byte(`{"notify": ["https://chat.invalid/a/b%20?c=1&d", " http://localhost:8065/x ", "http://[::1]/x", "http://10.0.0.5:8065/secret"]}`))
	if err != nil || len(f.Notify) != 4 || len(f.Warnings) != 1 || !strings.Contains(f.Warnings[0], "/notify/3: is plain http") {
		t.Fatal(f, err)
	}
	if again, err := settings.Parse("f", f.Format()); err != nil || !reflect.DeepEqual(again.Notify, f.Notify) {
		t.Errorf("%v:\n%s", err, f.Format())
	}
}

func TestNoMistakeRepeatsAWebhook(t *testing.T) {
	many := ""
	for i := range settings.MaxWebhooks + 1 {
		many += fmt.Sprintf(`"https://chat.invalid/secret%d",`, i)
	}
	for list, want := range map[string]string{
		`["http://chat.invalid/secret"]`:             "must begin with https://",
		`["http://192.0.2.1/secret"]`:                "must begin with https://",
		`["http://169.254.0.1/secret"]`:              "must begin with https://",
		`["http://localhost.chat.invalid/secret"]`:   "must begin with https://",
		`["http://localhost:1@chat.invalid/secret"]`: "must be the address",
		`["chat.invalid/secret"]`:                    "must be the address",
		`["https://chat.invalid/secret%zz"]`:         "must be the address",
		`["https://chat.invalid:99999/secret"]`:      "has a port",
		`"https://chat.invalid/secret"`:              "must be a list",
		`["https://a/secret", "https://a/secret"]`:   "in the list already",
		`["https://chat.invalid/secret\q"]`:          "invalid literal",
		"[\"https://chat.invalid/secret,\n\"x\"]":    "invalid literal",
		"[" + many + "]":                             "/notify/8: is one too many",

		`["https://a/secret` + strings.Repeat("x", 2000) + `"]`: "at most 2000 bytes",
	} {
		if _, err := settings.Parse("f", []byte(`{"notify": `+list+`}`)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.50s: %v", list, err)
		}
	}
}
