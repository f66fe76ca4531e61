package usage

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

const (
	// maxDay bounds the JSON of a day, in bytes.
	maxDay = 4 << 20
	// maxMillis bounds one number of a day, so that no sum overflows.
	maxMillis = 1 << 36
)

// Record is one day of one meter, as hosts send it to each other and as a backup has it.
type Record struct {
	Meter string `json:"meter"`
	Day   string `json:"day"`  // 2006-01-02
	Gzip  []byte `json:"gzip"` // the day's file, compressed
}

// packer compresses days. It keeps its compressor, which is costly to make.
type packer struct{ zip *gzip.Writer }

func (p *packer) pack(d *day) ([]byte, error) {
	var packed bytes.Buffer
	if p.zip == nil {
		p.zip = gzip.NewWriter(&packed)
	}
	p.zip.Reset(&packed)
	err := errors.Join(json.NewEncoder(p.zip).Encode(d), p.zip.Close())
	return packed.Bytes(), err
}

func (r *Record) unpack() (midnight time.Time, d *day, err error) {
	damaged := fmt.Errorf("the usage of day %.10q %w", r.Day, errDamaged)
	if midnight, err = time.Parse(time.DateOnly, r.Day); err != nil || !meterID.MatchString(r.Meter) {
		return midnight, nil, damaged
	}
	zip, err := gzip.NewReader(bytes.NewReader(r.Gzip))
	if err != nil {
		return midnight, nil, damaged
	}
	d = &day{}
	text, err := io.ReadAll(io.LimitReader(zip, maxDay))
	if err != nil || json.Unmarshal(text, d) != nil || len(d.Tallies) > 4*maxTallies || slices.ContainsFunc(d.Tallies, tally.impossible) {
		return midnight, nil, damaged
	}
	return midnight, d, nil
}

func (t tally) impossible() bool {
	return slices.Min(t.Millis[:]) < 0 || slices.Max(t.Millis[:]) > maxMillis
}

// section is the line before the records. With their number, a reader notices if some are cut off.
type section struct {
	Days *int `json:"usage"`
}

// WriteRecords writes a line with the number of records, and then one line for each.
func WriteRecords(w io.Writer, records []Record) error {
	out, days := json.NewEncoder(w), len(records)
	err := out.Encode(section{&days})
	for i := 0; i < days && err == nil; i++ {
		err = out.Encode(&records[i])
	}
	return err
}

// ReadRecords reads and checks what WriteRecords wrote, which must be all that is left of the input.
// If nothing is left, there are no records.
func ReadRecords(in *json.Decoder) (records []Record, err error) {
	var head section
	switch err := in.Decode(&head); {
	case errors.Is(err, io.EOF):
		return nil, nil
	case err != nil:
		return nil, unreadable(err)
	case head.Days == nil || *head.Days < 0:
		return nil, errTooMany
	}
	for range *head.Days {
		var r Record
		if err := in.Decode(&r); err != nil {
			return nil, unreadable(err)
		}
		if _, _, err := r.unpack(); err != nil {
			return nil, err
		}
		records = append(records, r)
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return nil, errTooMany
	}
	return records, nil
}

var errTooMany = errors.New("it has more records than it counts")

func unreadable(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("it ends too early, so it is not a complete copy")
	}
	return err
}

// CountMeters returns how many meters the records are of.
func CountMeters(records []Record) int {
	meters := map[string]bool{}
	for _, r := range records {
		meters[r.Meter] = true
	}
	return len(meters)
}
