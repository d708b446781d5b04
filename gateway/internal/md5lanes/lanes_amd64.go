package md5lanes

import (
	"encoding/binary"
	"math"

	"golang.org/x/sys/cpu"

	"ostor/internal/base/invariant"
)

// lanes returns how many streams hashTogether can hash at once on this processor.
func lanes() int {
	if cpu.X86.HasAVX512F {
		return maxLanes
	}
	return 1
}

// The layout of the marshalled state of crypto/md5: a magic string, four words, a partial block,
// and the length. Numbers are big endian. Package hash promises that later releases of Go can read
// this layout.
const (
	stateMagic    = "md5\x01"
	stateOffWords = len(stateMagic)
	stateOffSize  = stateOffWords + 16 + 64
	stateBytes    = stateOffSize + 8
)

// sines is the table T of RFC 1321.
var sines = func() (t [64]uint32) {
	for i := range t {
		t[i] = uint32(math.Abs(math.Sin(float64(i+1))) * (1 << 32))
	}
	return t
}()

// hashTogether hashes one buffer for each of up to 16 streams at once, with AVX-512, and updates
// the digest of each stream. Each digest must have got only whole 64-byte blocks so far.
func hashTogether(batch []lane) {
	if len(batch) == 1 {
		batch[0].stream.digest.Write(batch[0].data[:])
		return
	}

	// The assembly code always hashes maxLanes buffers, so repeat the batch to fill the unused
	// lanes. Their results are ignored.
	var data [maxLanes]*buffer
	for i := range data {
		data[i] = batch[i%len(batch)].data
	}

	// crypto/md5 shows its state only in marshalled form. Take the four words from there.
	be := binary.BigEndian
	var state [4][maxLanes]uint32
	for i, l := range batch {
		s := l.stream
		var err error
		s.state, err = s.digest.AppendBinary(s.state[:0])
		invariant.Assert(err == nil && len(s.state) == stateBytes && string(s.state[:stateOffWords]) == stateMagic,
			"md5lanes: crypto/md5 has an unknown state")
		for w := range state {
			state[w][i] = be.Uint32(s.state[stateOffWords+4*w:])
		}
	}

	blocks(&state, &data, bufferBytes, &sines)

	// Put the new words and the new length back into each digest.
	for i, l := range batch {
		s := l.stream
		for w := range state {
			be.PutUint32(s.state[stateOffWords+4*w:], state[w][i])
		}
		be.PutUint64(s.state[stateOffSize:], be.Uint64(s.state[stateOffSize:])+bufferBytes)
		err := s.digest.UnmarshalBinary(s.state)
		invariant.Assert(err == nil, "md5lanes: crypto/md5 refuses its state")
	}
}

// blocks runs the MD5 compression function over n bytes of each lane. n must be a positive multiple
// of 64.
//
//go:noescape
func blocks(state *[4][maxLanes]uint32, data *[maxLanes]*buffer, n int, sines *[64]uint32)
