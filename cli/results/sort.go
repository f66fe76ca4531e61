package results

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
)

var digitRun = regexp.MustCompile(`\d+`)

// Sort orders the rows as --sort does: by the column with a title, or for -TITLE with the highest first.
func (t *Table) Sort(by string) (Column, error) {
	for _, title := range []string{strings.TrimPrefix(by, "-"), by} { // a title may begin with a minus, too
		if c, exists := t.Find(title); exists {
			unsorted := slices.Clone(t.Rows)
			for i, at := range t.Order(c.Key, title != by) {
				t.Rows[i] = unsorted[at]
			}
			return c, nil
		}
	}

	titles := t.ListTitles(func(Kind) bool { return true })
	return Column{}, fmt.Errorf("there is no column %q to sort by: use one of %s", strings.TrimPrefix(by, "-"), strings.Join(titles, ", "))
}

// Order returns the indexes of the rows in the order of a column. In both directions, numbers come before text, and NaN and
// empty cells last. The results of a member that is not done are not final, and a mean may lack its worst members, so these
// come after the others.
func (t *Table) Order(k Key, isDescending bool) []int {
	const number, partial, text, missing = 0, 1, 2, 3
	type rank struct {
		class int
		value float64
		words string
	}

	ranks, order := make([]rank, len(t.Rows)), make([]int, len(t.Rows))
	for i, cell := range t.ListCells(k) {
		order[i] = i
		switch value, isNumber := ParseNumber(cell); {
		case k.Kind == Name: // lr-2 comes before lr-10
			ranks[i].words = digitRun.ReplaceAllStringFunc(cell, func(digits string) string { return fmt.Sprintf("%020s", digits) })
		case cell == "", cell == unknownCell, math.IsNaN(value):
			ranks[i].class = missing
		case !isNumber:
			ranks[i] = rank{class: text, words: strings.ToLower(cell)}
		case k.Kind.IsResult() && !t.Rows[i].IsDone():
			ranks[i] = rank{class: partial, value: value}
		default:
			ranks[i] = rank{class: number, value: value}
		}
	}

	slices.SortStableFunc(order, func(i, j int) int {
		a, b := ranks[i], ranks[j]
		within := cmp.Or(cmp.Compare(a.value, b.value), cmp.Compare(a.words, b.words))
		if isDescending {
			within = -within
		}
		return cmp.Or(a.class-b.class, within)
	})
	return order
}
