package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/base/together"
)

// ErrInvented says that a gateway has delivered something that nobody wrote.
var ErrInvented = errors.New("a reply is wrong")

// Audit is like [Workload.Check], but goes on after it has found lost data. lost has an error for
// each key that has lost an acknowledged change, or cannot be read. Such a key counts in all later
// audits too. err is [ErrInvented] if a reply had data that nobody wrote, or else says why the
// audit could not be completed.
func (w *Workload) Audit(ctx context.Context, gateway int) (lost []error, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	all := w.history.objects()
	versions, err := w.listBuckets(ctx, gateway, all)
	if err != nil {
		return nil, err
	}
	err = together.Each(len(all), readers, func(i int) error {
		const anyStream = 0 // reads need no random numbers
		c := w.client(gateway, anyStream)
		// Retry only briefly, because the gateway itself waits for servers that are not back yet.
		err := harness.Within(time.Second).Every(time.Second).Retry(ctx, func() error { return c.get(ctx, all[i]) })
		if ctx.Err() != nil {
			return fmt.Errorf("read all keys: %w", ctx.Err())
		}
		if err != nil {
			w.history.cannotRead(all[i], err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return w.history.losses(versions)
}

// cannotRead records that an audit has failed to read a key, which then counts as lost.
func (h *history) cannotRead(o object, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.of(o).unreadable = err
}

// losses returns an error for each key whose history is wrong, or ErrInvented if a reply had data
// that nobody wrote. versions has the complete listings of the versioned buckets.
func (h *history) losses(versions map[string]harness.Listing) (lost []error, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.wrong) > 0 {
		return nil, fmt.Errorf("%w: %w", ErrInvented, errors.Join(h.wrong...))
	}
	for o, r := range h.keys {
		if err := h.judgeKey(o, r, versions); err != nil {
			lost = append(lost, err)
		}
	}
	return lost, nil
}

// Acknowledged returns how many writes and deletions of objects have succeeded so far.
func (w *Workload) Acknowledged() (writes, deletions int) {
	w.history.mu.Lock()
	defer w.history.mu.Unlock()
	for _, r := range w.history.keys {
		for _, operation := range r.operations {
			s := operation.Input.(step)
			if s.kind == read || operation.Output != done {
				continue
			}
			// A deletion is recorded as a write of the empty value.
			if s.value == "" {
				deletions++
			} else {
				writes++
			}
		}
	}
	return writes, deletions
}
