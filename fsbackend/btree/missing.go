package btree

import "ostor/internal/fault"

// Missing lets a caller read a snapshot while it holds a lock, without waiting for the mount under
// that lock:
//
//	for {
//		lock()
//		view := snapshot.InMemory(&missing)
//		result := read(&view)
//		unlock()
//		if !missing.Any() {
//			return result
//		}
//		missing.Load()
//	}
//
// A read that needs a page from a file fails, and Missing remembers the page. Load reads that page,
// and all pages below it that the same read will need. Missing keeps the loaded pages, so that each
// round gets further even if the cache evicts them. The zero value is ready for use.
type Missing struct {
	g       *pager
	fetches []fetch
	ahead   int                 // number of leaves in the last read-ahead; the next one doubles it
	pages   map[PageID]*page    // pages that Load has read
	values  map[overflow][]byte // long values that Load has read
}

// fetch is a request to read a page, together with the pages below it on the way to key. An empty
// key leads to the leftmost leaf. If value is set, it is a request to read that long value instead.
type fetch struct {
	page  ref
	level int
	key   []byte
	value overflow
}

// maxAhead is the largest number of leaves that Missing reads ahead for a cursor.
const maxAhead = 32

var errNotInMemory = fault.New(fault.Unavailable, "btree: a page is not in memory")

// InMemory returns a view of the snapshot that reads no files. A read that needs a page from a file
// fails, and records the page in m, so that m.Load can read it. The view must not be released, and
// is valid as long as the snapshot. Only one goroutine may use it.
func (s *Snapshot) InMemory(m *Missing) Snapshot {
	m.g = s.g
	return Snapshot{g: s.g, root: s.root, missing: m}
}

// Any reports whether a read has failed because of a missing page.
func (m *Missing) Any() bool { return len(m.fetches) > 0 }

// Load reads the missing pages. The snapshot must not have been released.
func (m *Missing) Load() error {
	fetches := m.fetches
	m.fetches = nil
	if m.pages == nil {
		m.pages = make(map[PageID]*page)
		m.values = make(map[overflow][]byte)
	}

	// Read concurrently. Each request has its own element for its result.
	loaded := make([]struct {
		pages []*page
		value []byte
		err   error
	}, len(fetches))
	parallel(len(fetches), func(i int) {
		l := &loaded[i]
		l.pages, l.value, l.err = m.g.fetch(fetches[i])
	})

	// Keep all that was read, even if some reads have failed.
	var firstErr error
	for i := range loaded {
		for _, p := range loaded[i].pages {
			m.pages[p.id] = p
		}
		if v := loaded[i].value; v != nil {
			m.values[fetches[i].value] = v
		}
		if firstErr == nil {
			firstErr = loaded[i].err
		}
	}
	return firstErr
}

// fetch reads what f requests: either a long value, or a page and the pages below it on the way to
// f.key.
func (g *pager) fetch(f fetch) (pages []*page, value []byte, err error) {
	if f.value.size > 0 {
		value, err = g.overflow(f.value)
		return nil, value, err
	}
	const keepInCache = true
	for r, level := f.page, f.level; level >= 0; level-- {
		p, err := g.get(r, kindAt(level), uint8(level), keepInCache)
		if err != nil {
			return pages, nil, err
		}
		pages = append(pages, p)
		if level > 0 {
			r = p.child(p.route(f.key))
		}
	}
	return pages, nil, nil
}

// get returns a page that Load has read or that is in the cache. Otherwise it requests the page for
// the next Load, and fails.
func (m *Missing) get(r ref, level int, key []byte) (*page, error) {
	if p := m.pages[r.id]; p != nil && p.crc == r.crc {
		return p, nil
	}
	if p := m.g.cached(r, level); p != nil {
		return p, nil
	}
	m.fetches = append(m.fetches, fetch{page: r, level: level, key: append([]byte(nil), key...)})
	return nil, errNotInMemory
}

// readAhead is called when get has just missed child i of p. It requests the following children for
// the next Load too, because the cursor will need them soon. Their number doubles with each call.
// level is the level of the children.
func (m *Missing) readAhead(p *page, i, level int) {
	m.ahead = min(max(2*m.ahead, 1), maxAhead)
	for j := i + 1; j < min(i+m.ahead, p.n); j++ {
		if r := p.child(j); m.pages[r.id] == nil {
			m.fetches = append(m.fetches, fetch{page: r, level: level})
		}
	}
}

// overflow returns a long value that Load has read. Otherwise it requests the value for the next
// Load, and fails.
func (m *Missing) overflow(o overflow) ([]byte, error) {
	if v, ok := m.values[o]; ok {
		return v, nil
	}
	m.fetches = append(m.fetches, fetch{value: o})
	return nil, errNotInMemory
}

// kindAt returns the kind of the pages of a level.
func kindAt(level int) uint8 {
	if level == 0 {
		return kindLeaf
	}
	return kindBranch
}
