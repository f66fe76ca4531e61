package crash_test

import (
	"fmt"

	"ddocker/internal/crash"
)

// create stands for an operation with two steps.
func create(point crash.Point) {
	point.At(crash.CreateReserved)
	point.At(crash.CreateMade)
}

// A test kills the node at one chosen step.
func ExamplePoint() {
	create(nil) // in production: nothing happens

	create(func(s crash.Step) {
		if s == crash.CreateMade {
			fmt.Println("the node dies at", s)
		}
	})
	// Output: the node dies at create.made
}
