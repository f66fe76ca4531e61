package main

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/consensus/ledger"
	"ddocker/test/week"
)

// weeks has a result for each seed.
type weeks []week.Result

func (w weeks) sample(unit string, figure func(*week.Result) float64) sample {
	s := sample{unit: unit}
	for i := range w {
		if value := figure(&w[i]); !math.IsNaN(value) { // a week may have no wait of some kind
			s.values = append(s.values, value)
		}
	}
	return s
}

// playWeeks plays the same seeds under each of the configs.
func (b *bench) playWeeks(ctx context.Context, configs ...week.Config) ([]weeks, error) {
	all := make([]weeks, len(configs))
	playing, ctx := errgroup.WithContext(ctx)
	playing.SetLimit(runtime.GOMAXPROCS(0))
	for at, like := range configs {
		all[at] = make(weeks, b.n)
		for i := range b.n {
			playing.Go(func() error {
				if ctx.Err() != nil {
					return ctx.Err()
				}
				config := like
				config.Seed, config.Days, config.Hosts, config.Sweep = uint64(1+i), b.size(7, 2), 5, 150
				if all[at][i] = week.Play(config); len(all[at][i].Faults) > 0 {
					return fmt.Errorf("%+v: %s", config, all[at][i].Faults[0])
				}
				return nil
			})
		}
	}
	return all, playing.Wait()
}

func percent(r *week.Result, d time.Duration) float64 { return 100 * d.Hours() / r.Capacity.Hours() }

// week plays the same weeks of a lab with and without limits.
func (b *bench) week(ctx context.Context) error {
	all, err := b.playWeeks(ctx, week.Config{Limits: true}, week.Config{}, week.Config{Limits: true, Share: notebookShare}, week.Config{Share: notebookShare})
	if err != nil {
		return err
	}
	with, without := all[0], all[1]
	compare := func(what, unit string, figure func(*week.Result) float64) {
		if a, c := with.sample(unit, figure), without.sample(unit, figure); c.median() > 0 {
			b.ratio(what, a, c, 0)
		} else {
			b.report(what+" (with limits)", a.median(), "%.0f "+unit, fmt.Sprintf("%s; without: %s", a, c))
		}
	}
	compare("a model of a lab's week, with ÷ without limits: GPUs at work, less the work lost", "%", func(r *week.Result) float64 { return percent(r, r.Worked-r.Lost) })
	compare("  GPUs held", "%", func(r *week.Result) float64 { return percent(r, r.Held) })
	compare("  jobs for the deadline that end in time, of 30", "jobs", func(r *week.Result) float64 { return float64(r.InTime) })
	for _, group := range []struct {
		name string
		has  func(week.Wait) bool
	}{
		{"all", func(week.Wait) bool { return true }},
		{"all but the hog", func(w week.Wait) bool { return !w.Hog }},
		{"those within their quota", func(w week.Wait) bool { return w.Within }},
	} {
		for i, name := range []string{"waits of " + group.name + ": median", "… 95th percentile", "… longest"} {
			compare("  "+name, "min", func(r *week.Result) float64 {
				minutes, _ := sampleWaits(r, group.has)
				return minutes.quantile([]float64{0.5, 0.95, 1}[i])
			})
		}
		compare("  … that end without a start", "%", func(r *week.Result) float64 {
			minutes, unserved := sampleWaits(r, group.has)
			return 100 * float64(unserved) / float64(len(minutes.values))
		})
	}
	for _, reason := range []ledger.Reason{ledger.ReasonSpare, ledger.ReasonQuota, ledger.ReasonIdle, ledger.ReasonTime} {
		stops := with.sample("stops", func(r *week.Result) float64 { return float64(r.Stops[reason]) })
		b.report("  with limits: stops for the reason "+string(reason), stops.median(), "%.0f", stops.String())
	}
	lost := with.sample("h", func(r *week.Result) float64 { return r.Lost.Hours() })
	b.report("  GPU time that these lose", lost.median(), "%.1f h", lost.String())
	overdue := with.sample("min", func(r *week.Result) float64 { return r.Overdue.Minutes() })
	b.limited("  the longest wait within a quota while idle GPUs would do", overdue.quantile(1), "%.0f min", week.Promise.Minutes(), overdue.String())
	atAll := func(r *week.Result) float64 { return r.OverdueAtAll.Minutes() }
	overdue = with.sample("min", atAll)
	b.report("  … without the three exceptions", overdue.quantile(1), "%.0f min", fmt.Sprintf("%s; without limits: %s", overdue, without.sample("min", atAll)))
	b.compareShares("with limits", all[2], with)
	b.compareShares("without limits", all[3], without)
	return b.largeJobs(ctx)
}

// notebookShare is what a notebook asks of a GPU with 48 GiB, in the weeks with shares.
const notebookShare = 8 << 30

// compareShares compares weeks in which notebooks have shares with the same weeks in which they have whole GPUs.
func (b *bench) compareShares(setting string, shared, whole weeks) {
	compare := func(what, unit string, figure func(*week.Result) float64) {
		now := shared.sample(unit, figure)
		b.report(what, now.median(), "%.0f "+strings.ReplaceAll(unit, "%", "%%"), fmt.Sprintf("%s; on whole GPUs: %s", now, whole.sample(unit, figure)))
	}
	compare("  notebooks on shares, "+setting+": GPUs at work, less the work lost", "%", func(r *week.Result) float64 { return percent(r, r.Worked-r.Lost) })
	compare("  … work in notebooks", "h", func(r *week.Result) float64 { return r.InNotebooks.Hours() })
	compare("  … jobs for the deadline that end in time, of 30", "jobs", func(r *week.Result) float64 { return float64(r.InTime) })
	for _, group := range []struct {
		name string
		has  func(week.Wait) bool
	}{
		{"notebooks", func(w week.Wait) bool { return w.Notebook }},
		{"trainings", func(w week.Wait) bool { return !w.Notebook && !w.Hog }},
		{"the hog", func(w week.Wait) bool { return w.Hog }},
	} {
		compare("  … waits of "+group.name+": median", "min", findWait(0.5, group.has))
		compare("  … … 95th percentile", "min", findWait(0.95, group.has))
	}
}

// findWait returns the figure of a week that is a quantile of some waits, in minutes.
func findWait(q float64, has func(week.Wait) bool) func(*week.Result) float64 {
	return func(r *week.Result) float64 {
		minutes, _ := sampleWaits(r, has)
		return minutes.quantile(q)
	}
}

// largeJobs compares weeks with and without hosts that are reserved at once. The quota is 4, which a 4-GPU job can be within.
func (b *bench) largeJobs(ctx context.Context) error {
	const before = 21 // the last level of the ledger without such reservations
	all, err := b.playWeeks(ctx, week.Config{Limits: true, Quota: 4}, week.Config{Limits: true, Quota: 4, Level: before})
	if err != nil {
		return err
	}
	compare := func(what, unit string, figure func(*week.Result) float64) {
		now, then := all[0].sample(unit, figure), all[1].sample(unit, figure)
		b.report(what, now.median(), "%.0f "+strings.ReplaceAll(unit, "%", "%%"), fmt.Sprintf("%s; at level %d: %s", now, before, then))
	}
	compare("  with a quota of 4: the longest that a 4-GPU job waits within it", "min", func(r *week.Result) float64 { return r.FindLongestLargeWait().Minutes() })
	compare("  … its longest whole wait, if that begins within the quota", "min", findWait(1, func(w week.Wait) bool { return w.Large && w.Within }))
	compare("  … the longest wait of the others within it", "min", findWait(1, func(w week.Wait) bool { return !w.Large && w.Within }))
	compare("  … the median wait of the hog", "min", findWait(0.5, func(w week.Wait) bool { return w.Hog }))
	compare("  … GPUs at work, less the work lost", "%", func(r *week.Result) float64 { return percent(r, r.Worked-r.Lost) })
	compare("  … jobs for the deadline that end in time, of 30", "jobs", func(r *week.Result) float64 { return float64(r.InTime) })
	return nil
}

// sampleWaits returns the minutes of some waits, and how many of them have ended without a turn.
func sampleWaits(r *week.Result, has func(week.Wait) bool) (minutes sample, unserved int) {
	for _, w := range r.Waits {
		if !has(w) {
			continue
		}
		if minutes.values = append(minutes.values, w.For.Minutes()); !w.Served {
			unserved++
		}
	}
	return minutes, unserved
}

// turns measures how the work under the ledger's lock grows with the cluster and its line, and what limits add to it.
func (b *bench) turns(context.Context) (err error) {
	var crowds [3]*week.Crowd // small, large, and small without limits
	for i, size := range []int{1, b.size(10, 2), 1} {
		if crowds[i], err = week.NewCrowd(size, i < 2); err != nil {
			return err
		}
	}
	for _, chore := range week.Chores() {
		var took [3]sample
		for range b.n {
			for i, crowd := range crowds {
				began := time.Now()
				if err := chore.Do(crowd); err != nil {
					return err
				}
				took[i].add(time.Since(began))
			}
		}
		// Sorting alone makes it 13.
		b.ratio(chore.Name+": ten times as much ÷ 50 hosts × 8 GPUs, 1,000 queued, 30 earmarks", took[1], took[0], 20)
		b.ratio("  with ÷ without limits", took[0], took[2], 0)
	}
	return nil
}
