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

// index finds a content by its source id or its hash. It keeps only a fingerprint of each, with the
// page of labels that decides, in a table on the local disk. Its files in the repository only save
// reading the labels of all packs, and the table only saves reading these files. So losing either
// loses nothing.
//
// Only backups need it. A restore finds a blob by the names of the packs.
type index struct {
	repo *Repository
	name string // of the table

	// load sets these. The table has a pair for each fingerprint (see printKey) with the first blob
	// of its pack, and the packPair of each pack.
	table  *spill.Table
	listed *packList // all of whose packs are in the table
	pages  *cache.Cache[labelPage, []label]

	mu      sync.Mutex
	packs   int              // in the table, with those that are gone
	files   []file           // their records are in the table
	changed bool             // since the table was saved
	pending map[indexKey]Ref // blobs whose packs are not written yet
	unsaved []byte           // records for the next file
	stale   []file           // to remove when that is written
}

// indexKey is a hash, or a source id and zeros.
type indexKey [hashBytes]byte

func sourceKey(o SourceID) (key indexKey) {
	copy(key[:], o[:])
	return key
}

func (k indexKey) appendFingerprint(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(b, xxh3.Hash(k[:]))[:len(b)+fingerprintBytes]
}

// printKey returns a fingerprint (40 bits), the number of labels of its pack (16), and its page
// (8).
func printKey(fingerprint []byte, labels, page int) uint64 {
	return uint64(fingerprint[4])<<56 | uint64(binary.LittleEndian.Uint32(fingerprint))<<24 | uint64(labels<<8|page)
}

// packPair has a value that is no number of a content.
func packPair(p pack) spill.Pair {
	return spill.Pair{Key: p.first.serial(), Value: p.id() | uint64(names.firstRef())}
}

func (f *file) id() uint64 { return xxh3.HashStringSeed(f.name, uint64(f.size)) }

// labelPage is a page of a pack that has so many labels.
type labelPage struct {
	file
	labels, page int
}

const (
	fingerprintBytes = spill.HashBits / 8
	indexFileBytes   = 2 << 20
	maxSmallFiles    = 16 // more are joined
)

// find returns a zero Blob if no intact pack has the key. Fingerprints are short and collide, so
// they only choose the pages of labels, and the whole key in a label decides. The newest pack comes
// first. find skips the blobs for which usable returns false.
func (x *index) find(ctx context.Context, key indexKey, damaged map[string]bool, usable func(Ref) (bool, error)) (
	Blob, error) {
	x.mu.Lock()
	pending := x.pending[key]
	x.mu.Unlock()
	if pending != 0 {
		return Blob{Ref: pending}, nil
	}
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
	return Blob{}, x.repo.Local.Err()
}

// candidates returns pages in the order of their age. Another pack may begin with the same blob and
// have another number of labels. The seal of its page then does not open.
func (x *index) candidates(key indexKey) (pages []labelPage) {
	fingerprint := key.appendFingerprint(make([]byte, 0, 8))
	for found := range x.table.Between(printKey(fingerprint, 0, 0), printKey(fingerprint, packBlobs+1, 0)) {
		for _, p := range x.repo.covering(Ref(found.Value)) {
			if p.first == Ref(found.Value) && p.first.kind() == contents {
				pages = append(pages, labelPage{p.file, int(uint16(found.Key >> 8)), int(uint8(found.Key))})
			}
		}
	}
	slices.SortStableFunc(pages, func(p, q labelPage) int { return cmp.Compare(p.serial, q.serial) })
	return pages
}

// announce lets find return a blob before it is written. It returns the number of the first blob
// that was announced with this hash. So equal contents that are read at the same time are stored
// once.
func (x *index) announce(l label) Ref {
	x.mu.Lock()
	defer x.mu.Unlock()
	if ref := x.pending[l.hash]; ref != 0 {
		return ref
	}
	x.pending[l.hash] = l.ref
	return l.ref
}

// add adds a durable pack. Its blobs stop being pending after they are inserted, so that find
// always has them in one of the two.
func (x *index) add(ctx context.Context, p pack, labels []label) error {
	var prints []byte
	for i := range labels {
		prints = indexKey(labels[i].hash).appendFingerprint(sourceKey(labels[i].sourceID).appendFingerprint(prints))
	}
	x.insert(indexRecord{p, prints})
	x.mu.Lock()
	for i := range labels {
		delete(x.pending, labels[i].hash)
	}
	x.mu.Unlock()
	return x.write(ctx, indexFileBytes, indexRecord{p, prints})
}

// indexRecord has two fingerprints for each label of a pack.
type indexRecord struct {
	pack   pack
	prints []byte
}

// insert reports whether the pack is new.
func (x *index) insert(r indexRecord) bool {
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
