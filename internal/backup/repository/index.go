package repository

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"

	"ostor/internal/base/cache"
)

// index finds a content by its origin or its hash. It keeps only a fingerprint of each, with the
// page of labels that decides: 16 bytes of memory for each blob. Its files only save reading the
// labels of all packs, so losing them loses nothing.
//
// Only backups need it. A restore finds a blob by the names of the packs.
type index struct {
	repo  *Repository
	pages cache.Cache[labelPage, []label]

	mu      sync.Mutex
	loaded  bool
	shards  [1 << 16][]uint64 // by the first 16 bits of a fingerprint; ascending: its other 24, a labelPage
	packs   []indexedPack
	known   map[string]bool  // their names
	pending map[indexKey]Ref // blobs whose packs are not written yet
	unsaved []byte           // records for the next file
	stale   []file           // to remove when that is written
}

// indexKey is a hash, or an origin and zeros.
type indexKey [hashBytes]byte

func originKey(o Origin) (key indexKey) {
	copy(key[:], o[:])
	return key
}

func (k indexKey) appendFingerprint(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(b, xxh3.Hash(k[:]))[:len(b)+fingerprintBytes]
}

func splitFingerprint(f []byte) (shard uint16, rest uint64) {
	return binary.BigEndian.Uint16(f), uint64(binary.BigEndian.Uint32(f[1:])) << labelPageBits
}

// labelPage is a position in index.packs (32 bits), and a page of that pack (8 bits).
type labelPage uint64

type indexedPack struct {
	pack
	labels int
}

const (
	fingerprintBytes = 5
	labelPageBits    = 40
	indexFileBytes   = 2 << 20
	maxSmallFiles    = 16 // more are joined
)

func newIndex(repo *Repository) *index {
	return &index{repo: repo, known: map[string]bool{},
		pages:   cache.Cache[labelPage, []label]{Limit: 1024, Lasts: isDamage},
		pending: map[indexKey]Ref{}}
}

// find returns a zero Blob if no intact pack has the key. Fingerprints are short and collide, so
// they only choose the pages of labels, and the whole key in a label decides. The newest pack comes
// first.
func (x *index) find(ctx context.Context, key indexKey, damaged map[string]bool) (Blob, error) {
	pending, pages, packs := x.candidates(key)
	for _, page := range slices.Backward(pages) {
		p := packs[page>>8]
		if damaged[p.name] || !x.repo.has(p.pack) {
			continue
		}
		labels, err := x.pages.Get(ctx, page, func() ([]label, error) {
			return x.repo.readLabels(ctx, p.file, p.labels, int(uint8(page)), labelsPerPage)
		})
		if unlessDamage(err) != nil {
			return Blob{}, err
		}
		for i := range labels {
			if l := &labels[i]; l.hash == key || originKey(l.origin) == key {
				return l.blob(), nil
			}
		}
	}
	return Blob{Ref: pending}, nil
}

func (x *index) candidates(key indexKey) (pending Ref, pages []labelPage, packs []indexedPack) {
	shard, rest := splitFingerprint(key.appendFingerprint(make([]byte, 0, 8)))
	x.mu.Lock()
	defer x.mu.Unlock()
	if ref := x.pending[key]; ref != 0 {
		return ref, nil, nil
	}
	s := x.shards[shard]
	for i, _ := slices.BinarySearch(s, rest); i < len(s) && s[i]-rest < 1<<labelPageBits; i++ {
		pages = append(pages, labelPage(s[i]-rest))
	}
	return 0, pages, x.packs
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
		prints = indexKey(labels[i].hash).appendFingerprint(originKey(labels[i].origin).appendFingerprint(prints))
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
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.known[r.pack.name] {
		return false
	}
	n := len(r.prints) / fingerprintBytes
	for i := range n {
		shard, v := splitFingerprint(r.prints[i*fingerprintBytes:])
		v |= uint64(len(x.packs))<<8 | uint64(i/2/labelsPerPage)
		s := x.shards[shard]
		if len(s) == cap(s) { // append would double it
			s = append(slices.Grow([]uint64(nil), len(s)+len(s)/8+4), s...)
		}
		at, _ := slices.BinarySearch(s, v)
		x.shards[shard] = slices.Insert(s, at, v)
	}
	x.packs, x.known[r.pack.name] = append(x.packs, indexedPack{r.pack, n / 2}), true
	return true
}
