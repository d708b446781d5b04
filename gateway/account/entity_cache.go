package account

import (
	"maps"
	"sync"
	"time"

	"ostor/gateway/policy"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/miniopolicy"
)

// customerPolicies caches the parsed form of the policies that customers have written. A parsed
// policy can need a hundred times the size of its text, so each account has a memory budget. A
// policy counts against the budget for as long as a cached credential may refer to it.
type customerPolicies struct {
	mu    sync.Mutex
	m     map[customerText]cachedPolicy
	spent map[entity.ID]int // the bytes of the budget that are in use, by account
	swept sweeper
}

// customerText is the key of a policy in customerPolicies.
type customerText struct {
	account entity.ID
	text    string
	source  string // the MinIO policy from which text was translated, if any
}

// policyBudget is the memory that the parsed policies of one account may use. It is enough for
// 10,000 different policies of the usual kind.
const policyBudget = 128 << 20

// memory estimates how many bytes the texts and the parsed policy need.
func (t customerText) memory() int { return policy.Memory(t.text) + len(t.source) }

// parse returns the parsed policy, from the cache if possible. It returns fault.Busy if the account
// has spent its budget.
func (c *customerPolicies) parse(t customerText, now time.Time) (*policy.Policy, error) {
	// The first call of keep only looks the text up. The second one caches the parsed policy.
	if p, err := c.keep(t, nil, now); p != nil || err != nil {
		return p, err
	}
	p, err := policy.ParseCustomer(miniopolicy.Correct([]byte(t.text), []byte(t.source)))
	if err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "account: a policy of account %s", t.account)
	}
	return c.keep(t, p, now)
}

// keep returns the cached policy for a text. If there is none, it caches and returns the argument
// "parsed". Pass nil for that argument to only look the text up.
func (c *customerPolicies) keep(t customerText, parsed *policy.Policy, now time.Time) (*policy.Policy, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// Once a minute, drop the policies that no cached credential can refer to, and count the memory
	// of the others again.
	if c.swept.isDue(now) {
		old := c.m
		c.m = map[customerText]cachedPolicy{}
		c.spent = map[entity.ID]int{}
		for t, p := range old {
			if now.Sub(p.read) <= MaxTTL+MaxStale {
				c.m[t] = p
				c.spent[t.account] += t.memory()
			}
		}
	}
	switch known := c.m[t].policy; {
	case known != nil:
		parsed = known
	// c.spent is the memory that the cached policies of each account use. An account above its
	// budget gets no new ones.
	case c.spent[t.account] > policyBudget:
		return nil, fault.New(fault.Busy, "account: account %s uses too many long policies", t.account)
	case parsed == nil: // the caller only looks the text up
		return nil, nil
	default:
		c.spent[t.account] += t.memory()
	}
	c.m[t] = cachedPolicy{policy: parsed, read: now}
	return parsed, nil
}

// sweeper says when a cache drops its outdated entries: once a minute.
type sweeper struct{ last time.Time }

// isDue reports whether it is time to drop outdated entries. If so, the next minute begins now.
func (s *sweeper) isDue(now time.Time) bool {
	due := s.last.IsZero() || now.Sub(s.last).Abs() >= time.Minute
	if due {
		s.last = now
	}
	return due
}

// rightsCache caches the parsed policies of groups and managed policies, which many IAM users may
// share.
type rightsCache struct {
	mu sync.Mutex
	m  map[rightsKey]rights
	// changes counts the calls of forget. put uses it to refuse what was read before such a call.
	changes uint64
	swept   sweeper
}

type rightsKey struct{ account, id entity.ID }

// get returns the cached rights, or the zero value. It also returns how often forget was called,
// which the caller passes to put after reading the entity from the name server.
func (c *rightsCache) get(k rightsKey) (r rights, change uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.m[k], c.changes
}

// put caches rights. change is the number of calls of forget, as the method get has returned it. If
// forget was called again since then, the rights may be outdated, and put does nothing.
func (c *rightsCache) put(change uint64, k rightsKey, r rights) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if change != c.changes {
		return
	}
	if c.m == nil {
		c.m = map[rightsKey]rights{}
	}
	outdated := func(old rights) bool { return r.read.Sub(old.read) > MaxTTL }
	if c.swept.isDue(r.read) {
		maps.DeleteFunc(c.m, func(_ rightsKey, old rights) bool { return outdated(old) })
	}
	makeRoom(c.m, k, maxCached, outdated)
	c.m[k] = r
}

// forget drops the cached rights of all entities in an account.
func (c *rightsCache) forget(account entity.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.m, func(k rightsKey, _ rights) bool { return k.account == account })
	c.changes++
}
