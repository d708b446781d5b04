package repository

import (
	"context"
	"iter"
	"slices"

	"golang.org/x/sync/errgroup"
)

// each calls fn for all elements, up to atOnce of them concurrently. It stops at the first error.
func each[T any](ctx context.Context, all []T, fn func(context.Context, T) error) error {
	if len(all) == 1 {
		return fn(ctx, all[0])
	}
	return eachOf(ctx, slices.Values(all), fn)
}

// eachOf is like the function each, but takes its elements from an iterator.
func eachOf[T any](ctx context.Context, all iter.Seq[T], fn func(context.Context, T) error) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	for v := range all {
		if running.Err() != nil {
			break
		}
		g.Go(func() error { return fn(running, v) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// chunks yields the elements of an iterator in slices of up to n, as slices.Chunk does for a slice.
func chunks[T any](all iter.Seq[T], n int) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		var chunk []T
		for v := range all {
			chunk = append(chunk, v)
			if len(chunk) < n {
				continue
			}
			if !yield(chunk) {
				return
			}
			chunk = nil
		}
		if len(chunk) > 0 {
			yield(chunk)
		}
	}
}

// filter yields the elements of an iterator for which wanted returns true.
func filter[T any](all iter.Seq[T], wanted func(T) bool) iter.Seq[T] {
	// Returning true goes on with the next element, so unwanted elements are skipped.
	return func(yield func(T) bool) { all(func(v T) bool { return !wanted(v) || yield(v) }) }
}

func isEmpty[T any](all iter.Seq[T]) bool {
	for range all {
		return false
	}
	return true
}
