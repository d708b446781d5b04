//go:build linux

package soak

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
)

// tick is a logical time. It orders the events of the test.
type tick int64

// forEver is the end of a period that has not ended yet.
const forEver tick = math.MaxInt64

type clock struct{ last atomic.Int64 }

func (c *clock) now() tick { return tick(c.last.Add(1)) }

type period struct{ from, until tick }

func (p period) overlaps(q period) bool { return p.from <= q.until && p.until >= q.from }

// key is what a client remembers about one key.
type key struct {
	bucket *bucket
	name   string
	cipher cipher
	only   version // in a bucket that expires: the only version that was ever written to the key

	// past has each state that the key has had, with its period. The states whose periods end at
	// forEver are those that the key may have at present. There are several of these after a
	// request without an answer, and after a restore.
	past []timedState

	// safe is nil, except between a restore and the next check. Then it has the versions that must
	// still have their bytes. All other versions were deleted after the backup, so their bytes may
	// be gone.
	safe map[serial]bool

	// touched is set by a restore if the key has changed since the backup began. Parts of its
	// unfinished upload may then be lost.
	touched bool
}

// timedState is a state of a key, with the period in which the key may have had it.
type timedState struct {
	state
	period
}

// state is the versions and the unfinished upload of a key. It is immutable: its methods return a
// new state.
type state struct {
	versions []version // the newest first
	upload   *upload
}

// serial is a unique number for each write. Each object has the serial of its write in its
// metadata.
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

// certain returns a state that the key may have at present, and reports whether that is the only
// possible one.
func (k *key) certain() (state, bool) {
	states := k.possible()
	return states[0], len(states) == 1
}

// become records that an acknowledged request has left the key in the state s. The request began at
// the tick "from", and was answered no later than the tick "now".
func (k *key) become(s state, from, now tick) {
	for i := range k.past {
		k.past[i].until = min(k.past[i].until, now)
	}
	k.mayBecome(s, from)
}

// settle records that a check has found the key in the state k.possible()[i], and ends the other
// possible states at the tick "now". The parameter "found" is that state with all its ids filled
// in.
func (k *key) settle(i int, found state, now tick) {
	n := 0 // counts the possible states
	for j := range k.past {
		s := &k.past[j]
		if s.until != forEver {
			continue
		}
		if n == i {
			s.state = found
		} else {
			s.until = now
		}
		n++
	}
}

// mayBecome records that a request without an answer, which began at the tick "from", may have left
// the key in the state s.
func (k *key) mayBecome(s state, from tick) {
	k.past = append(k.past, timedState{s, period{from, forEver}})
}

// extent says whether a restore affects all keys or only some.
type extent bool

const (
	allKeys  extent = true
	someKeys extent = false // the restore affects only the keys of one name server
)

// returnTo records a restore: the key may again be in any state that it had while the backup ran.
// If the restore concerns only some keys, the key may also have kept its present state.
func (k *key) returnTo(backup period, which extent) {
	now, _ := k.certain() // The check before the restore has left only one possible state.
	// The versions that the key has before the restore must still have their bytes afterwards.
	k.safe = map[serial]bool{}
	for _, v := range now.versions {
		k.safe[v.serial] = true
	}

	// Set k.touched if the key has entered or left a state since the backup began.
	k.touched = k.past[len(k.past)-1].from > backup.from
	for _, s := range k.past {
		replacedSinceBackup := s.until != forEver && s.until > backup.from
		k.touched = k.touched || replacedSinceBackup
	}

	// Keep the states that the key may have after the restore, and make them all possible.
	k.past = slices.DeleteFunc(k.past, func(s timedState) bool {
		mayStay := which == someKeys && s.until == forEver
		return !s.overlaps(backup) && !mayStay
	})
	for i := range k.past {
		k.past[i].until = forEver
	}
}

// during returns a copy of k whose possible states are those that k had in the period p. This is
// what a restore of a full backup from that period may bring back.
func (k *key) during(p period) *key {
	then := &key{bucket: k.bucket, name: k.name, cipher: k.cipher, only: k.only}
	for _, s := range k.past {
		if s.overlaps(p) {
			// The tick 0 makes the state possible from the beginning.
			then.mayBecome(s.state, 0)
		}
	}
	return then
}

// current returns the newest version, unless the key has none, or has a delete marker on top.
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

// without returns the state after the version with the index i was deleted.
func (s state) without(i int) state {
	s.versions = slices.Delete(slices.Clone(s.versions), i, i+1)
	return s
}

func (s state) withUpload(up *upload) state {
	s.upload = up
	return s
}

// content is the bytes of an object. Its pieces are slices of the two shared buffers public and
// secret, so it needs almost no memory.
type content struct {
	pieces [][]byte
	secret bool // the content must never be stored without encryption
}

const (
	minPart    = 5 << 20
	secretText = "<<nobody may read this>>"
)

// The contents of all objects are slices of these two buffers. Only the buffer secret contains
// secretText.
var (
	public = noise("")
	secret = noise(secretText)
)

// noise returns random bytes in which text appears once in every 256 bytes.
func noise(text string) []byte {
	b := make([]byte, minPart+1<<20)
	// The length of text is the seed, so that the two buffers differ.
	rand.NewChaCha8([32]byte{byte(len(text))}).Read(b)
	for i := 0; i < len(b); i += 256 {
		copy(b[i:], text)
	}
	return b
}

// newContent returns size bytes from a random offset of a shared buffer. With isSecret, they
// contain the text that no file may show unencrypted.
func newContent(r *rand.Rand, size int, isSecret bool) content {
	pool := public
	if isSecret {
		pool = secret
	}
	offset := r.IntN(len(pool) - size)
	return content{pieces: [][]byte{pool[offset : offset+size]}, secret: isSecret}
}

// join returns the content of an object that is made of these parts.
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
