package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
)

// agedStore is a running store whose objects are known.
type agedStore struct {
	*served
	sizes   []int  // the size of each object, by the number of its key; 0 if there is no object
	content []byte // random bytes, of which each object has a section
}

// withAgedStore calls f with a new store for the given number of keys. Afterwards it reads all
// objects, and checks their bytes.
func withAgedStore(c config, keys int, f func(*agedStore) error) error {
	return inScope(c, func(c config) error {
		// The bytes of an object start in s.content at the offset that equals the number of its
		// key. So s.content must be longer than the largest object by the number of keys.
		const largestObject = 16 << 20
		s := &agedStore{sizes: make([]int, keys), content: randomBytes(largestObject + keys)}
		s.served = serve(c, c.tempDir(), c.t.TempDir())
		if err := createBucket(s.cl); err != nil {
			return err
		}
		if err := f(s); err != nil {
			return err
		}
		return s.verify()
	})
}

// body returns the bytes of an object. They start at a different offset of s.content for each key.
func (s *agedStore) body(key int) []byte { return s.content[key:][:s.sizes[key]] }

// put uploads an object for each of the keys, with the size that the function size chooses.
func (s *agedStore) put(keys []int, size func(key int) int) error {
	const conns, noQuery = 8, ""
	return parallel(conns, len(keys), func(i int) error {
		key := keys[i]
		s.sizes[key] = size(key)
		path := objectPath("/bench/", int64(key))
		_, err := s.cl.do(context.Background(), "PUT", path, noQuery, s.body(key), io.Discard)
		return err
	})
}

// remove deletes the objects with these keys, with DeleteObjects.
func (s *agedStore) remove(keys []int) error {
	const keysPerRequest, noPrefix = 1000, ""
	for some := range slices.Chunk(keys, keysPerRequest) {
		b := []byte("<Delete><Quiet>true</Quiet>")
		for _, key := range some {
			b = fmt.Appendf(b, "<Object><Key>%s</Key></Object>", objectPath(noPrefix, int64(key)))
			s.sizes[key] = 0
		}
		b = append(b, "</Delete>"...)
		if _, err := s.cl.do(context.Background(), "POST", "/bench", "delete=", b, io.Discard); err != nil {
			return err
		}
	}
	return nil
}

// verify downloads all objects, and checks their bytes.
func (s *agedStore) verify() error {
	const percent, conns = 100, 4
	keys := s.some(percent)
	return parallel(conns, len(keys), func(i int) error {
		var got bytes.Buffer
		path := objectPath("/bench/", int64(keys[i]))
		want := s.body(keys[i])
		if err := s.cl.get(context.Background(), path, len(want), &got); err != nil {
			return err
		}
		if !bytes.Equal(got.Bytes(), want) {
			return fmt.Errorf("%s has other bytes than were written", path)
		}
		return nil
	})
}

// some returns the keys of a random share of the objects.
func (s *agedStore) some(percent int) []int {
	keys := slices.DeleteFunc(rand.Perm(len(s.sizes)), func(key int) bool { return s.sizes[key] == 0 })
	return keys[:len(keys)*percent/100]
}

// live returns the total size of the objects that exist.
func (s *agedStore) live() (bytes int64) {
	for _, size := range s.sizes {
		bytes += int64(size)
	}
	return bytes
}

// rested is the state of a store after it has been idle for a while.
type rested struct {
	dirUse
	// The field "reached" is how long the used space took to settle: the time until its last change
	// of more than 1 %.
	reached time.Duration
	written float64 // the bytes that the store has written while it was idle
}

// rest leaves the store idle until its space has not changed by more than 1 % for 50 s, but for at
// most two minutes.
func (s *agedStore) rest() (r rested, err error) {
	before, err := sample(s.c)
	if err != nil {
		return r, err
	}
	var level int64 // the space after the last change of more than 1 %
	for begin := time.Now(); time.Since(begin) < min(r.reached+50*time.Second, 2*time.Minute); {
		r.dirUse, err = s.use()
		if err != nil {
			return r, err
		}
		change := max(r.data-level, level-r.data)
		if change > level/100 {
			level = r.data
			r.reached = time.Since(begin)
		}
		select {
		case <-time.After(time.Second):
		case <-s.c.interrupted:
			return r, errInterrupted
		}
	}
	after, err := sample(s.c)
	r.written = after.written - before.written
	return r, err
}

// use returns the space that the store takes. On CephFS, du and df count holes as used, so there it
// asks Ceph's storage servers instead. These servers have no other data than the store's, and
// update their numbers every few seconds.
func (s *agedStore) use() (dirUse, error) {
	u, err := useOf(s.c.dir)
	if err != nil || filepath.Base(string(s.c.fs)) != "ceph.sh" {
		return u, err
	}
	out, err := harness.Output(exec.Command("bash", string(s.c.fs), "stored"))
	if err != nil {
		return u, err
	}
	stored, err := strconv.ParseInt(strings.TrimSpace(out), 10, 64)
	u.all = stored
	// The space that stores allocate in advance (their reserves) is not counted on CephFS.
	u.data = stored - u.logs
	return u, err
}

// dirUse is the space and the number of files that a directory tree takes.
type dirUse struct {
	// The fields "all", "logs" and "data" are in bytes. The field "data" is the total without the
	// logs and the reserves.
	all, logs, data int64
	files           int // directories count as files
}

// useOf walks a directory tree, and adds up the space that is allocated to its files.
func useOf(dir string) (u dirUse, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var st syscall.Stat_t
		if err == nil {
			err = syscall.Lstat(path, &st)
		}
		if err != nil {
			if path != dir && errors.Is(err, fs.ErrNotExist) { // the file was removed during the walk
				return nil
			}
			return err
		}
		allocated := st.Blocks * 512 // stat counts blocks of 512 bytes
		u.all += allocated
		u.files++
		// u.data has all but the redo logs and the reserves.
		if strings.HasPrefix(d.Name(), "log-") {
			u.logs += allocated
		} else if d.Name() != "reserve" {
			u.data += allocated
		}
		return nil
	})
	return u, err
}

// diskUse returns the space that the files of a directory take.
func diskUse(dir string) (int64, error) {
	u, err := useOf(dir)
	return u.all, err
}
