package repository

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"

	"ostor/internal/backup/spill"
	"ostor/internal/base/cache"
)

// index finds a stored content by its source id or its hash. It has three levels, and each is only
// a cache of the one before, so losing the second or third loses no data:
//
//   - The labels in the packs have the whole source ids and hashes. They decide.
//   - The index files in the repository have short fingerprints of the labels. They save reading
//     the labels of all packs.
//   - A table on the local disk maps each fingerprint to its page of labels. It saves reading the
//     index files.
//
// Only backups need the index. A restore finds a blob by the names of the packs.
type index struct {
	repo *Repository
	name string // the name under which the table is saved on the local disk

	// The method load sets table, listed and pages. The table has two kinds of pairs. One maps the
	// printKey of each fingerprint to the first blob of its pack. The other is the packPair of each
	// pack, which says that the table covers that pack.
	table  *spill.Table
	listed *packList // the listing with which the table is up to date
	pages  *cache.Cache[labelPage, []label]

	mu      sync.Mutex
	packs   int              // counts the packs in the table, including removed ones
	files   []file           // the index files whose records are in the table
	changed bool             // the table has changed since it was saved
	pending map[indexKey]Ref // the blobs whose packs are not written yet, by their hashes
	unsaved []byte           // encoded records for the next index file
	stale   []file           // index files to remove once the unsaved records are written
}

// indexKey is what the index is searched for: a hash, or a source id padded with zeros.
type indexKey [hashBytes]byte

// sourceKey returns the key with which the index is searched for a source id.
func sourceKey(o SourceID) (key indexKey) {
	copy(key[:], o[:])
	return key
}

// appendFingerprint appends the key's fingerprint to b, which is the first fingerprintBytes of a
// hash of the key.
func (k indexKey) appendFingerprint(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(b, xxh3.Hash(k[:]))[:len(b)+fingerprintBytes]
}

// printKey returns the key of a fingerprint in the table. From the highest bit down, the key has
// the fingerprint (40 bits), the number of labels in the pack (16 bits), and the number of the page
// that has the label (8 bits).
func printKey(fingerprint []byte, labels, page int) uint64 {
	return uint64(fingerprint[4])<<56 | uint64(binary.LittleEndian.Uint32(fingerprint))<<24 | uint64(labels<<8|page)
}

// packPair returns the pair that says that a pack is in the table. The highest bit of its value is
// set, so the value cannot be mistaken for the number of a content.
func packPair(p pack) spill.Pair {
	return spill.Pair{Key: p.first.serial(), Value: p.id() | uint64(names.firstRef())}
}

// id returns a hash of the file's name and size.
func (f *file) id() uint64 { return xxh3.HashStringSeed(f.name, uint64(f.size)) }

// labelPage identifies one page of labels in a pack.
type labelPage struct {
	file
	labels int // how many labels the whole pack has
	page   int
}

const (
	fingerprintBytes = spill.HashBits / 8
	indexFileBytes   = 2 << 20
	maxSmallFiles    = 16 // if there are more small index files, they are merged
)

// find returns the blob that has key as its hash or source id, or a zero Blob if no intact pack has
// one. Fingerprints are short and collide, so they only select pages of labels. The whole key in a
// label decides. find searches the newest pack first, and skips the blobs for which usable returns
// false.
func (x *index) find(ctx context.Context, key indexKey, damaged map[string]bool, usable func(Ref) (bool, error)) (
	Blob, error) {
	// Look in x.pending first, because the table lacks the blobs whose pack is not written yet.
	x.mu.Lock()
	pending := x.pending[key]
	x.mu.Unlock()
	if pending != 0 {
		return Blob{Ref: pending}, nil
	}
	// Each candidate is a page of labels in a pack. x.pages caches the labels of these pages.
	for _, p := range slices.Backward(x.candidates(key)) {
		if damaged[p.name] {
			continue
		}
		labels, err := x.pages.Get(ctx, p, func() ([]label, error) {
			return x.repo.readLabels(ctx, p.file, p.labels, p.page, labelsPerPage)
		})
		if unlessDamage(err) != nil {
			return Blob{}, err
		}
		for i := range labels {
			l := &labels[i]
			if l.hash != key && sourceKey(l.sourceID) != key {
				continue
			}
			ok, err := usable(l.ref)
			if err != nil {
				return Blob{}, err
			}
			if ok {
				return l.blob(), nil
			}
		}
	}
	// A miss can be trusted only if the table on the local disk has not failed.
	return Blob{}, x.repo.Local.Err()
}

// candidates returns the pages of labels that may have the key, the oldest first. The table knows a
// pack only by its first blob, so the result can include another pack that begins with the same
// blob. If that pack has another number of labels, its page fails verification, and find skips it.
func (x *index) candidates(key indexKey) (pages []labelPage) {
	fingerprint := key.appendFingerprint(make([]byte, 0, 8))
	// The range covers the table's keys with this fingerprint, for any number of labels and any
	// page.
	for found := range x.table.Between(printKey(fingerprint, 0, 0), printKey(fingerprint, packBlobs+1, 0)) {
		for _, p := range x.repo.covering(Ref(found.Value)) {
			if p.first == Ref(found.Value) && p.first.kind() == contents {
				// bits 8 to 23 of the key have the pack's number of labels
				labels := int(uint16(found.Key >> 8))
				page := int(uint8(found.Key))
				pages = append(pages, labelPage{p.file, labels, page})
			}
		}
	}
	slices.SortStableFunc(pages, func(p, q labelPage) int { return cmp.Compare(p.serial, q.serial) })
	return pages
}

// announce makes a blob visible to find before its pack is written. It returns the number of the
// first blob that was announced with the same hash. So equal contents that are read at the same
// time are stored only once.
func (x *index) announce(l label) Ref {
	x.mu.Lock()
	defer x.mu.Unlock()
	if ref := x.pending[l.hash]; ref != 0 {
		return ref
	}
	x.pending[l.hash] = l.ref
	return l.ref
}

// add adds a durable pack to the index. It inserts the blobs into the table before it removes them
// from x.pending, so that find always sees them in one of the two.
func (x *index) add(ctx context.Context, p pack, labels []label) error {
	// Each label has two fingerprints: one of its source id, and one of its hash.
	var prints []byte
	for i := range labels {
		prints = sourceKey(labels[i].sourceID).appendFingerprint(prints)
		prints = indexKey(labels[i].hash).appendFingerprint(prints)
	}
	x.insert(indexRecord{p, prints})
	x.mu.Lock()
	for i := range labels {
		delete(x.pending, labels[i].hash)
	}
	x.mu.Unlock()
	return x.write(ctx, indexFileBytes, indexRecord{p, prints})
}

// indexRecord describes one pack in an index file. For each label of the pack, prints has the
// fingerprint of the source id, and then the fingerprint of the hash.
type indexRecord struct {
	pack   pack
	prints []byte
}

// insert adds the fingerprints of a pack to the table. It returns false if the table has the pack
// already.
func (x *index) insert(r indexRecord) bool {
	// Each label has two fingerprints, so n/2 is the number of labels, and i/2 the index of one.
	n := len(r.prints) / fingerprintBytes
	pairs := make([]spill.Pair, n)
	for i := range pairs {
		pairs[i].Key = printKey(r.prints[i*fingerprintBytes:], n/2, i/2/labelsPerPage)
		pairs[i].Value = uint64(r.pack.first)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.table.Has(packPair(r.pack)) {
		return false
	}
	x.table.Add(pairs...)
	x.table.Add(packPair(r.pack))
	x.packs++
	x.changed = true
	return true
}
