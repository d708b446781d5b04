package faultfs

import "sync"

// Stuck delays operations until Release, as a lost connection to the storage does. By then, another
// process may own the file. A change that has already returned its error still takes effect, even
// if its file was closed in the meantime. The file's lock stays held until then.
type Stuck struct {
	// Hang makes the caller of an operation wait until Release. Without Hang, the caller gets the
	// rule's error at once.
	Hang bool

	mu      sync.Mutex
	delayed []*delayedOp
	more    chan struct{} // closed when another operation is delayed
}

// delayedOp is an operation that waits for Stuck.Release or Stuck.Drop.
type delayedOp struct {
	land func() error // performs the real operation
	end  func()       // called when the operation was done or dropped
	done chan error   // takes the result to a caller that hangs
}

// delay keeps an operation, which the function land performs, until Release or Drop. With Hang it
// waits and returns the operation's result. Otherwise it returns failure at once. The parameter
// "of" is the operation's file, which stays open meanwhile, or nil for an operation on a name.
func (s *Stuck) delay(of *file, failure error, land func() error) error {
	op := &delayedOp{land: land, end: func() {}, done: make(chan error, 1)}
	if of != nil && !s.Hang {
		op.end = of.keepOpen()
	}
	s.mu.Lock()
	s.delayed = append(s.delayed, op)
	// Wake the callers of Wait.
	if s.more != nil {
		close(s.more)
		s.more = nil
	}
	s.mu.Unlock()
	if !s.Hang {
		return failure
	}
	return <-op.done
}

// Delayed returns the number of delayed operations.
func (s *Stuck) Delayed() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.delayed)
}

// Wait waits until at least n operations are delayed.
func (s *Stuck) Wait(n int) {
	for {
		s.mu.Lock()
		if len(s.delayed) >= n {
			s.mu.Unlock()
			return
		}
		if s.more == nil {
			s.more = make(chan struct{})
		}
		more := s.more
		s.mu.Unlock()
		<-more
	}
}

// Release does all delayed operations in the order in which they were issued. It returns one result
// for each. Callers that were waiting continue.
func (s *Stuck) Release() []error {
	s.mu.Lock()
	delayed := s.delayed
	s.delayed = nil
	s.mu.Unlock()
	errs := make([]error, len(delayed))
	for i, op := range delayed {
		errs[i] = op.land()
		op.end()
		op.done <- errs[i]
	}
	return errs
}

// Drop forgets all delayed operations, so they are never done. Callers that were waiting get err.
func (s *Stuck) Drop(err error) {
	s.mu.Lock()
	delayed := s.delayed
	s.delayed = nil
	s.mu.Unlock()
	for _, op := range delayed {
		op.end()
		op.done <- err
	}
}
