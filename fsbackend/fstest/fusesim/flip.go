//go:build linux

package fusesim

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// flipped is the result of the request "flip".
type flipped struct {
	Offsets []int64 `json:"offsets"` // where the changed bytes are in the file
}

// flip damages bits of a file on disk. With Options.Stores, it damages one copy of the file. The
// hosts get no error from that.
func (c *Cluster) flip(q Request) (flipped, error) {
	var done flipped
	validName := q.Name != "" && fsbackend.ValidName(q.Name)
	validBits := q.Bits > 0 && q.Bits <= 1<<20
	validRange := q.Off >= 0 && q.Len >= 0
	if !validName || !validBits || !validRange {
		return done, fault.New(fault.Invalid, "fusesim: flip needs a valid name and range, and 1 to 1048576 bits")
	}
	flags := os.O_RDWR | syscall.O_NOFOLLOW
	f, err := os.OpenFile(filepath.Join(c.sim.root, q.Name), flags, 0)
	if err != nil {
		return done, fault.Wrap(fault.Invalid, err, "fusesim: flip")
	}
	defer func() { _ = f.Close() }()
	key, st, err := keyOf(int(f.Fd()))
	if err != nil {
		return done, err
	}

	// With Options.Stores, the bytes are in the copy, and not in the file in the source directory.
	at := f
	if len(c.sim.opts.Stores) > 0 {
		stores, err := c.store(q.Store)
		if err != nil {
			return done, err
		}
		at, err = os.OpenFile(stores.path(q.Store, key), flags, 0)
		if err != nil {
			return done, fault.Wrap(fault.Invalid, err, "fusesim: store %d has no copy of %s", q.Store, q.Name)
		}
		defer func() { _ = at.Close() }()
	}
	// The range begins at q.Off and has q.Len bytes. If q.Len is 0, the range goes to the end of
	// the file.
	length := st.Size - q.Off
	if q.Len > 0 {
		length = min(length, q.Len)
	}
	if length <= 0 {
		return done, fault.New(fault.Invalid, "fusesim: %s has %d bytes, so there is nothing to flip at %d",
			q.Name, st.Size, q.Off)
	}

	// Flip different bits, so that no flip undoes another.
	const stream = 0x666c6970 // an arbitrary second half of the seed
	rnd := rand.New(rand.NewPCG(q.Seed, stream))
	hit := make(map[int64]bool)
	for int64(len(hit)) < min(int64(q.Bits), length*8) {
		bit := rnd.Int64N(length * 8)
		if hit[bit] {
			continue
		}
		hit[bit] = true
		var b [1]byte
		off := q.Off + bit/8
		if _, err := at.ReadAt(b[:], off); err != nil {
			return done, err
		}
		b[0] ^= 1 << (bit % 8)
		if _, err := at.WriteAt(b[:], off); err != nil {
			return done, err
		}
		done.Offsets = append(done.Offsets, off)
	}
	return done, nil
}
