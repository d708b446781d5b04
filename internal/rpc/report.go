package rpc

import (
	"bytes"
	"cmp"
	"context"
	"strings"
	"sync/atomic"
	"time"

	"ostor/internal/fault"
)

// reportEvery is how often the server of a long call shows that it still works.
const reportEvery = 10 * time.Second

// WithCheck returns a handler that answers op by running check, and passes all other calls to h. A
// check may take hours. Meanwhile the server sends an empty line from time to time, and at the end
// one line for each problem. If check returns joined errors, each of them is a problem. A single
// error is a problem if its kind is Corrupt or Internal. Any other error fails the call. Only one
// check runs at a time.
func WithCheck(h Handler, op uint16, check func(ctx context.Context) error) Handler {
	var running atomic.Bool
	return func(ctx context.Context, c *Call) error {
		if c.Op != op {
			return h(ctx, c)
		}
		if !running.CompareAndSwap(false, true) {
			return fault.New(fault.Unavailable, "another check of this service is running")
		}
		defer running.Store(false)
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- check(ctx) }()
		ticker := time.NewTicker(reportEvery)
		defer ticker.Stop()
		for {
			select {
			case err := <-done:
				problems, err := ProblemsOf(err)
				for _, p := range problems {
					if _, err := c.Write([]byte(strings.ReplaceAll(p.Error(), "\n", " ") + "\n")); err != nil {
						return err
					}
				}
				return err
			case <-ticker.C:
				// An empty line keeps the client from timing out. If it cannot be sent, stop the
				// check.
				_, err := c.Write([]byte{'\n'})
				if err == nil {
					err = c.Flush()
				}
				if err != nil {
					cancel()
					ended := <-done
					return cmp.Or(err, ended)
				}
			}
		}
	}
}

// ProblemsOf splits the result of a check into the problems that it found, and an error of the
// check itself.
func ProblemsOf(err error) (problems []error, failed error) {
	if err == nil {
		return nil, nil
	}
	if fault.IsNewer(err) { // the check cannot judge data of a newer ostor
		return nil, err
	}
	// A check that has found several problems joins them.
	if j, ok := err.(interface{ Unwrap() []error }); ok { //nolint:errorlint // only a join itself
		return j.Unwrap(), nil
	}
	if k := fault.KindOf(err); k == fault.Corrupt || k == fault.Internal {
		return []error{err}, nil
	}
	return nil, err
}

// Check runs the check that WithCheck has added to a server, and returns the problems that it
// found.
func (c *Client) Check(ctx context.Context, op uint16) (problems []string, err error) {
	var lines bytes.Buffer
	const unknownSize = -1
	if _, err := c.Download(ctx, op, nil /* request */, &lines, unknownSize, nil /* reply */); err != nil {
		return nil, err
	}
	for line := range strings.Lines(lines.String()) {
		line = strings.TrimSuffix(line, "\n")
		if line != "" { // the server sends empty lines to show that it still works
			problems = append(problems, line)
		}
	}
	return problems, nil
}
