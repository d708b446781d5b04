package btree

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

const writeBytes = 1 << 20 // size of the longest write

// output writes the pages of one Apply. It joins neighbouring pages into one long write.
type output struct {
	a       *applier
	start   PageID    // address of the first page in Tree.writeBuf
	written []fileKey // files that were written to, each once
}

// init attaches o to a run of Apply. It allocates the tree's write buffer on first use.
func (o *output) init(a *applier) {
	o.a = a
	if cap(a.t.writeBuf) == 0 {
		a.t.writeBuf = make([]byte, 0, writeBytes)
	}
}

// write copies a page into the write buffer. It flushes the buffer first if that is full, or if the
// page does not follow the buffered pages in their file.
func (o *output) write(id PageID, buf []byte) error {
	t := o.a.t
	buffered := len(t.writeBuf)
	fits := buffered+len(buf) <= cap(t.writeBuf)
	follows := id == o.start+PageID(buffered/PageBytes)
	canJoin := fits && follows
	if buffered > 0 && !canJoin {
		if err := o.flush(); err != nil {
			return err
		}
	}
	if len(t.writeBuf) == 0 {
		o.start = id
	}
	t.writeBuf = append(t.writeBuf, buf...)
	t.written.Add(1)
	return nil
}

// flush writes the buffer to its file.
func (o *output) flush() error {
	t := o.a.t
	if len(t.writeBuf) == 0 {
		return nil
	}
	k := o.start.file()
	f, err := t.pager.file(k)
	if err != nil {
		return err
	}
	// Remember the file, so that it is synced before the root is written.
	if !slices.Contains(o.written, k) {
		o.written = append(o.written, k)
	}
	// Write in such a way that each page can be freed on its own later, even on btrfs.
	err = fsbackend.WriteApart(f, fsbackend.File.WriteAt, t.writeBuf, o.start.Offset(), PageBytes)
	t.writeBuf = t.writeBuf[:0]
	if err != nil {
		return fmt.Errorf("write pages at %v: %w", o.start, err)
	}
	return nil
}

// newFile creates a tree file in the home generation. If a crash has left a file with that name,
// newFile reuses it, which is safe because no root refers to it.
func (o *output) newFile() error {
	t := o.a.t
	if t.space.next > maxFileNumber {
		return fault.New(fault.NoSpace, "btree: all file numbers are used")
	}
	k := makeFileKey(t.opts.Home, t.space.next)
	name := k.name(t.opts.Dir)
	f, err := t.opts.FS.Create(name)
	if errors.Is(err, fs.ErrExist) {
		f, err = t.opts.FS.Open(name)
	}
	if err != nil {
		return fmt.Errorf("create tree file: %w", err)
	}
	fsbackend.MarkApart(f)
	t.pager.add(k, f)
	t.space.addFile(k)
	t.fileCount.Store(int64(len(t.space.files)))
	// The new name is not durable yet. The Tree remembers that, so that the next Apply syncs the
	// directory if this one fails before it does.
	t.unsynced = true
	return nil
}

// sync makes all written pages durable. Its errors are fatal for the tree, unless the disk is full:
// then the next attempt writes all its pages again.
func (o *output) sync() error {
	if err := o.flush(); err != nil {
		return err
	}
	t := o.a.t
	for _, k := range o.written {
		f, err := t.pager.file(k)
		if err != nil {
			return err
		}
		if err := f.Datasync(); err != nil {
			o.a.fatal = !errors.Is(err, fault.NoSpace)
			return fmt.Errorf("sync %s: %w", k.name(t.opts.Dir), err)
		}
	}
	if t.unsynced { // A new file's name is not durable yet.
		gen := fsbackend.GenerationDir(t.opts.Dir, t.opts.Home)
		if err := t.opts.FS.SyncDir(gen); err != nil {
			o.a.fatal = true
			return fmt.Errorf("sync %s: %w", gen, err)
		}
		t.unsynced = false
	}
	return nil
}
