package sched

import "slices"

// maxTries bounds the search of [Fewest]. It is enough for all choices among ten.
const maxTries = 1024

// Fewest chooses which containers of a host must go. Each has a cost of at least 1, and those that should go
// first come first. Fits and allowed are as for [Search].
//
// It returns the choice of the lowest cost, or false if it finds none. Among very many containers it may
// return a dearer one, but never one from which a container could be left out.
func Fewest(costs []int, fits, allowed func(chosen []bool) bool) (chosen []bool, ok bool) {
	chosen = slices.Repeat([]bool{true}, len(costs))
	if !fits(chosen) {
		return nil, false
	}
	if !allowed(chosen) {
		if chosen, _ = Search(len(costs), maxTries, fits, allowed); chosen == nil {
			return nil, false
		}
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
			return fits(trial) && allowed(trial)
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

// Search returns a choice among n containers that both fits and is allowed, or nil. It prefers the first containers.
// Fits reports whether there is enough capacity without the chosen containers, and must stay true if more are chosen.
// Allowed must stay true if fewer are chosen. After the given number of tries, Search gives up.
func Search(n, tries int, fits, allowed func(chosen []bool) bool) (chosen []bool, gaveUp bool) {
	chosen = make([]bool, n)
	var extend func(from int) bool
	extend = func(from int) bool {
		if !allowed(chosen) {
			return false
		}
		if fits(chosen) {
			return true
		}
		for i := from; i < n && tries > 0; i++ {
			tries--
			withRest := slices.Concat(chosen[:i], slices.Repeat([]bool{true}, n-i))
			if !fits(withRest) {
				break
			}
			chosen[i] = true
			if extend(i + 1) {
				return true
			}
			chosen[i] = false
		}
		return false
	}
	if extend(0) {
		return chosen, false
	}
	return nil, tries == 0
}
