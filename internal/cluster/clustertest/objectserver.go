package clustertest

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/iotest"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

// RunObjectServer tests that an implementation fulfils the contract of [cluster.ObjectServer]. open
// returns an empty server. Quick tests store only a few MiB in each object.
func RunObjectServer(t *testing.T, open func(t *testing.T) cluster.ObjectServer) {
	tests := []struct {
		name string
		run  func(*objectSuite)
	}{
		{"Sizes", (*objectSuite).sizes},
		{"Ranges", (*objectSuite).ranges},
		{"BadRanges", (*objectSuite).badRanges},
		{"BadCreates", (*objectSuite).badCreates},
		{"BodyErrors", (*objectSuite).bodyErrors},
		{"SlowBody", (*objectSuite).slowBody},
		{"Exists", (*objectSuite).exists},
		{"NotFound", (*objectSuite).notFound},
		{"Delete", (*objectSuite).deletes},
		{"DeleteMany", (*objectSuite).deleteMany},
		{"WriterErrors", (*objectSuite).writerErrors},
		{"Cancelled", (*objectSuite).cancelled},
		{"Pieces", (*objectSuite).pieces},
		{"SameIDAtOnce", (*objectSuite).sameIDAtOnce},
		{"DeleteDuringRead", (*objectSuite).deleteDuringRead},
		{"Concurrent", (*objectSuite).concurrent},
		{"Clones", (*objectSuite).clones},
		{"BadClones", (*objectSuite).badClones},
		{"CloneOfClone", (*objectSuite).cloneOfClone},
		{"DeleteDuringReadOfClone", (*objectSuite).deleteDuringReadOfClone},
		{"CloneDuringDelete", (*objectSuite).cloneDuringDelete},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			tc.run(&objectSuite{t, open(t)})
		})
	}
}

// objectSuite is one subtest, with its own object server.
type objectSuite struct {
	*testing.T
	os cluster.ObjectServer
}

// Content returns the bytes of object n. They differ between objects and between offsets. The
// function is hidden from the race detector, which would be slow to watch each byte of the new
// buffer.
//
//go:norace
func Content(n, size int) []byte {
	// A xorshift generator, seeded with n, fills 8 bytes at a time. So b has 7 spare bytes.
	b := make([]byte, size+7)
	x := uint64(n)*0x9e3779b97f4a7c15 + 0x6a09e667f3bcc909
	for i := 0; i < size; i += 8 {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
		binary.LittleEndian.PutUint64(b[i:], x)
	}
	return b[:size:size]
}

// create stores data as a new object, and checks the size and the checksum that the server returns.
func (s *objectSuite) create(data []byte) cluster.ObjectID {
	s.Helper()
	id := cluster.NewObjectID()
	info, err := s.os.CreateObject(s.Context(), id, int64(len(data)), bytes.NewReader(data))
	if err != nil {
		s.Fatalf("create %d bytes: %v", len(data), err)
	}
	if want := (cluster.ObjectInfo{Size: int64(len(data)), CRC32C: checksum.CRC32C(data)}); info != want {
		s.Fatalf("create %d bytes: got %+v, want %+v", len(data), info, want)
	}
	return id
}

// read returns the bytes that ReadObject has written for a range, also after an error.
func (s *objectSuite) read(id cluster.ObjectID, offset, length int64) ([]byte, error) {
	var b bytes.Buffer
	err := s.os.ReadObject(s.Context(), id, offset, length, &b)
	return b.Bytes(), err
}

// wantBytes checks that an object has the bytes want at offset.
func (s *objectSuite) wantBytes(id cluster.ObjectID, offset int64, want []byte) {
	s.Helper()
	// Under the race detector, growing the buffer would cost more than the read.
	b := bytes.NewBuffer(make([]byte, 0, len(want)))
	err := s.os.ReadObject(s.Context(), id, offset, int64(len(want)), b)
	if got := b.Bytes(); err != nil || !bytes.Equal(got, want) {
		s.Fatalf("read %d bytes at %d: got %d bytes, equal %v, %v", len(want), offset, len(got), bytes.Equal(got, want),
			err)
	}
}

// clone makes a clone of the range of from that begins at offset. The parameter "want" is the
// content of that range.
func (s *objectSuite) clone(from cluster.ObjectID, offset int, want []byte) cluster.ObjectID {
	s.Helper()
	id := cluster.NewObjectID()
	info, err := s.os.CloneObject(s.Context(), id, from, int64(offset), int64(len(want)))
	if err != nil {
		s.Fatalf("clone %d bytes at %d: %v", len(want), offset, err)
	}
	if want := (cluster.ObjectInfo{Size: int64(len(want)), CRC32C: checksum.CRC32C(want)}); info != want {
		s.Fatalf("clone %d bytes at %d: got %+v, want %+v", want.Size, offset, info, want)
	}
	return id
}

// wantGone checks that an object does not exist: both StatObject and ReadObject must return
// fault.NotFound.
func (s *objectSuite) wantGone(id cluster.ObjectID) {
	s.Helper()
	if _, err := s.os.StatObject(s.Context(), id); !errors.Is(err, fault.NotFound) {
		s.Errorf("stat: got %v, want not found", err)
	}
	if b, err := s.read(id, 0, 1); !errors.Is(err, fault.NotFound) || len(b) > 0 {
		s.Errorf("read: got %d bytes, %v, want not found", len(b), err)
	}
}

// sizes stores and reads objects whose sizes lie around the sizes of blocks.
func (s *objectSuite) sizes() {
	const k = 1 << 10
	sizes := []int{
		1,
		2,
		511,
		4095,
		4096,
		4097,
		8 * k,
		30 * k,
		60 * k,
		64*k - 1,
		64 * k,
		64*k + 1,
		100 * k,
		128 * k,
		128*k + 1,
		129 * k,
		1024*k - 1,
		1024 * k,
		1024*k + 1,
		5 << 20,
	}
	if longtest.On(s) {
		sizes = append(sizes, 8<<20, 8<<20+1, 21<<20+1)
	}
	ids := make([]cluster.ObjectID, len(sizes))
	for i, size := range sizes {
		ids[i] = s.create(Content(i, size))
	}
	for i, size := range sizes {
		want := Content(i, size)
		s.wantBytes(ids[i], 0, want)
		info, err := s.os.StatObject(s.Context(), ids[i])
		if err != nil || info.Size != int64(size) || info.CRC32C != checksum.CRC32C(want) {
			s.Errorf("stat of %d bytes: %+v, %v", size, info, err)
		}
	}
}

// ranges reads ranges that begin and end around powers of two, and then random ranges.
func (s *objectSuite) ranges() {
	randomReads := 60
	if !longtest.On(s) {
		randomReads = 12
	}
	for i, size := range []int{5000, 200_000, 9<<20 + 12345} {
		data := Content(i, size)
		id := s.create(data)
		rng := rand.New(rand.NewPCG(1, uint64(i)))
		edges := []int{0, 1, 4095, 4096, 65535, 65536, 65537, 131072, 1 << 20, 8 << 20, 8<<20 + 1, size - 1}
		for j, from := range edges {
			for _, n := range []int{1, 2, 4096, 65536, 65537, 1<<20 + 1, size} {
				if !longtest.On(s) && n == size && j%4 != 1 {
					continue // quick tests read to the end from three edges only
				}
				if from < size {
					s.wantBytes(id, int64(from), data[from:min(from+n, size)])
				}
			}
		}
		for range randomReads {
			from := rng.IntN(size)
			s.wantBytes(id, int64(from), data[from:from+1+rng.IntN(size-from)])
		}
	}
}

// badRanges checks that a range that is empty, outside the object, or overflows an int64 is
// invalid, and yields no bytes.
func (s *objectSuite) badRanges() {
	for _, size := range []int64{1, 5000, 300_000} {
		id := s.create(Content(1, int(size)))
		bad := [][2]int64{ // offset and length
			{-1, 1},
			{0, 0},
			{0, -1},
			{0, size + 1},
			{size, 1},
			{size - 1, 2},
			{1, 1<<63 - 1},
			{1<<63 - 1, 1},
			{1<<63 - 1, 1<<63 - 1},
			{-1 << 63, 1<<63 - 1},
		}
		for _, r := range bad {
			if b, err := s.read(id, r[0], r[1]); !errors.Is(err, fault.Invalid) || len(b) > 0 {
				s.Errorf("range %v of %d bytes: got %d bytes, %v, want invalid", r, size, len(b), err)
			}
		}
	}
}

// badCreates checks that an impossible size and the zero id are invalid.
func (s *objectSuite) badCreates() {
	for _, size := range []int64{0, -1, cluster.MaxStoredBytes + 1, 1<<63 - 1, -1 << 63} {
		id := cluster.NewObjectID()
		if _, err := s.os.CreateObject(s.Context(), id, size, bytes.NewReader(nil)); !errors.Is(err, fault.Invalid) {
			s.Errorf("size %d: got %v, want invalid", size, err)
		}
		s.wantGone(id)
	}
	_, err := s.os.CreateObject(s.Context(), cluster.ObjectID{}, 1, bytes.NewReader([]byte{1}))
	if !errors.Is(err, fault.Invalid) {
		s.Errorf("zero id: got %v, want invalid", err)
	}
}

var errBody = errors.New("the client went away")

// bodyErrors checks that a body that fails or has the wrong length leaves no object behind, and
// that its id can be used again.
func (s *objectSuite) bodyErrors() {
	for _, size := range []int{1, 4096, 70_000, 3 << 20} {
		data := Content(size, size)
		tests := []struct {
			name string
			body io.Reader
			want error // nil accepts any error
		}{
			{"empty", bytes.NewReader(nil), fault.Truncated},
			{"one short", bytes.NewReader(data[:size-1]), fault.Truncated},
			{"half", bytes.NewReader(data[:size/2]), fault.Truncated},
			{"one more", bytes.NewReader(append(data[:size:size], 1)), fault.Invalid},
			{"error at once", iotest.ErrReader(errBody), nil},
			{"error near the end", io.MultiReader(bytes.NewReader(data[:size-1]), iotest.ErrReader(errBody)), nil},
			{"error instead of the end", io.MultiReader(bytes.NewReader(data), iotest.ErrReader(errBody)), nil},
		}
		for _, tc := range tests {
			id := cluster.NewObjectID()
			_, err := s.os.CreateObject(s.Context(), id, int64(size), tc.body)
			wrongKind := tc.want != nil && !errors.Is(err, tc.want)
			if err == nil || wrongKind {
				s.Errorf("%d bytes, %s: got %v, want %v", size, tc.name, err, tc.want)
			}
			s.wantGone(id)
			if _, err := s.os.CreateObject(s.Context(), id, int64(size), bytes.NewReader(data)); err != nil {
				s.Errorf("%d bytes, %s: the id cannot be used after a failed create: %v", size, tc.name, err)
			}
			s.wantBytes(id, 0, data)
		}
	}
}

// slowBody checks that a body may deliver its bytes in small pieces, or together with io.EOF.
func (s *objectSuite) slowBody() {
	for _, size := range []int{1, 5000, 200_000} {
		data := Content(size, size)
		for name, body := range map[string]io.Reader{
			"one byte":   iotest.OneByteReader(bytes.NewReader(data)),
			"half":       iotest.HalfReader(bytes.NewReader(data)),
			"data error": iotest.DataErrReader(bytes.NewReader(data)),
		} {
			id := cluster.NewObjectID()
			if _, err := s.os.CreateObject(s.Context(), id, int64(size), body); err != nil {
				s.Fatalf("%s: %v", name, err)
			}
			s.wantBytes(id, 0, data)
		}
	}
}

// exists checks that a second object with the same id is refused, and leaves the first unchanged.
func (s *objectSuite) exists() {
	for _, size := range []int{100, 100_000} {
		data := Content(size, size)
		id := s.create(data)
		for _, again := range []int{50, 100_001} {
			_, err := s.os.CreateObject(s.Context(), id, int64(again), bytes.NewReader(Content(9, again)))
			if !errors.Is(err, fault.Exists) {
				s.Errorf("create again with %d bytes: got %v, want exists", again, err)
			}
		}
		s.wantBytes(id, 0, data)
	}
}

// notFound checks the answers for an id that was never used.
func (s *objectSuite) notFound() { s.wantGone(cluster.NewObjectID()) }

// deletes checks that DeleteObjects removes only the named object, and ignores unknown and repeated
// ids.
func (s *objectSuite) deletes() {
	for _, size := range []int{100, 300_000} {
		a := s.create(Content(1, size))
		b := s.create(Content(2, size))
		for range 2 { // the call may be repeated
			if err := s.os.DeleteObjects(s.Context(), []cluster.ObjectID{a, cluster.NewObjectID(), a}); err != nil {
				s.Fatal(err)
			}
			s.wantGone(a)
			s.wantBytes(b, 0, Content(2, size))
		}
	}
	if err := s.os.DeleteObjects(s.Context(), nil); err != nil {
		s.Errorf("delete nothing: %v", err)
	}
}

// deleteMany deletes hundreds of objects with one call. The objects between them must stay intact.
func (s *objectSuite) deleteMany() {
	const n, keepEvery = 700, 7
	// The objects have various sizes from 1 to 6000 bytes.
	content := func(i int) []byte { return Content(i, 1+i*13%6000) }
	var ids, kept []cluster.ObjectID
	for i := range n {
		id := s.create(content(i))
		if i%keepEvery == 0 {
			kept = append(kept, id)
		} else {
			ids = append(ids, id)
		}
	}
	if err := s.os.DeleteObjects(s.Context(), ids); err != nil {
		s.Fatal(err)
	}
	for _, id := range ids {
		s.wantGone(id)
	}
	for i, id := range kept {
		s.wantBytes(id, 0, content(i*keepEvery))
	}
}

// failWriter accepts some bytes and then fails.
type failWriter struct {
	left int
	err  error
}

func (w *failWriter) Write(b []byte) (int, error) {
	if len(b) > w.left {
		return w.left, w.err
	}
	w.left -= len(b)
	return len(b), nil
}

// writerErrors checks that ReadObject returns the error of its writer, and that the object can be
// read afterwards.
func (s *objectSuite) writerErrors() {
	errGone := errors.New("reader is gone")
	for _, size := range []int{1000, 3 << 20} {
		id := s.create(Content(3, size))
		for _, after := range []int{0, size / 2} {
			err := s.os.ReadObject(s.Context(), id, 0, int64(size), &failWriter{after, errGone})
			if !errors.Is(err, errGone) {
				s.Errorf("%d bytes, fails after %d: got %v, want the writer's error", size, after, err)
			}
		}
		s.wantBytes(id, 0, Content(3, size))
	}
}

// cancelled checks that calls with a cancelled context fail with fault.Unavailable, and do no harm.
func (s *objectSuite) cancelled() {
	id := s.create(Content(3, 1000))
	ctx, cancel := context.WithCancel(s.Context())
	cancel()
	other := cluster.NewObjectID()
	_, err1 := s.os.CreateObject(ctx, other, 3<<20, bytes.NewReader(Content(1, 3<<20)))
	err2 := s.os.ReadObject(ctx, id, 0, 1000, io.Discard)
	_, err3 := s.os.StatObject(ctx, id)
	for i, err := range []error{err1, err2, err3} {
		if fault.KindOf(err) != fault.Unavailable {
			s.Errorf("call %d with a cancelled context: got %v", i, err)
		}
	}
	s.wantBytes(id, 0, Content(3, 1000))
}

// pieceWriter counts bytes, and fails the test for a write that is empty or larger than 1 MiB.
type pieceWriter struct {
	t   *testing.T
	got int64
}

func (w *pieceWriter) Write(b []byte) (int, error) {
	if len(b) == 0 || len(b) > 1<<20 {
		w.t.Errorf("a piece of %d bytes", len(b))
	}
	w.got += int64(len(b))
	return len(b), nil
}

// pieces checks that ReadObject writes a large range in pieces of at most 1 MiB.
func (s *objectSuite) pieces() {
	const size = 9<<20 + 5
	id := s.create(Content(1, size))
	for _, r := range [][2]int64{{0, size}, {3, size - 3}, {70_000, 2<<20 + 1}} { // offset and length
		w := &pieceWriter{t: s.T}
		if err := s.os.ReadObject(s.Context(), id, r[0], r[1], w); err != nil || w.got != r[1] {
			s.Errorf("range %v: %d bytes, %v", r, w.got, err)
		}
	}
}

// sameIDAtOnce creates several objects with the same id at the same time. Exactly one call must
// succeed, and the object must have that call's bytes.
func (s *objectSuite) sameIDAtOnce() {
	for _, size := range []int{500, 200_000} {
		const n = 8
		id := cluster.NewObjectID()
		errs := make([]error, n)
		var wg sync.WaitGroup
		for i := range n {
			wg.Go(func() {
				_, errs[i] = s.os.CreateObject(s.Context(), id, int64(size), bytes.NewReader(Content(i, size)))
			})
		}
		wg.Wait()
		winner := -1
		for i, err := range errs {
			switch {
			case err == nil && winner < 0:
				winner = i
			case err == nil:
				s.Errorf("creates %d and %d both succeeded", winner, i)
			case !errors.Is(err, fault.Exists):
				s.Errorf("create %d: %v", i, err)
			}
		}
		if winner < 0 {
			s.Fatal("no create succeeded")
		}
		s.wantBytes(id, 0, Content(winner, size))
	}
}

// gateWriter closes entered in its first write, and then blocks until the test closes leave.
type gateWriter struct {
	bytes.Buffer
	entered, leave chan struct{}
	once           sync.Once
}

func (w *gateWriter) Write(b []byte) (int, error) {
	w.once.Do(func() {
		close(w.entered)
		<-w.leave
	})
	return w.Buffer.Write(b)
}

// deleteDuringRead deletes an object while it is being read, and writes other objects that could
// use its space. The reader must still get the right bytes.
func (s *objectSuite) deleteDuringRead() {
	const size = 9 << 20
	data := Content(77, size)
	id := s.create(data)
	w := &gateWriter{entered: make(chan struct{}), leave: make(chan struct{})}
	done := make(chan error, 1)
	go func() { done <- s.os.ReadObject(s.Context(), id, 0, size, w) }()
	<-w.entered
	if err := s.os.DeleteObjects(s.Context(), []cluster.ObjectID{id}); err != nil {
		s.Fatal(err)
	}
	s.wantGone(id)
	// These objects would overwrite the blocks if they had been freed already.
	for i := range 4 {
		s.create(Content(100+i, size))
	}
	close(w.leave)
	if err := <-done; err != nil || !bytes.Equal(w.Bytes(), data) {
		s.Errorf("got %d bytes, equal %v, %v", w.Len(), bytes.Equal(w.Bytes(), data), err)
	}
}

// concurrent lets several workers create, read and delete objects at the same time.
func (s *objectSuite) concurrent() {
	const workers, rounds = 8, 40
	errs := make(chan error, workers)
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() { errs <- s.worker(w, rounds) })
	}
	wg.Wait()
	close(errs)
	for err := range errs {
		if err != nil {
			s.Error(err)
		}
	}
}

// worker creates objects of random sizes, reads random ranges of them, and deletes some. number
// distinguishes it from the other workers.
func (s *objectSuite) worker(number, rounds int) error {
	rng := rand.New(rand.NewPCG(uint64(number), 7))
	type object struct {
		id   cluster.ObjectID
		seed int
		size int
	}
	var mine []object
	for i := range rounds {
		// The size is at most 512 KiB, and small sizes are as likely as large ones.
		o := object{cluster.NewObjectID(), number*1000 + i, 1 + rng.IntN(1<<(1+rng.IntN(19)))}
		if _, err := s.os.CreateObject(s.Context(), o.id, int64(o.size),
			bytes.NewReader(Content(o.seed, o.size))); err != nil {
			return err
		}
		mine = append(mine, o)

		// Read a random range of any of our objects, and sometimes delete that object.
		k := rng.IntN(len(mine))
		o = mine[k]
		from := rng.IntN(o.size)
		n := 1 + rng.IntN(o.size-from)
		got, err := s.read(o.id, int64(from), int64(n))
		if err != nil || !bytes.Equal(got, Content(o.seed, o.size)[from:from+n]) {
			return fmt.Errorf("worker %d: read of object %d at %d: %d bytes of %d, %w", number, o.seed, from,
				len(got), n, err)
		}
		if rng.IntN(3) == 0 {
			if err := s.os.DeleteObjects(s.Context(), []cluster.ObjectID{o.id}); err != nil {
				return err
			}
			mine = append(mine[:k], mine[k+1:]...)
		}
	}
	return nil
}
