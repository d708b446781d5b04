//go:build linux

package soak

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
)

// tick is a moment of the test's logical clock, which orders all that happens.
type tick int64

const forEver tick = math.MaxInt64

type clock struct{ last atomic.Int64 }

func (c *clock) now() tick { return tick(c.last.Add(1)) }

type period struct{ from, until tick }

func (p period) overlaps(q period) bool { return p.from <= q.until && p.until >= q.from }

// key is what a client remembers of one key.
type key struct {
	bucket *bucket
	name   string
	cipher cipher
	only   version // the only write of the key, if its bucket expires objects
	// past has all states that the key has had, each with its period. The key may be in any state
	// whose period has not ended. There are several of those after an unanswered request, or after
	// a restore.
	past []spell
	// safe is nil except after a restore. It then has the versions that must still have their
	// bytes. The other versions were deleted since the backup.
	safe map[serial]bool
	// touched says that the key has changed since the backup, so parts of its upload may be lost.
	touched bool
}

type spell struct {
	state
	period
}

// state is the versions and the upload of a key. It is immutable: its methods return a new state.
type state struct {
	versions []version // the newest first
	upload   *upload
}

// serial is the unique number of a write. It is stored in the metadata of the object.
type serial = tick

type version struct {
	id     string // empty if the reply was lost
	etag   string // empty if the reply was lost
	marker bool
	serial serial
	body   content
	tag    string
}

type upload struct {
	id     string // empty if the reply was lost
	serial serial
	parts  []part
}

type part struct {
	etag string // empty if the reply was lost
	body content
}

// possible returns the states that the key may have now.
func (k *key) possible() (states []state) {
	for _, s := range k.past {
		if s.until == forEver {
			states = append(states, s.state)
		}
	}
	return states
}

// certain returns the state of the key, if there is no doubt about it.
func (k *key) certain() (state, bool) {
	states := k.possible()
	return states[0], len(states) == 1
}

// become notes that a request has left the key in the state s. from is when that request began.
func (k *key) become(s state, from, now tick) {
	for i := range k.past {
		k.past[i].until = min(k.past[i].until, now)
	}
	k.mayBecome(s, from)
}

// settle notes that a check has found the key in its possible state number i, and drops the other
// possible states. found is that state with all its ids.
func (k *key) settle(i int, found state, now tick) {
	for j := range k.past {
		if s := &k.past[j]; s.until == forEver {
			i--
			if i == -1 {
				s.state = found
			} else {
				s.until = now
			}
		}
	}
}

// mayBecome notes that an unanswered request may have left the key in the state s.
func (k *key) mayBecome(s state, from tick) { k.past = append(k.past, spell{s, period{from, forEver}}) }

// extent says which keys a restore concerns.
type extent bool

const (
	allKeys  extent = true
	someKeys extent = false // the keys of one name server
)

// returnTo notes that the key may be as it was at any moment of a backup.
func (k *key) returnTo(backup period, which extent) {
	now, _ := k.certain() // A check has run before, so the state is certain.
	k.safe = map[serial]bool{}
	for _, v := range now.versions {
		k.safe[v.serial] = true
	}
	k.touched = k.past[len(k.past)-1].from > backup.from
	for _, s := range k.past {
		endedSinceBackup := s.until != forEver && s.until > backup.from
		k.touched = k.touched || endedSinceBackup
	}
	k.past = slices.DeleteFunc(k.past, func(s spell) bool {
		return !s.overlaps(backup) && (which == allKeys || s.until != forEver)
	})
	for i := range k.past {
		k.past[i].until = forEver
	}
}

// during returns a copy of k whose possible states are those that k has had in a period. All their
// versions must have their bytes.
func (k *key) during(p period) *key {
	then := &key{bucket: k.bucket, name: k.name, cipher: k.cipher, only: k.only}
	for _, s := range k.past {
		if s.overlaps(p) {
			then.mayBecome(s.state, 0)
		}
	}
	return then
}

func (s state) current() (version, bool) {
	if len(s.versions) == 0 || s.versions[0].marker {
		return version{}, false
	}
	return s.versions[0], true
}

// with returns the state after a version was written.
func (s state) with(b *bucket, v version) state {
	switch {
	case b.versioned:
		s.versions = append([]version{v}, s.versions...)
	case v.marker:
		s.versions = nil
	default:
		s.versions = []version{v}
	}
	return s
}

func (s state) without(i int) state {
	s.versions = slices.Delete(slices.Clone(s.versions), i, i+1)
	return s
}

func (s state) withUpload(up *upload) state {
	s.upload = up
	return s
}

// content describes the bytes of an object as ranges of the shared buffers public and secret, so
// that it takes hardly any memory.
type content struct {
	pieces [][]byte
	secret bool // the content must never be stored without encryption
}

const (
	minPart    = 5 << 20
	secretText = "<<nobody may read this>>"
)

var public, secret = noise(""), noise(secretText)

// noise returns random bytes that contain the text mark once in every 256 bytes.
func noise(mark string) []byte {
	b := make([]byte, minPart+1<<20)
	rand.NewChaCha8([32]byte{byte(len(mark))}).Read(b)
	for i := 0; i < len(b); i += 256 {
		copy(b[i:], mark)
	}
	return b
}

func newContent(r *rand.Rand, size int, isSecret bool) content {
	pool := public
	if isSecret {
		pool = secret
	}
	return content{[][]byte{pool[r.IntN(len(pool)-size):][:size]}, isSecret}
}

func join(parts []part) (c content) {
	for _, p := range parts {
		c.pieces = append(c.pieces, p.body.pieces...)
		c.secret = c.secret || p.body.secret
	}
	return c
}

func (c content) size() (n int64) {
	for _, p := range c.pieces {
		n += int64(len(p))
	}
	return n
}

func (c content) bytes() []byte { return slices.Concat(c.pieces...) }

func (c content) equal(b []byte) bool {
	for _, p := range c.pieces {
		var ok bool
		b, ok = bytes.CutPrefix(b, p)
		if !ok {
			return false
		}
	}
	return len(b) == 0
}
