package admin

import (
	"context"
	"sync"

	"ostor/internal/observe/requests"
)

// answerLimiter limits how many large answers are made at a time. The zero value is ready for use.
type answerLimiter struct {
	mu        sync.Mutex
	taken     map[requests.ID]bool // by account; 0 stands for all operators
	customers int
	freed     chan struct{} // closed when a place is left; nil = nobody waits
}

// take waits for a place, and reports false if ctx ends first.
func (p *answerLimiter) take(ctx context.Context, s requests.Scope) (leave func(), ok bool) {
	owner := s.Account
	if s.Operator {
		owner = 0
	}
	for {
		freed := p.try(owner)
		if freed == nil {
			return func() { p.leave(owner) }, true
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return nil, false
		}
	}
}

// try takes a place and returns nil, or returns a channel that says when to try again.
func (p *answerLimiter) try(owner requests.ID) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.taken[owner] || owner != 0 && p.customers == largeAnswers {
		if p.freed == nil {
			p.freed = make(chan struct{})
		}
		return p.freed
	}
	if p.taken == nil {
		p.taken = map[requests.ID]bool{}
	}
	p.taken[owner] = true
	if owner != 0 {
		p.customers++
	}
	return nil
}

func (p *answerLimiter) leave(owner requests.ID) {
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
