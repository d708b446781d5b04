package main

// Service is the directory of a service on the mount.
type Service struct {
	w     *World
	id    int
	files []*File

	// These maps have the generation as their key.
	claims     map[int64]*Claim
	lostClaims map[int64]*Claim // the claims that a power cut has lost before they were durable
	manifests  map[int64]*File  // each manifest is a file of one cell
	durable    map[int64]bool   // whether the file name of each generation's manifest is durable
	// The map "began" says for each generation whether it has files of its own, which prove that
	// its manifest was durable.
	began    map[int64]bool
	releases map[int64]*Claim // the claims whose owners have stopped cleanly
	exits    map[int64]*Claim // the claims whose owners an agent has seen exit

	newest int64 // the highest generation that was ever claimed

	// owner is the process of the newest generation that has served. The checkers need it, and no
	// process may rely on it.
	owner *Process
}

func newService(w *World, id int) *Service {
	return &Service{
		w: w, id: id,
		claims: map[int64]*Claim{}, lostClaims: map[int64]*Claim{}, manifests: map[int64]*File{},
		durable: map[int64]bool{}, began: map[int64]bool{},
		releases: map[int64]*Claim{}, exits: map[int64]*Claim{},
	}
}

// Claim is the file that gives a generation to a process.
type Claim struct {
	host, boot int
	at         int64
	nonce      int64
	unit       int64 // the unit of time of the owner's lease: N or shortUnit
	durable    bool

	readable  bool            // the content of the file has landed
	seenEmpty [hostCount]bool // which hosts have cached the file while it was empty; only for mutants
}

// Manifest says from which files a generation starts, and where it writes.
type Manifest struct {
	generation int64
	host       *Host

	base   *Root     // the tree that earlier generations have left; nil if they have none
	sealed []Segment // the parts of earlier generations' logs that must be replayed on top of base

	log, tree, pool *File
	logStart        int64 // the LSN at which the log file begins
}

// Segment is a part of a log whose end is known.
type Segment struct {
	log  *File
	from int64
	to   int64
	// The field "records" has the sealed records. It stands in for the checksum of their bytes.
	records []*Record
}

func (s *Service) newFile(kind string, generation int64, cells int) *File {
	f := &File{id: len(s.files), kind: kind, generation: generation, cells: make([]Cell, cells)}
	s.files = append(s.files, f)
	return f
}

// lastClaim returns the highest generation that has a claim, or 0.
func (s *Service) lastClaim() int64 {
	for g := s.newest; g > 0; g-- {
		if s.claims[g] != nil {
			return g
		}
	}
	return 0
}

// claimedAbove reports whether there is a claim of a higher generation. One mutant looks only for
// the next generation.
func (s *Service) claimedAbove(generation int64) bool {
	if !s.w.rules.lookUpAll {
		return s.claims[generation+1] != nil
	}
	return s.lastClaim() > generation
}

// readable reports whether host h can read the content of a claim.
func (s *Service) readable(c *Claim, h *Host) bool {
	if s.w.rules.readPastCache || s.w.mount != keepsPages {
		return c.readable
	}
	// These mutants read through the cache, so a host that has once seen the claim empty keeps
	// seeing it so.
	if !c.readable {
		c.seenEmpty[h.id] = true
	}
	return c.readable && !c.seenEmpty[h.id]
}

// base returns the newest manifest below a generation as host h reads it, or nil if there is none.
// It skips an unreadable manifest, because its owner has died while writing it. The exception is a
// manifest whose owner has created further files. That manifest was durable, so this host only sees
// stale content, and ok is false.
func (s *Service) base(generation int64, h *Host) (m *Manifest, ok bool) {
	for g := generation - 1; g > 0; g-- {
		f := s.manifests[g]
		if f == nil {
			continue
		}
		const onlyCell = 0
		if r := s.w.rules.trustedRead()(f, h, onlyCell); r != nil && !r.torn {
			return r.manifest, true
		}
		if s.began[g] {
			return nil, false
		}
	}
	return nil, true
}

// rebooted reports whether host h can prove that the process of a claim is gone, because its host
// has booted since.
func (s *Service) rebooted(h *Host, generation int64) bool {
	c := s.claims[generation]
	if c == nil || !s.readable(c, h) {
		return false
	}
	if c.host == h.id {
		return c.boot != h.boot
	}
	seen, ok := h.lastHeartbeat(c.host)
	if !ok {
		return false
	}
	if s.w.rules.bootOrdered {
		return seen.boot > c.boot
	}
	// This mutant accepts any other boot number, even an older one from a heartbeat that it sees
	// late.
	return seen.boot != c.boot
}
