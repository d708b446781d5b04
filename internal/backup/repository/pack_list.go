package repository

import (
	"cmp"
	"context"
	"encoding/binary"
	"iter"
	"math/bits"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"ostor/internal/backup/backend"
	"ostor/internal/backup/spill"
)

// packList has the packs that one listing of the repository has found, and the packs that were
// written since. Their ranges of blob numbers can overlap. That happens after a repair has put lost
// blobs back, after a rewrite of packs was killed, and because each pack of names is stored twice.
// Any intact copy of a blob will do.
type packList struct {
	number  int64          // 1 for the first listing, and so on; 0 if the packs were never listed
	byFirst *spill.Records // all packs, by the number of their first blob

	// byPrefix has the packs whose first and last blob numbers differ in more than their counters
	// (see Ref). The key is the bit prefix that all blob numbers of the pack share (prefixKey). So
	// a few lookups find all packs that cover a blob, however far before the blob they begin.
	byPrefix *spill.Records

	mu     sync.Mutex
	widths []int            // each width that was passed to prefixKey for a key in byPrefix
	recent map[Ref][]pack   // caches the results of the method ofSerial
	count  [kinds]int       // the number of packs of each kind
	dirs   map[string]tally // a summary of the packs in each directory
}

const recentSerials = 8192

func newPackList(local *spill.Dir, number int64) *packList {
	return &packList{number: number, byFirst: local.NewRecords(), byPrefix: local.NewRecords(),
		recent: map[Ref][]pack{}, dirs: map[string]tally{}}
}

// refreshPacks lists the packs again. Concurrent callers share one listing, which begins after they
// have called.
func (r *Repository) refreshPacks(ctx context.Context) error {
	return r.listPacks(ctx, r.listings.Load())
}

// needPacks lists the packs if they were never listed. It does nothing for a repository from
// OpenSparse.
func (r *Repository) needPacks(ctx context.Context) error {
	if r.sparse || r.packs.Load().number > 0 {
		return nil
	}
	return r.listPacks(ctx, 0)
}

// listPacks lists the packs, unless the number of the current listing is already higher than the
// parameter "after".
func (r *Repository) listPacks(ctx context.Context, after int64) error {
	// The channel is a lock, which allows one listing at a time.
	r.listing <- struct{}{}
	defer func() { <-r.listing }()
	if r.packs.Load().number > after {
		return nil
	}
	l := newPackList(r.Local, r.listings.Add(1))
	for k := range kinds {
		err := r.scan(ctx, k.dir(), func(f file) error {
			if p, ok := parsePack(f); ok {
				l.add(p)
			}
			return r.Local.Err()
		})
		if err != nil {
			return err
		}
	}
	r.packs.Store(l)
	return nil
}

// parsePack returns the pack that a file is, or false if it is none. The name of a pack begins with
// the numbers of its first and last blob, in hex.
func parsePack(f file) (p pack, ok bool) {
	from, to, _ := strings.Cut(f.stem, "-")
	first, err1 := strconv.ParseUint(from, 16, 64)
	last, err2 := strconv.ParseUint(to, 16, 64)
	p = pack{f, Ref(first), Ref(last)}
	isRange := err1 == nil && err2 == nil && first <= last
	return p, isRange && strings.HasPrefix(f.name, p.first.kind().dir())
}

// addPack adds a pack to the current list. It waits for a running listing to end, because that
// listing may have passed the pack's directory already, and its result would lack the pack.
func (r *Repository) addPack(p pack) {
	// The channel is the lock that a running listing holds.
	r.listing <- struct{}{}
	defer func() { <-r.listing }()
	if !r.has(p) {
		r.packs.Load().add(p)
	}
}

// add adds a pack to the list, and drops the cached lookups that it affects.
func (l *packList) add(p pack) {
	l.mu.Lock()
	defer l.mu.Unlock()
	record := p.encode()
	dir := path.Dir(p.name)
	l.byFirst.Add(uint64(p.first), record)
	delete(l.recent, p.first&^countMask)
	// width counts the low bits in which the pack's blob numbers can differ. If these are more bits
	// than the counter of a Ref has, ofSerial would not find the pack in l.byFirst for all of its
	// blobs. So index such a pack by its prefix too.
	if width := bits.Len64(uint64(p.first ^ p.last)); width > countBits {
		l.byPrefix.Add(prefixKey(p.first, width), record)
		if !slices.Contains(l.widths, width) {
			l.widths = append(l.widths, width)
		}
		clear(l.recent)
	}
	l.count[p.first.kind()]++
	l.dirs[dir] = l.dirs[dir].with(p.file)
}

// prefixKey returns a key that is the same for all blob numbers that differ from ref only in their
// lowest width bits. In the key, only the highest of these bits is set, so that keys of different
// widths never collide.
func prefixKey(ref Ref, width int) uint64 { return uint64(ref)>>width<<width | 1<<(width-1) }

// encode returns the record under which a packList stores the pack. decodePack reads it.
func (p *pack) encode() []byte {
	b := appendField(appendField(make([]byte, 0, 160), []byte(p.name)), []byte(p.stamp))
	return binary.AppendVarint(binary.AppendVarint(b, p.size), p.touched)
}

// decodePack decodes a record that pack.encode has written. It ignores the results of the checks of
// the name, because only valid packs are encoded.
func decodePack(b []byte) pack {
	d := decoder{rest: b}
	name := string(d.field())
	stamp := backend.Stamp(d.field())
	f, _ := parseFile(name, d.signed())
	f.stamp = stamp
	f.touched = d.signed()
	p, _ := parsePack(f)
	return p
}

func (l *packList) len(k kind) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count[k]
}

// ofSerial returns the packs that may hold the blob ref, or any blob that was first written in the
// same pack as ref. The numbers of these blobs have the same upper bits, called the serial, and
// differ only in their counters (see Ref). The newest pack comes first.
func (l *packList) ofSerial(ref Ref) []pack {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Clear the counter, to get the lowest blob number that has the serial of ref.
	first := ref &^ countMask
	// l.recent caches the results of this method.
	packs, known := l.recent[first]
	if known {
		return packs
	}

	// Collect the packs whose first blob has this serial. Then add the packs that begin with a
	// lower serial, and whose range of blob numbers reaches this serial.
	for b := range l.byFirst.Between(uint64(first), uint64(first|countMask)) {
		packs = append(packs, decodePack(b))
	}
	// l.byPrefix indexes the packs that span several serials, by the upper bits that all their blob
	// numbers share. A width is the number of the remaining bits, so try each width that occurs.
	for _, width := range l.widths {
		for b := range l.byPrefix.Between(prefixKey(ref, width), prefixKey(ref, width)) {
			if p := decodePack(b); p.first < first && first <= p.last && p.first.kind() == ref.kind() {
				packs = append(packs, p)
			}
		}
	}
	slices.SortFunc(packs, func(x, y pack) int { return cmp.Compare(y.serial, x.serial) })
	if len(l.recent) >= recentSerials {
		clear(l.recent)
	}
	l.recent[first] = packs
	return packs
}

// covering returns the packs that may have a blob, the newest first.
func (r *Repository) covering(ref Ref) (packs []pack) {
	for _, p := range r.packs.Load().ofSerial(ref) {
		if p.first <= ref && ref <= p.last {
			packs = append(packs, p)
		}
	}
	return packs
}

// has reports whether a pack was in the last listing, with the same size.
func (r *Repository) has(p pack) bool {
	return slices.ContainsFunc(r.covering(p.first), func(q pack) bool { return q.name == p.name && q.size == p.size })
}

// all yields the packs of the given kinds, ascending by their first blob.
func (l *packList) all(of ...kind) iter.Seq[pack] {
	return func(yield func(pack) bool) {
		for _, k := range of {
			for b := range l.byFirst.Between(uint64(k.firstRef()), uint64(k.lastRef())) {
				if !yield(decodePack(b)) {
					return
				}
			}
		}
	}
}

// groups yields the packs of a kind in order. Packs whose ranges overlap are in one group. A group
// is rewritten or removed as a whole, because only all its packs together show which blobs have a
// copy.
func (l *packList) groups(k kind) iter.Seq[[]pack] {
	return func(yield func([]pack) bool) {
		var group []pack
		var reach Ref // the highest blob number in the packs so far
		for p := range l.all(k) {
			if len(group) > 0 && reach < p.first {
				if !yield(group) {
					return
				}
				group = nil
			}
			group = append(group, p)
			reach = max(reach, p.last)
		}
		if len(group) > 0 {
			yield(group)
		}
	}
}
