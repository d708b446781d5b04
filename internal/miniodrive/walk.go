package miniodrive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sync/errgroup"
)

// Keys yields the keys of a bucket that sort after the key after, in ascending order. It stops
// after it has yielded an error.
func (d *Drive) Keys(ctx context.Context, bucket, after string) iter.Seq2[*Key, error] {
	return d.Walk(ctx, bucket, after, nil)
}

// Walk is like Keys, but also calls stray for each file that belongs to no key, with the file's
// path in the bucket. stray may be nil.
func (d *Drive) Walk(ctx context.Context, bucket, after string, stray func(name string)) iter.Seq2[*Key, error] {
	return func(yield func(*Key, error) bool) {
		top := folder{path: d.bucketDir(bucket)}
		// Note whether the bucket's directory is a symbolic link. That is ignored if the option
		// Into makes the whole drive one bucket.
		if st, err := os.Lstat(top.path); err == nil && d.options.Into == "" {
			top.linked = st.Mode()&fs.ModeSymlink != 0
		}
		w := &walk{Drive: d, ctx: ctx, bucket: bucket, after: after, window: maxNames, yield: yield, stray: stray}

		// The locks of versions count only in a bucket with object lock.
		if d.Format != Folder && !strings.HasPrefix(bucket, SystemDir) {
			b, err := d.Bucket(bucket)
			if err != nil && !IsUnreadable(err) {
				yield(nil, err)
				return
			}
			w.lockable = err == nil && bytes.Contains(b.Documents["object-lock"], []byte(">Enabled<"))
		}
		if err := w.visit(top); err != nil && err != errStopped {
			yield(nil, err)
		}
	}
}

const (
	maxNames  = 100_000 // how many names of a directory are sorted at once; twice as many are in memory
	readAhead = 256     // how many names are loaded before the first of them is yielded
	// readers is the number of goroutines that load names, so that a slow disk gets several
	// requests at once.
	readers = 8
)

var errStopped = errors.New("the caller wants no more keys")

// walk is one pass over a bucket.
type walk struct {
	*Drive
	ctx           context.Context
	bucket, after string
	window        int // how many names are sorted at once; maxNames, except in tests
	yield         func(*Key, error) bool
	stray         func(name string) // is called for each file that belongs to no key; may be nil
	lockable      bool              // the bucket has object lock
}

// folder is a directory in a bucket.
type folder struct {
	path   string
	prefix string    // the common prefix of the folder's keys
	linked bool      // a symbolic link leads to the folder
	owned  partFiles // the part files of the nearest key above the folder
}

// node is what one name in a directory stands for. It can be a key and a folder.
type node struct {
	key     *Key
	inside  *folder
	isStray bool
}

// visit yields the keys below a folder, in order. A subfolder "a" is entered only after the keys
// that sort before "a/", such as "a.txt".
func (w *walk) visit(f folder) error {
	var waiting []folder // the subfolders that are not entered yet, by ascending prefix
	// enterBefore visits the waiting folders that sort before key, or all of them.
	enterBefore := func(key string, all bool) error {
		for ; len(waiting) > 0; waiting = waiting[1:] {
			if !all && waiting[0].prefix >= key {
				break
			}
			if err := w.visit(waiting[0]); err != nil {
				return err
			}
		}
		return nil
	}
	for names, err := range w.names(f) {
		if err != nil {
			return w.failed(f, err)
		}
		// Among plain files, an empty directory is a key itself, unless it is the bucket.
		if len(names) == 0 && w.Format != XL && f.prefix != "" {
			return w.emptyFolder(f)
		}
		// A node says what a name stands for: a key, a subfolder, both, or a stray file that
		// belongs to no key.
		nodes, err := w.load(f, names)
		if err != nil {
			return err
		}
		for i, n := range nodes {
			const all = false
			if err := enterBefore(f.prefix+w.keyName(names[i]), all); err != nil {
				return err
			}
			if err := w.emit(n.key); err != nil {
				return err
			}
			if n.isStray && w.stray != nil {
				w.stray(f.prefix + names[i])
			}
			// The name is a subfolder. Insert it into the sorted list of waiting folders.
			if n.inside != nil {
				at, _ := slices.BinarySearchFunc(waiting, n.inside.prefix, func(f folder, prefix string) int {
					return strings.Compare(f.prefix, prefix)
				})
				waiting = slices.Insert(waiting, at, *n.inside)
			}
		}
	}
	const all = true
	return enterBefore("", all)
}

// emit yields a key to the caller of the walk, unless k is nil or the walk starts behind it. It
// returns errStopped if the caller wants no more keys.
func (w *walk) emit(k *Key) error {
	if k == nil || k.Name <= w.after {
		return nil
	}
	for _, v := range k.Versions {
		v.lockable = w.lockable
		v.fitIdentity()
	}
	if !w.yield(k, nil) {
		return errStopped
	}
	return nil
}

// failed handles a folder that cannot be read, by yielding it as one unreadable key. It returns err
// if the folder is the bucket itself, or if err concerns more than this folder.
func (w *walk) failed(f folder, err error) error {
	if f.prefix == "" {
		return err
	}
	if hasVanished(f.path, err) {
		return nil
	}
	k, err := unreadableKey(f.prefix, err)
	if err != nil {
		return err
	}
	return w.emit(k)
}

// hasVanished reports whether an error means that a name was removed after it was listed. A
// dangling symbolic link gives the same error, but has not vanished.
func hasVanished(name string, err error) bool {
	if !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	_, err = os.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}

// load finds out what some names of a folder stand for, on several goroutines.
func (w *walk) load(f folder, names []string) ([]node, error) {
	nodes := make([]node, len(names))
	load := w.loadFile
	if w.Format == XL {
		load = w.loadXL
	}

	// run loads every step-th name, beginning at the index first.
	run := func(first, step int) (err error) {
		for i := first; i < len(names) && err == nil; i += step {
			key := f.prefix + w.keyName(names[i])
			// Skip the name if the walk begins after its key, and after all keys below it. "0" is
			// the character after "/", so name+"0" sorts after every key in the folder of that
			// name.
			if f.prefix+names[i]+"0" <= w.after && key <= w.after {
				continue
			}
			nodes[i], err = load(f, names[i])
			// A name that was removed meanwhile is no error. An error that concerns only this key
			// does not end the walk: it becomes the error of the key's only version.
			if hasVanished(f.path+"/"+names[i], err) {
				err = nil
			} else if err != nil {
				nodes[i].key, err = unreadableKey(key, err)
			}
		}
		return err
	}
	if err := w.ctx.Err(); err != nil {
		return nil, err
	}

	// Give each goroutine at least two names. A few names are loaded right here.
	step := min(len(names)/2, readers)
	if step < 2 {
		return nodes, run(0, 1)
	}
	var all errgroup.Group
	for i := range step {
		all.Go(func() error { return run(i, step) })
	}
	return nodes, all.Wait()
}

// keyName translates a name in a directory into its part of a key.
func (w *walk) keyName(name string) string {
	if w.Format == XL && strings.HasSuffix(name, folderSuffix) {
		return name[:len(name)-len(folderSuffix)] + "/"
	}
	return name
}

// names yields the names in a folder in the order of their keys, some at a time. An empty folder
// yields an empty list.
func (w *walk) names(f folder) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		// Each round reads the directory again, and takes the next names after "last", the last
		// name of the round before. In the first round, "last" is empty.
		for last, more := "", true; more; {
			var names []string
			var err error
			names, more, err = w.nextNames(f.path, last)
			nothingLeft := errors.Is(err, fs.ErrNotExist) || (err == nil && len(names) == 0)
			if last != "" && nothingLeft {
				return // Key.Remove has removed the remaining names, or the whole directory
			}
			if err != nil || len(names) == 0 {
				yield(nil, err)
				return
			}
			last = w.keyName(names[len(names)-1])
			for some := range slices.Chunk(names, readAhead) {
				if !yield(some, nil) {
					return
				}
			}
		}
	}
}

// nextNames reads a whole directory, and returns the first names after "last", in key order. The
// result "more" says that it has left some out, and returns only the first w.window names. It keeps
// at most twice that many in memory.
func (w *walk) nextNames(dir, last string) (names []string, more bool, err error) {
	f, err := openDir(dir)
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	byKey := func(a, b string) int { return strings.Compare(w.keyName(a), w.keyName(b)) }
	for {
		some, err := f.Readdirnames(1024)
		if err == io.EOF {
			slices.SortFunc(names, byKey)
			if more { // only the first w.window names are sure to have no gaps
				names = names[:w.window]
			}
			return names, more, nil
		}
		if err != nil {
			return nil, false, err
		}
		if err := w.ctx.Err(); err != nil {
			return nil, false, err
		}
		for _, name := range some {
			if w.keyName(name) <= last {
				continue
			}
			// Skip a name that sorts after the last of the w.window names that this call can
			// return.
			if more && byKey(name, names[w.window-1]) > 0 {
				continue
			}
			names = append(names, name)
			// When the buffer is full, keep only its lower half.
			if len(names) == 2*w.window {
				slices.SortFunc(names, byKey)
				names = names[:w.window]
				more = true
			}
		}
	}
}

func openDir(name string) (*os.File, error) {
	return os.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
}

// enter returns the folder for a directory in f. It refuses a link that leads back to one of the
// directories above it.
func (w *walk) enter(f folder, name string, isLink bool) (*folder, error) {
	inside := &folder{path: filepath.Join(f.path, name), prefix: f.prefix + name + "/", linked: f.linked || isLink}
	if !isLink {
		return inside, nil
	}
	target, err := os.Stat(inside.path)
	if err != nil {
		return nil, err
	}
	for above := f.path; ; above = filepath.Dir(above) {
		if st, err := os.Stat(above); err == nil && os.SameFile(st, target) {
			return nil, unsupported("%s is a link to a directory above it", inside.path)
		}
		if above == "/" {
			return inside, nil
		}
	}
}
