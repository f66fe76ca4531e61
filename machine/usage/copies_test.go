package usage

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

const otherMeter = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

func record(t *testing.T, meter string, daysLater int, ms int64) Record {
	d := &day{Host: "gpu2"}
	d.add(subject{held, "kim", "A100"}, 0, ms)
	packed, err := new(packer).pack(d)
	if err != nil {
		t.Fatal(err)
	}
	return Record{meter, time.Date(2026, 1, 1+daysLater, 0, 0, 0, 0, time.UTC).Format(time.DateOnly), packed}
}

func TestACopyOnlyGrowsAndIsDroppedOnlyIfItIsSafe(t *testing.T) {
	m := NewMeter(t.TempDir(), "", nil, nil, nil, slog.New(slog.DiscardHandler))
	if err := m.Keep(t.Context(), []Record{record(t, otherMeter, 0, 5), record(t, otherMeter, 0, 9), record(t, otherMeter, 0, 7), record(t, otherMeter, 1, 1)}); err != nil {
		t.Fatal(err)
	}
	totals, err := m.Totals(otherMeter)
	if err != nil || totals.Sum() != 10 {
		t.Errorf("it has %v, %v", totals, err)
	}
	for want, safe := range []Totals{{"2026-01-01": 9}, totals} {
		err := m.Drop(otherMeter, safe)
		if ids, _ := m.Copies(); err != nil || len(ids) != 1-want {
			t.Errorf("with %v elsewhere it has %v, %v", safe, ids, err)
		}
	}
}

func TestDaysThatAreTooOldAreNotSentAgain(t *testing.T) {
	stale, fresh := Totals{}, Totals{}
	for i := range keptDays {
		day := time.Date(2026, 1, 1+i, 0, 0, 0, 0, time.UTC)
		stale[day.Format(time.DateOnly)], fresh[day.AddDate(0, 0, 2).Format(time.DateOnly)] = 1, 1
	}
	if old, news := stale.NewerThan(fresh), fresh.NewerThan(stale); len(old) != 0 || len(news) != 2 || !slices.IsSorted(news) {
		t.Errorf("the stale copy sends %v, and the fresh one %v", old, news)
	}
}

func TestDamagedRecordsAreRefused(t *testing.T) {
	write := func(r Record) string {
		var text bytes.Buffer
		if err := WriteRecords(&text, []Record{r}); err != nil {
			t.Fatal(err)
		}
		return text.String()
	}
	good := record(t, otherMeter, 0, 5)
	whole := write(good)
	for text, want := range map[string]string{
		"": "", whole: "",
		whole[:len(whole)-9]:                   "ends too early",
		"{\"usage\":1}\n":                      "ends too early",
		whole + "{}":                           "more records",
		`{"id":"a placement"}`:                 "more records",
		write(record(t, "../..", 0, 5)):        "is damaged",
		write(record(t, otherMeter, 0, -5)):    "is damaged",
		write(Record{otherMeter, "../x", nil}): "is damaged",
		write(Record{otherMeter, good.Day, good.Gzip[:len(good.Gzip)-1]}): "is damaged",
	} {
		_, err := ReadRecords(json.NewDecoder(strings.NewReader(text)))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
