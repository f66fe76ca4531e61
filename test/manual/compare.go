package manual

import (
	"regexp"
	"slices"
	"strings"
)

// class is a kind of value that differs from run to run, or with the machine that has the lab.
type class struct {
	pattern *regexp.Regexp
	mask    string
}

// varying lists all that a page and a terminal may differ in. A value matches only another of its class.
// What a user chooses is not among them: 15m, 24h, 8g and 8 GiB must be equal.
var varying = []class{
	{regexp.MustCompile(`\b([0-9a-f]{64}|[0-9a-f]{48}|[0-9a-f]{16}|[0-9a-f]{12})\b`), "<ID>"},
	{regexp.MustCompile(`_[0-9a-f]{6}\b`), "_<ID>"}, // of a job without a name
	{regexp.MustCompile(`\b10\.88\.\d+\.`), "<network>."},
	{regexp.MustCompile(`/tmp/ddocker-lab-\d+`), "<lab>"},
	{regexp.MustCompile(`\b\d+\.\d+\.\d+\+[0-9a-f]{8}(-dirty)?`), "<version>"},
	{regexp.MustCompile(`\bddt1-\S+`), "<token>"},
	{regexp.MustCompile(`\(\d+ bytes\)`), "(<size>)"},
	{regexp.MustCompile(`\b(entry:?|Index:|term) +\d+`), "$1 <n>"}, // of the cluster's log
	{regexp.MustCompile(`\b(127\.0\.0\.1|localhost):[3-6]\d{4}\b`), "$1:<port>"},
	{regexp.MustCompile(`\b\d{4}-\d\d-\d\d(T[\d:.]+Z)?|\b(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec) +\d\d?\b`), "<date>"},
	{regexp.MustCompile(`\b((Mon|Tue|Wed|Thu|Fri|Sat|Sun) )?\d\d:\d\d(:\d\d)?\b`), "<time>"},
	{regexp.MustCompile(`\b([1-4]m)?[\d.]+m?s\b|\b[1-4]m\b|\b\d+ seconds?\b|[Ll]ess than a second|[Aa]bout a minute`), "<age>"},
	{regexp.MustCompile(`(?m)^\d+( +<date> <time>)|(--at |[pP]oint )\d+\b`), "$2<restore point>$1"},
	// The cores and the free memory of a host; sizes on disks, which are decimal; and the memory that a stand-in uses.
	{regexp.MustCompile(`\b\d+/\d+ +[\d.]+/\d+ GiB\b`), "<cores and memory>"},
	{regexp.MustCompile(`(^|[^-\w.])[\d.]+[kMGT]?B\b`), "$1<size>"},
	{regexp.MustCompile(`\b[\d.]+[KM]iB\b`), "<memory>"},
	// A submit waits only briefly for the engine.
	{regexp.MustCompile(`(?m)^(Job \S+ is) (starting|running)\.$`), "$1 <started>"},
	// A command names this state only if it lasts until the command next asks.
	{regexp.MustCompile(`(?m)^\S+: output \S+ is being collected\n`), ""},
}

// ranks matches the hosts of a multi-node job. Which of equal hosts gets which rank is a matter of chance.
var ranks = regexp.MustCompile(`starts on gpu\d(, gpu\d)+`)

// steady returns output without the values that may vary, and without the widths of columns.
func steady(output string) string {
	output = ranks.ReplaceAllStringFunc(output, func(found string) string {
		hosts := strings.Split(strings.TrimPrefix(found, "starts on "), ", ")
		slices.Sort(hosts)
		return "starts on " + strings.Join(hosts, ", ")
	})
	for _, c := range varying {
		output = c.pattern.ReplaceAllString(output, c.mask)
	}

	var lines []string
	for line := range strings.Lines(output) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n")
}
