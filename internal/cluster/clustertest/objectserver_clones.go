package clustertest

import (
	"bytes"
	"errors"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

// clones makes clones of ranges, deletes the original, and writes another object that could reuse
// the original's space. The clones must keep their bytes.
func (s *objectSuite) clones() {
	for n, size := range []int{1, 5000, 70_000, 300_000, 9<<20 + 12345} {
		data := Content(n, size)
		from := s.create(data)
		type part struct {
			id     cluster.ObjectID
			offset int
			data   []byte
		}
		parts := []part{{s.clone(from, 0, data), 0, data}}
		for i, at := range []int{1, 4096, 65536, 65537, 131072, 1 << 20, 8 << 20, 8<<20 + 1, size - 1} {
			for _, length := range []int{1, 65536, 100_000, size} {
				if !longtest.On(s) && length == size && i%4 != 1 {
					continue // quick tests clone to the end from two offsets only
				}
				if at < size {
					d := data[at:min(at+length, size)]
					parts = append(parts, part{s.clone(from, at, d), at, d})
				}
			}
		}
		if err := s.os.DeleteObjects(s.Context(), []cluster.ObjectID{from}); err != nil {
			s.Fatal(err)
		}
		s.wantGone(from)
		other := s.create(Content(100+n, size))

		// Each clone must behave like an object of its own, up to its deletion.
		for i, p := range parts {
			s.wantBytes(p.id, 0, p.data)
			if last := len(p.data) - 1; last > 0 {
				s.wantBytes(p.id, int64(last/2), p.data[last/2:last])
			}
			info, err := s.os.StatObject(s.Context(), p.id)
			if err != nil || info.Size != int64(len(p.data)) || info.CRC32C != checksum.CRC32C(p.data) {
				s.Errorf("stat of a clone of %d bytes: %+v, %v", len(p.data), info, err)
			}
			if b, err := s.read(p.id, 0, int64(len(p.data))+1); !errors.Is(err, fault.Invalid) || len(b) > 0 {
				s.Errorf("read beyond the end of a clone: got %d bytes, %v, want invalid", len(b), err)
			}
			if err := s.os.DeleteObjects(s.Context(), []cluster.ObjectID{p.id}); err != nil {
				s.Fatalf("delete clone %d: %v", i, err)
			}
			s.wantGone(p.id)
		}
		s.wantBytes(other, 0, Content(100+n, size))
	}
}

// badClones checks that CloneObject refuses bad ranges, a missing origin and ids that are taken,
// and changes nothing then.
func (s *objectSuite) badClones() {
	for _, size := range []int64{100, 300_000} {
		data := Content(1, int(size))
		from := s.create(data)
		other := s.create(data)
		fresh := cluster.NewObjectID()
		for _, tc := range []struct {
			id, from       cluster.ObjectID
			offset, length int64
			want           error
		}{
			{fresh, from, 0, 0, fault.Invalid},
			{fresh, from, -1, 1, fault.Invalid},
			{fresh, from, 0, size + 1, fault.Invalid},
			{fresh, from, size, 1, fault.Invalid},
			{fresh, from, 1, 1<<63 - 1, fault.Invalid},
			{cluster.ObjectID{}, from, 0, size, fault.Invalid},
			{fresh, cluster.NewObjectID(), 0, size, fault.NotFound},
			{other, from, 0, size, fault.Exists},
			{from, from, 0, size, fault.Exists},
		} {
			_, err := s.os.CloneObject(s.Context(), tc.id, tc.from, tc.offset, tc.length)
			if !errors.Is(err, tc.want) {
				s.Errorf("clone %d+%d of %d bytes: got %v, want %v", tc.offset, tc.length, size, err, tc.want)
			}
		}
		s.wantGone(fresh)
		s.wantBytes(from, 0, data)
		s.wantBytes(other, 0, data)
	}
}

// cloneOfClone makes a chain of clones, each of a shorter range, and deletes each object after it
// was cloned. The newest clone must still have its bytes.
func (s *objectSuite) cloneOfClone() {
	data := Content(5, 9<<20+5)
	id := s.create(data)
	for round := range 5 {
		from := id
		// Each clone begins at an odd offset, except the first.
		offset := round * 70_001
		data = data[offset:]
		id = s.clone(from, offset, data)
		if err := s.os.DeleteObjects(s.Context(), []cluster.ObjectID{from}); err != nil {
			s.Fatal(err)
		}
		s.wantGone(from)
		s.create(Content(10+round, 1<<20)) // could reuse space that was freed by mistake
		s.wantBytes(id, 0, data)
	}
}

// deleteDuringReadOfClone deletes a clone and its original while the clone is being read.
func (s *objectSuite) deleteDuringReadOfClone() {
	const size = 9 << 20
	data := Content(78, size)
	from := s.create(data)
	id := s.clone(from, 0, data)
	w := &gateWriter{entered: make(chan struct{}), leave: make(chan struct{})}
	done := make(chan error, 1)
	go func() { done <- s.os.ReadObject(s.Context(), id, 0, size, w) }()
	<-w.entered
	for _, id := range []cluster.ObjectID{from, id} {
		if err := s.os.DeleteObjects(s.Context(), []cluster.ObjectID{id}); err != nil {
			s.Fatal(err)
		}
		s.wantGone(id)
	}
	// These objects would overwrite the blocks if they had been freed already.
	for i := range 4 {
		s.create(Content(100+i, size))
	}
	close(w.leave)
	if err := <-done; err != nil || !bytes.Equal(w.Bytes(), data) {
		s.Errorf("got %d bytes, equal %v, %v", w.Len(), bytes.Equal(w.Bytes(), data), err)
	}
}

// cloneDuringDelete clones objects while they are being deleted. Each clone must either be
// complete, or not exist.
func (s *objectSuite) cloneDuringDelete() {
	const size = 150_000
	made := 0
	for n := range 10 {
		data := Content(n, size)
		from := s.create(data)
		deleted := make(chan error, 1)
		go func() { deleted <- s.os.DeleteObjects(s.Context(), []cluster.ObjectID{from}) }()
		var clones []cluster.ObjectID
		// Clone the object until the deletion has taken effect.
		for {
			id := cluster.NewObjectID()
			_, err := s.os.CloneObject(s.Context(), id, from, 0, size)
			if errors.Is(err, fault.NotFound) {
				s.wantGone(id)
				break
			}
			if err != nil {
				s.Fatal(err)
			}
			clones = append(clones, id)
		}
		if err := <-deleted; err != nil {
			s.Fatal(err)
		}
		s.create(Content(1000+n, size)) // could reuse space that was freed by mistake
		for _, id := range clones {
			s.wantBytes(id, 0, data)
		}
		if err := s.os.DeleteObjects(s.Context(), clones); err != nil {
			s.Fatal(err)
		}
		made += len(clones)
	}
	s.Logf("%d clones", made)
}
