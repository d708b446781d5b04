package du

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// flat is a directory whose files take 10 bytes each. A listing hangs while hang is locked.
type flat struct {
	fsbackend.FS
	files int
	hang  sync.Mutex
}

func (f *flat) Stat(name string) (fsbackend.Info, error) {
	// The empty name is the directory itself. Every other name is a file in that directory.
	if name == "" {
		return fsbackend.Info{Dir: true}, nil
	}
	return fsbackend.Info{Size: 10, Alloc: 10}, nil
}

func (f *flat) List(string) (names []string, err error) {
	// The test locks f.hang to make a listing hang.
	f.hang.Lock()
	defer f.hang.Unlock()
	for i := range f.files {
		names = append(names, strconv.Itoa(i))
	}
	return names, nil
}

// TestMeter checks that Read measures a small directory anew each time, and that it answers for a
// large one without waiting, from the last measurement and the change of Expected.
func TestMeter(t *testing.T) {
	t.Parallel()
	dir := &flat{files: 3}
	expected := int64(500)
	// The file "0" is left out, so n files count as 10*(n-1) bytes.
	m := Meter{FS: dir, Life: t.Context(), Expected: func(bool) int64 { return expected },
		Except: func() (map[string]bool, error) { return map[string]bool{"0": true}, nil }}
	// want expects a reading of so many bytes. fresh says whether it must come from a new
	// measurement.
	want := func(when string, bytes int64, fresh bool) {
		t.Helper()
		if r, err := m.Read(t.Context()); err != nil || r.Bytes != bytes || (r.Age == 0) != fresh || r.Sparse {
			t.Errorf("%s: %+v, %v, want %d bytes", when, r, err, bytes)
		}
	}
	ended, end := context.WithCancel(t.Context())
	end()
	dir.hang.Lock()
	if r, err := m.Read(ended); !errors.Is(err, fault.Busy) {
		t.Errorf("before the first measurement: %+v, %v", r, err)
	}
	dir.hang.Unlock()
	const fresh, estimated = true, false
	want("few files", 20, fresh)
	dir.files = 2*fewFiles + 1
	want("they have become many", 20*fewFiles, fresh)

	// While listings of the directory hang, Read answers with the last measurement, plus the amount
	// by which Meter.Expected has changed since.
	dir.hang.Lock()
	defer dir.hang.Unlock()
	expected += 7
	want("a reader does not wait for many files", 20*fewFiles+7, estimated)
}
