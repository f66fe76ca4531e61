package sched

import "slices"

// maxTries bounds the search of [Fewest]. It is enough for all choices among ten.
const maxTries = 1024

// Fewest chooses which containers of a host must go. Each has a cost of at least 1, and those that should go
// first come first. Fits reports whether there is free capacity without the chosen ones.
//
// It returns the choice of the lowest cost, or false if even all are too few. Among very many containers it may
// return a dearer one, but never one from which a container could be left out.
func Fewest(costs []int, fits func(chosen []bool) bool) (chosen []bool, ok bool) {
	chosen = slices.Repeat([]bool{true}, len(costs))
	if !fits(chosen) {
		return nil, false
	}
	cost := 0
	for i := len(chosen) - 1; i >= 0; i-- {
		if chosen[i] = false; !fits(chosen) {
			chosen[i], cost = true, cost+costs[i]
		}
	}
	trial, tries := make([]bool, len(costs)), 0
	var find func(from, left int) bool // adds containers from this index on that cost just so much
	find = func(from, left int) bool {
		if left == 0 {
			tries++
			return fits(trial)
		}
		for i := from; i < len(costs) && tries < maxTries; i++ {
			if costs[i] > left {
				continue
			}
			if trial[i] = true; find(i+1, left-costs[i]) {
				return true
			}
			trial[i] = false
		}
		return false
	}
	for less := 1; less < cost; less++ {
		if find(0, less) {
			return trial, true
		}
	}
	return chosen, true
}
