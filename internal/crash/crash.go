package crash

// Step is one moment at which a machine may die: the name of the operation, a dot, and what has
// just happened or is about to happen.
type Step string

// Point is called when a step is reached, in the goroutine that has reached it. A nil Point does
// nothing.
type Point func(Step)

// At reports that a step is reached. The caller must hold no lock that others wait for without a
// time limit, as the Point may never return.
func (p Point) At(s Step) {
	if p != nil {
		p(s)
	}
}
