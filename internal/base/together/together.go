// Package together runs independent steps at the same time. On a cluster mount each operation is a
// round trip, so several of them take hardly longer than one.
//
// Every step runs to its end, also when another one fails. The error is the first one in the order
// of the arguments, so it does not depend on which step was quicker.
package together

import (
	"cmp"

	"golang.org/x/sync/errgroup"
)

// Do calls all steps at the same time.
func Do(steps ...func() error) error {
	return Each(len(steps), len(steps), func(i int) error { return steps[i]() })
}

// Each calls step with each number from 0 to n-1. At most atOnce calls run at the same time.
func Each(n, atOnce int, step func(i int) error) error {
	if n == 1 {
		return step(0)
	}
	errs := make([]error, n)
	var all errgroup.Group
	all.SetLimit(atOnce)
	for i := range n {
		all.Go(func() error {
			errs[i] = step(i)
			return nil
		})
	}
	_ = all.Wait() // the steps store their errors in errs
	return cmp.Or(errs...)
}
