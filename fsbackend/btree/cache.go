package btree

import "sync"

const cacheShards = 16

// cache holds verified pages up to a number of bytes.
//
// It has shards, which evict pages by the CLOCK algorithm: a hand moves around a ring of pages, and
// evicts the first page that has not been used since the hand last passed it. A branch survives
// branchCredit passes of the hand instead of one, because each branch is on the way to hundreds of
// leaves, and a tree may have far more leaves than the cache can hold.
//
// A lookup must match both the address and the checksum of a page. So an old copy of a rewritten
// page is never found, and nothing has to be invalidated.
type cache struct {
	shards [cacheShards]shard
}

type shard struct {
	mu    sync.RWMutex
	pages map[PageID]int // each page's index in ring
	ring  []*page
	limit int      // the largest number of pages in ring
	hand  int      // index in ring of the next candidate for eviction
	_     [64]byte // puts the next shard's lock into another cache line
}

// branchCredit is the number of rounds of the cache's CLOCK eviction that an unused branch
// survives.
const branchCredit = 16

// fullCredit returns how many rounds of the cache's CLOCK eviction the page survives after it was
// used. Branches survive more rounds than leaves.
func (p *page) fullCredit() int32 {
	if p.level > 0 {
		return branchCredit
	}
	return 1
}

// newCache returns a cache for budgetBytes of pages. Each shard has room for at least one page.
func newCache(budgetBytes int64) *cache {
	c := new(cache)
	for i := range c.shards {
		c.shards[i].limit = max(int(budgetBytes/PageBytes/cacheShards), 1)
		c.shards[i].pages = make(map[PageID]int)
	}
	return c
}

// shard returns the shard of a page. It uses Fibonacci hashing, whose top 4 bits choose among the
// 16 shards.
func (c *cache) shard(id PageID) *shard {
	return &c.shards[(uint64(id)*0x9e3779b97f4a7c15)>>60]
}

// get returns the cached page with the address and checksum of r, or nil. A hit delays the page's
// eviction.
func (c *cache) get(r ref) *page {
	s := c.shard(r.id)
	s.mu.RLock()
	i, ok := s.pages[r.id]
	var p *page
	if ok {
		p = s.ring[i]
	}
	s.mu.RUnlock()
	if p == nil || p.crc != r.crc {
		return nil
	}
	// Renew the page's credit, which protects it from eviction. Store it only if it has changed, so
	// that most hits write no shared memory.
	if full := p.fullCredit(); p.credit.Load() != full {
		p.credit.Store(full)
	}
	return p
}

// put adds p and replaces an older page with the same address.
func (c *cache) put(p *page) {
	// A new branch is protected from eviction at once. A leaf earns that with its first hit.
	if p.level > 0 {
		p.credit.Store(branchCredit)
	}
	s := c.shard(p.id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if i, ok := s.pages[p.id]; ok {
		s.ring[i] = p
		return
	}
	if len(s.ring) < s.limit {
		s.pages[p.id] = len(s.ring)
		s.ring = append(s.ring, p)
		return
	}

	// The shard is full. Move the CLOCK hand around the ring, taking one credit from each page, and
	// replace the first page that has none left.
	for s.ring[s.hand].credit.Add(-1) >= 0 {
		s.hand = (s.hand + 1) % len(s.ring)
	}
	delete(s.pages, s.ring[s.hand].id)
	s.ring[s.hand] = p
	s.pages[p.id] = s.hand
	s.hand = (s.hand + 1) % len(s.ring)
}

// retire lets the cache evict a page at its next opportunity, unless somebody uses the page again.
func (p *page) retire() { p.credit.Store(0) }

// dwarfedBy reports whether a tree with this number of pages is much larger than the cache. In such
// a tree, caching the leaves that a checkpoint writes would only evict the branches.
func (c *cache) dwarfedBy(pages uint64) bool { return pages > 4*cacheShards*uint64(c.shards[0].limit) }

// bytes returns the size of all pages in the cache.
func (c *cache) bytes() int64 {
	n := 0
	for i := range c.shards {
		c.shards[i].mu.RLock()
		n += len(c.shards[i].ring)
		c.shards[i].mu.RUnlock()
	}
	return int64(n) * PageBytes
}
