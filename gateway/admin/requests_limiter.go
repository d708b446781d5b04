package admin

import (
	"context"
	"sync"

	"ostor/internal/observe/requests"
)

// answerLimiter limits how many large answers are made at a time. The zero value is ready for use.
type answerLimiter struct {
	mu        sync.Mutex
	taken     map[requests.ID]bool // the accounts that have a large answer; 0 stands for all operators
	customers int
	freed     chan struct{} // closed by the next release; nil = nobody waits
}

// acquire waits until the caller may make a large answer, and returns the function to call when
// that answer is done. ok is false if ctx is done first.
func (p *answerLimiter) acquire(ctx context.Context, s requests.Scope) (release func(), ok bool) {
	// All operators share the owner 0.
	owner := s.Account
	if s.Operator {
		owner = 0
	}
	for {
		freed := p.try(owner)
		if freed == nil {
			return func() { p.release(owner) }, true
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return nil, false
		}
	}
}

// try admits a large answer for the account owner, or for an operator if owner is 0, and returns
// nil. If a limit is reached, it returns a channel that is closed when it is worth trying again.
func (p *answerLimiter) try(owner requests.ID) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	// Each account may have one large answer at a time, and so may all operators together. All
	// customers together may have largeAnswers of them.
	isCustomer := owner != 0
	isFull := isCustomer && p.customers == largeAnswers
	if p.taken[owner] || isFull {
		if p.freed == nil {
			p.freed = make(chan struct{})
		}
		return p.freed
	}
	if p.taken == nil {
		p.taken = map[requests.ID]bool{}
	}
	p.taken[owner] = true
	if isCustomer {
		p.customers++
	}
	return nil
}

// release ends the large answer that try has admitted for owner, and wakes all who wait.
func (p *answerLimiter) release(owner requests.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.taken, owner)
	if owner != 0 {
		p.customers--
	}
	if p.freed != nil {
		close(p.freed)
		p.freed = nil
	}
}
