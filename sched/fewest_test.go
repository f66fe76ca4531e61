package sched

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestFewestFindsTheCheapestChoice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 9).Draw(t, "containers")
		draw := func(name string, low int) []int { return rapid.SliceOfN(rapid.IntRange(low, 3), n, n).Draw(t, name) }
		costs, gpus, memory := draw("costs", 1), draw("gpus", 0), draw("memory", 0)
		needGPUs, needMemory := rapid.IntRange(0, 8).Draw(t, "needs GPUs"), rapid.IntRange(0, 8).Draw(t, "needs memory")
		sum := func(of []int, chosen []bool) (total int) {
			for i, is := range chosen {
				if is {
					total += of[i]
				}
			}
			return total
		}
		fits := func(chosen []bool) bool { return sum(gpus, chosen) >= needGPUs && sum(memory, chosen) >= needMemory }
		losses, bearable := draw("losses", 0), rapid.IntRange(0, 27).Draw(t, "bearable")
		allowed := func(chosen []bool) bool { return sum(losses, chosen) <= bearable }
		var all []int
		for bits := range 1 << n {
			chosen := make([]bool, n)
			for i := range chosen {
				chosen[i] = bits>>i&1 == 1
			}
			if fits(chosen) && allowed(chosen) {
				all = append(all, sum(costs, chosen))
			}
		}
		if chosen, ok := Fewest(costs, fits, allowed); ok != (len(all) > 0) || ok && (!fits(chosen) || !allowed(chosen) || sum(costs, chosen) != slices.Min(all)) {
			t.Fatalf("it chooses %v, %t; the choices cost %v", chosen, ok, all)
		}
	})
}

func TestFewestGivesUpTheSearchAmongVeryMany(t *testing.T) {
	tries := 0
	chosen, ok := Fewest(slices.Repeat([]int{1}, 200), func(chosen []bool) bool {
		tries++
		return len(slices.DeleteFunc(slices.Clone(chosen), func(is bool) bool { return !is })) >= 50
	}, func([]bool) bool { return true })
	if !ok || slices.Index(chosen, false) != 50 || slices.Contains(chosen[50:], true) || tries > 201+maxTries {
		t.Errorf("after %d tries it chooses %v", tries, chosen)
	}
}
