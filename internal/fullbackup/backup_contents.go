package fullbackup

import (
	"context"
	"slices"
	"sync"

	"ostor/internal/archive"
	"ostor/nameserver"
)

// copier stores the contents of entries, many at a time, and passes the entries on in their order.
type copier struct {
	*run
	volume *volume
	done   func(*archive.Entry, *nameserver.Item) error

	ctx          context.Context
	fail         context.CancelCauseFunc
	small, large chan task
	workers      sync.WaitGroup

	waiting      []*job // the oldest first
	waitingBytes int
}

type job struct {
	entry *archive.Entry
	item  *nameserver.Item
	tasks sync.WaitGroup
}

// bytes is about the memory of a job.
func (j *job) bytes() int {
	return 1024 + 4*len(j.entry.Value) + len(j.item.Data) + 8*len(j.entry.Refs)
}

// task is the chunks of an object from first to end-1.
type task struct {
	job *job
	object
	first, end int
}

const (
	smallBytes   = 256 << 10
	smallReaders = 64
	largeReaders = 4
	maxWaiting   = 4 << 20
)

func startCopier(ctx context.Context, r *run, v *volume, done func(*archive.Entry, *nameserver.Item) error) *copier {
	c := &copier{run: r, volume: v, done: done, small: make(chan task, 4*smallReaders),
		large: make(chan task, largeReaders)}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	for range smallReaders {
		c.workers.Go(func() { c.work(c.small) })
	}
	for range largeReaders {
		c.workers.Go(func() { c.work(c.large) })
	}
	return c
}

// add fills in the Refs of an entry. Those of lost bytes stay zero.
func (c *copier) add(e *archive.Entry, it *nameserver.Item) error {
	if len(it.Data) == 0 || len(it.Data) > inlineBytes {
		for _, size := range it.Objects {
			e.Refs = append(e.Refs, make([]archive.Ref, chunksOf(size))...)
		}
	}
	objects, err := objectsOf(it, e.Refs)
	if err != nil {
		return err
	}
	j := &job{entry: e, item: it}
	for _, o := range objects {
		queue := c.large
		if o.size <= smallBytes {
			queue = c.small
		}
		for first := 0; first < len(o.refs); first += rangeChunks {
			j.tasks.Add(1)
			queue <- task{j, o, first, min(first+rangeChunks, len(o.refs))}
		}
	}
	c.waiting, c.waitingBytes = append(c.waiting, j), c.waitingBytes+j.bytes()
	return c.passOn(maxWaiting)
}

func (c *copier) passOn(leave int) error {
	for c.waitingBytes > leave {
		j := c.waiting[0]
		if j.tasks.Wait(); c.ctx.Err() != nil {
			break
		}
		c.waiting, c.waitingBytes = c.waiting[1:], c.waitingBytes-j.bytes()
		if err := c.done(j.entry, j.item); err != nil {
			c.fail(err)
		}
	}
	return context.Cause(c.ctx)
}

// finish waits for all entries.
func (c *copier) finish() error {
	defer c.fail(nil)
	close(c.small)
	close(c.large)
	c.workers.Wait()
	return c.passOn(0)
}

func (c *copier) work(tasks <-chan task) {
	var buffer []byte
	for t := range tasks {
		size := t.bytesOf(t.first, t.end)
		if buffer = slices.Grow(buffer, size); c.ctx.Err() == nil {
			if err := c.copy(t, buffer); err != nil {
				c.fail(err)
			}
		}
		c.bar.Add(int64(size))
		t.job.tasks.Done()
	}
}

func (c *copier) copy(t task, buffer []byte) (err error) {
	for ; t.first < t.end; t.first++ {
		if t.refs[t.first], err = c.writer.Find(t.origin(t.first)); t.refs[t.first] == 0 {
			break
		}
	}
	if err != nil || t.first == t.end {
		return err
	}
	buffer = buffer[:t.bytesOf(t.first, t.end)]
	if err := c.pace.wait(c.ctx, len(buffer)); err != nil {
		return err
	}
	if t.link.Embedded() {
		buffer = t.job.item.Data
	} else {
		if ok, err := c.volume.read(c.ctx, *t.link, t.first, buffer); !ok {
			return err
		}
		c.read.Add(int64(len(buffer)))
	}
	for chunk := range slices.Chunk(buffer, chunkBytes) {
		if t.refs[t.first], err = c.writer.Put(t.origin(t.first), chunk); err != nil {
			return err
		}
		t.first++
	}
	return nil
}
