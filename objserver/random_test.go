package objserver

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// TestRandom compares the results of random operations, restarts and crashes with a model.
func TestRandom(t *testing.T) {
	t.Parallel()
	// A quick run tries only one way in which the mount treats holes, chosen by the seed.
	one := holeKinds[testseed.New(t)%uint64(len(holeKinds))]
	for _, kind := range holeKinds {
		if kind == one || longtest.On(t) {
			t.Run(string(kind), func(t *testing.T) { testRandom(t, kind) })
		}
	}
}

// testRandom runs TestRandom on a mount that treats holes as kind says.
func testRandom(t *testing.T, kind holeKind) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	fs := newFS(t)
	generation := uint64(1)
	s := open(t, testOptions(kind.mount(fs), &fake.Owner{Gen: generation}))
	clones := 0
	model := map[cluster.ObjectID]modelObject{}
	// pick returns any object of the model.
	pick := func() (cluster.ObjectID, modelObject, bool) {
		for id, o := range model {
			return id, o, true
		}
		return cluster.ObjectID{}, modelObject{}, false
	}
	for i := range longtest.Size(t, 400, 1200) {
		switch n := rng.IntN(100); {
		case n < 30: // create an object
			o := modelObject{seed: i, size: 1 + rng.IntN(1<<(1+rng.IntN(21)))} // up to 2 MiB
			model[create(t, s, o.bytes())] = o
		case n < 45: // clone an object
			if from, o, ok := pick(); ok {
				offset := rng.IntN(2) * rng.IntN(o.size) // 0 in half of the cases
				o.size = 1 + rng.IntN(o.size-offset)
				o.from += offset
				model[clone(t, s, from, offset, o.bytes())] = o
				clones++
			}
		case n < 75: // read a range
			if id, o, ok := pick(); ok {
				from := rng.IntN(o.size)
				length := 1 + rng.IntN(o.size-from)
				var b bytes.Buffer
				if err := s.ReadObject(t.Context(), id, int64(from), int64(length), &b); err != nil ||
					!bytes.Equal(b.Bytes(), o.bytes()[from:from+length]) {
					t.Fatalf("step %d: read %d at %d of %+v: %v", i, length, from, o, err)
				}
			}
		case n < 92: // delete some objects
			var ids []cluster.ObjectID
			for id := range model {
				ids = append(ids, id)
				if rng.IntN(3) > 0 {
					break
				}
			}
			if err := s.DeleteObjects(t.Context(), ids); err != nil {
				t.Fatalf("step %d: %v", i, err)
			}
			for _, id := range ids {
				delete(model, id)
			}
		case n < 94:
			if err := s.Checkpoint(t.Context()); err != nil {
				t.Fatalf("step %d: %v", i, err)
			}
		case n < 96:
			if err := s.Collect(t.Context()); err != nil {
				t.Fatalf("step %d: %v", i, err)
			}
		case n < 97:
			check(t, s)
		case n < 98: // clean restart on the same host
			if err := s.Close(t.Context()); err != nil {
				t.Fatalf("step %d: close: %v", i, err)
			}
			s = open(t, testOptions(kind.mount(fs), &fake.Owner{Gen: generation + 1, Prior: generation}))
			generation++
		case n < 99: // restart without inheriting
			if err := s.Close(t.Context()); err != nil {
				t.Fatalf("step %d: close: %v", i, err)
			}
			generation++
			s = open(t, testOptions(kind.mount(fs), &fake.Owner{Gen: generation}))
		default: // power cut
			fs = fs.CrashClone(memfs.Some(seed + uint64(i)))
			generation++
			s = open(t, testOptions(kind.mount(fs), &fake.Owner{Gen: generation}))
		}
	}
	for id, o := range model {
		wantBytes(t, s, id, o.bytes())
	}
	if st := s.Stats(); st.Objects != int64(len(model)) {
		t.Errorf("%d objects, the model has %d", st.Objects, len(model))
	}
	check(t, s)
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d objects in the end, %d clones made, generation %d", len(model), clones, generation)
}
