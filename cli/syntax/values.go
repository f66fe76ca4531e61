package syntax

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/protocol"
	"ddocker/protocol/bytesize"
)

// respeller returns a flag's value in a spelling that the flag's own parser reads.
type respeller func(text string) (string, error)

// commonValue is a flag that takes the durations or sizes that all other flags take.
type commonValue struct {
	pflag.Value
	respell respeller
}

// Set passes the value on to the flag.
func (v commonValue) Set(text string) error {
	text, err := v.respell(text)
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}

// ReadValuesAlike gives a command's flags, docker's too, one grammar for durations and one for sizes.
func ReadValuesAlike(c *cobra.Command) {
	own := map[*pflag.Flag]pflag.Value{}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if respell := chooseRespeller(c, f); respell != nil {
			own[f], f.Value = f.Value, commonValue{f.Value, respell}
		}
	})

	// Commands read some of their flags by type.
	c.PersistentPreRun = func(*cobra.Command, []string) {
		for f, value := range own {
			f.Value = value
		}
	}
}

// chooseRespeller returns nil for a flag that takes no duration, size or count.
func chooseRespeller(c *cobra.Command, f *pflag.Flag) respeller {
	takesTime := slices.Contains([]string{"at", "backup", "every", "failover", "grace", "idle", "loop", "max-grace", "notice", "stop-timeout", "time", "time-limit", "timeout"}, f.Name)
	takesCount := slices.Contains([]string{"gpus", "keep", "tail"}, f.Name)

	switch kind := f.Value.Type(); {
	case f.Name == "oom-score-adj": // the score has a sign
		return nil
	case f.Name == "by", f.Name == "time-limit" && c.Name() == "update":
		return respellAddedTime
	case kind == "bytes":
		return respellMemory
	case kind == "duration":
		return respellDuration
	case f.Name == "since", f.Name == "until":
		return respellAge
	case f.Name == "older":
		return respellPruneAge
	case f.Name == "filter":
		return respellUntilFilter
	case takesTime && kind == "int":
		return respellSeconds
	case takesTime:
		return RespellTime
	case takesCount, kind == "decimal", kind == "int", kind == "int64":
		return func(text string) (string, error) { return text, refusePlus(text) }
	}
	return nil
}

// refusePlus is for a value that replaces the present one. Go's parsers would read +2 as 2.
func refusePlus(text string) error {
	if strings.HasPrefix(strings.TrimSpace(text), "+") {
		return errors.New("nothing is added here: write the whole amount, without the +")
	}
	return nil
}

// respellAddedTime is RespellTime for a flag that can add to a limit, or to the present time.
func respellAddedTime(text string) (string, error) {
	amount, adds := strings.CutPrefix(strings.TrimSpace(text), "+")
	if !adds {
		return RespellTime(text)
	}
	amount, err := RespellTime(amount)
	return "+" + amount, err
}

func respellMemory(text string) (string, error) {
	if text == "" || text == "-1" { // an unset variable, or swap without a limit
		return text, nil
	}
	bytes, err := bytesize.ParseMemory(text)
	return strconv.FormatInt(bytes, 10), err
}

// respellDuration is for a flag that takes nothing but a duration.
func respellDuration(text string) (string, error) {
	length, isDuration, err := readDuration(text)
	if err == nil && !isDuration {
		err = errors.New("write a time with its unit, such as 90s, 30m, 12h, 7d or 2w")
	}
	return length.String(), err
}

// respellAge is for a flag that also takes dates.
func respellAge(text string) (string, error) {
	length, isDuration, err := readDuration(text)
	if !isDuration || text == "0" { // to docker, 0 is the year 1970
		return text, err
	}
	return SpellInHours(length), nil
}

// SpellInHours writes a length of time for docker's commands, which know no days.
func SpellInHours(length time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(length.String())
}

// respellPruneAge refuses every number with a capital M: minutes in the place of months would remove nearly everything.
func respellPruneAge(text string) (string, error) {
	if count, isMinutes := countCapitalM(text); isMinutes {
		return "", refuseMonths(count)
	}
	return respellAge(text)
}

func respellUntilFilter(text string) (string, error) {
	value, isUntil := strings.CutPrefix(text, "until=")
	if !isUntil {
		return text, nil
	}
	value, err := respellPruneAge(value)
	return "until=" + value, err
}

// respellSeconds is for a flag whose bare numbers are seconds.
func respellSeconds(text string) (string, error) {
	length, isDuration, err := readDuration(text)
	if !isDuration {
		return text, err
	}
	if length%time.Second != 0 {
		return "", errors.New("write a whole number of seconds, or a time such as 2m")
	}
	return strconv.FormatInt(int64(length/time.Second), 10), nil
}

// RespellTime is for a value that agents read, and that may also be a word such as "off". It becomes a label as it was typed,
// but weeks and years become days: the hash of a stored job, by which the same submit finds it again, has them so.
func RespellTime(text string) (string, error) {
	length, isDuration, err := readDuration(text)
	if isDuration && protocol.HasWeeksOrYears(text) {
		return protocol.FormatDuration(length), nil
	}
	return text, err
}

// readDuration returns an error only for a duration with two meanings.
func readDuration(text string) (length time.Duration, isDuration bool, err error) {
	if err := refusePlus(text); err != nil {
		return 0, false, err
	}
	if count, isMinutes := countCapitalM(text); isMinutes && 0 < count && count <= 12 {
		return 0, false, refuseMonths(count)
	}
	length, isDuration = protocol.ParseDuration(text)
	return length, isDuration, nil
}

// countCapitalM reads a text such as 6M, which some programs read as months.
func countCapitalM(text string) (count int, ok bool) {
	number, hasUnit := strings.CutSuffix(strings.TrimSpace(text), "M")
	count, err := strconv.Atoi(strings.TrimSpace(number))
	return count, hasUnit && err == nil
}

func refuseMonths(count int) error {
	return fmt.Errorf("%dM could mean minutes or months: write %[1]dm or %dd", count, 30*count)
}
