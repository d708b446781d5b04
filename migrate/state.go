package migrate

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"ostor/internal/base/atomicfile"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// state records up to which key each bucket is copied, and is saved in the state file. It only
// saves time: without it, a run compares all keys again.
type state struct {
	file  string // "" if the state is not saved
	saved time.Time

	mu      sync.Mutex
	Between string             `json:"between"` // the endpoints of the source and the target
	Buckets map[string]*copied `json:"buckets"`
	Uploads []upload           `json:"uploads,omitempty"` // uploads that run at the target, or are about to begin
}

// upload names the key of a multipart upload at the target.
type upload struct {
	Bucket string `json:"bucket"`
	Key    string `json:"key"`
}

// copied is the state of a bucket.
type copied struct {
	After string `json:"after"` // all keys up to this one are copied
	Done  bool   `json:"done"`
}

// saveEvery is how often the progress of a bucket is written to the state file.
const saveEvery = 5 * time.Second

// openState reads the state file. between names the source and the target. The state is empty if
// file is "", does not exist, or belongs to a migration between other stores.
func openState(file, between string) (*state, error) {
	s := &state{file: file, Between: between, Buckets: map[string]*copied{}}
	if file == "" {
		return s, nil
	}
	b, err := parse.ReadFile(file, parse.StateLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	found := state{}
	if err := json.Unmarshal(b, &found); err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "read %s: delete it to compare all keys again", file)
	}
	if found.Between == between && found.Buckets != nil { // ignore the file of another migration
		s.Buckets = found.Buckets
		s.Uploads = found.Uploads
	}
	return s, nil
}

// of returns the progress of a bucket, and creates it if needed. The caller holds s.mu.
func (s *state) of(bucket string) *copied {
	if s.Buckets == nil {
		s.Buckets = map[string]*copied{}
	}
	if s.Buckets[bucket] == nil {
		s.Buckets[bucket] = &copied{}
	}
	return s.Buckets[bucket]
}

// beginUpload records an upload that is about to begin, so that the next run can abort it if this
// run is killed. An error in saving the state is ignored: at worst, an unfinished upload stays at
// the target.
func (s *state) beginUpload(u upload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Uploads = append(s.Uploads, u)
	_ = s.store()
}

// endUpload forgets an upload that has ended. The file learns that with the next save.
func (s *state) endUpload(u upload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.Uploads, u); i >= 0 {
		s.Uploads = slices.Delete(s.Uploads, i, i+1)
	}
}

func (s *state) isDone(bucket string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of(bucket).Done
}

// after returns the key up to which the bucket is copied, or "" if the copy starts at the
// beginning.
func (s *state) after(bucket string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of(bucket).After
}

func (s *state) save() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.store()
}

// store writes the state to its file, atomically. The caller holds s.mu.
func (s *state) store() error {
	if s.file == "" {
		return nil
	}
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(s.file), 0o700); err != nil {
		return err
	}
	if err := atomicfile.Replace(s.file, b, 0o600); err != nil {
		return err
	}
	s.saved = time.Now()
	return nil
}

// remove deletes the state file, if there is one.
func (s *state) remove() error {
	if s.file == "" {
		return nil
	}
	if err := os.Remove(s.file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// window has the keys of a bucket that are being copied, in their order. Workers finish them in any
// order, and the state may only name a key when all before it are done.
type window struct {
	*state
	bucket string
	keys   []*running
	failed bool // a key has failed, so the next run must begin before that key
	full   bool // maxWindow keys wait behind a slow key, so later keys are not tracked
}

// maxWindow bounds the memory of a window to some MB.
const maxWindow = 100_000

// running is a key in a window.
type running struct {
	name string
	done bool
}

// begin returns an empty window that tracks the copy of a bucket.
func (s *state) begin(bucket string) *window { return &window{state: s, bucket: bucket} }

// add appends the next key of the listing to the window. The caller must call done when the key is
// copied, or has failed.
func (w *window) add(name string) (done func(failed bool) error) {
	k := &running{name: name}
	w.mu.Lock()
	// Once the window has maxWindow keys, it takes no further key, even when it has room again. The
	// saved state must not advance past a key that the window has not tracked.
	w.full = w.full || len(w.keys) == maxWindow
	if !w.full {
		w.keys = append(w.keys, k)
	}
	w.mu.Unlock()
	return func(failed bool) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		k.done = true
		w.failed = w.failed || failed

		// Drop the finished keys from the front. The state advances past them only while no key has
		// failed.
		for len(w.keys) > 0 && w.keys[0].done {
			if !w.failed {
				w.of(w.bucket).After = w.keys[0].name
			}
			w.keys = w.keys[1:]
		}
		// Write the state to its file, but at most once in saveEvery.
		if time.Since(w.saved) < saveEvery {
			return nil
		}
		return w.store()
	}
}

// end saves the state once the listing has ended and all keys are finished. The bucket counts as
// done unless a key has failed.
func (w *window) end() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.of(w.bucket).Done = !w.failed
	return w.store()
}
