package fullbackup

import (
	"context"
	"slices"
	"sync"

	"ostor/internal/archive"
	"ostor/internal/cluster"
	"ostor/nameserver"
)

// copier stores the contents of entries, many at a time, and passes the entries on in their order.
type copier struct {
	*run
	volume *volume
	done   func(*archive.Entry, *nameserver.Item) error

	ctx          context.Context
	fail         context.CancelCauseFunc
	small, large chan []task
	batches      map[cluster.ServiceID][]task // of tiny objects, not yet queued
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
	batchTasks   = 32
	tinyBytes    = cluster.MaxBatchBytes / batchTasks
	smallReaders = 32
	largeReaders = 4
	maxWaiting   = 4 << 20
)

func startCopier(ctx context.Context, r *run, v *volume, done func(*archive.Entry, *nameserver.Item) error) *copier {
	c := &copier{run: r, volume: v, done: done, small: make(chan []task, smallReaders),
		large: make(chan []task, largeReaders), batches: map[cluster.ServiceID][]task{}}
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
		for first := 0; first < len(o.refs); first += rangeChunks {
			j.tasks.Add(1)
			c.queue(task{j, o, first, min(first+rangeChunks, len(o.refs))})
		}
	}
	c.waiting, c.waitingBytes = append(c.waiting, j), c.waitingBytes+j.bytes()
	if c.waitingBytes <= maxWaiting {
		return context.Cause(c.ctx)
	}
	c.queueBatches()
	return c.passOn(maxWaiting / 2)
}

func (c *copier) queue(t task) {
	switch batch := c.batches[t.link.Server]; {
	case t.size > smallBytes:
		c.large <- []task{t}
	case t.size > tinyBytes:
		c.small <- []task{t}
	case len(batch) == batchTasks-1:
		c.small <- append(batch, t)
		delete(c.batches, t.link.Server)
	default:
		c.batches[t.link.Server] = append(batch, t)
	}
}

func (c *copier) queueBatches() {
	for _, batch := range c.batches {
		c.small <- batch
	}
	clear(c.batches)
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
	c.queueBatches()
	close(c.small)
	close(c.large)
	c.workers.Wait()
	return c.passOn(0)
}

func (c *copier) work(batches <-chan []task) {
	var buffer []byte
	for batch := range batches {
		if c.ctx.Err() == nil {
			if err := c.copy(batch, &buffer); err != nil {
				c.fail(err)
			}
		}
		for _, t := range batch {
			c.bar.Add(int64(t.bytesOf(t.first, t.end)))
			t.job.tasks.Done()
		}
	}
}

// copy stores what the archive lacks of some tasks of one server.
func (c *copier) copy(batch []task, buffer *[]byte) error {
	batch, size, err := c.missing(batch)
	if err != nil || len(batch) == 0 {
		return err
	}
	if err := c.pace.wait(c.ctx, size); err != nil {
		return err
	}
	*buffer = slices.Grow(*buffer, size)
	rest := (*buffer)[:size]
	filled := c.readTogether(batch, rest)
	for _, t := range batch {
		data, ok := rest[:t.bytesOf(t.first, t.end)], true
		if rest, filled = rest[len(data):], filled-len(data); t.link.Embedded() {
			data = t.job.item.Data
		} else if c.read.Add(int64(len(data))); filled < 0 {
			ok, err = c.volume.read(c.ctx, *t.link, t.first, data)
		}
		if ok {
			err = c.store(t, data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// missing fills in the blobs that exist, and returns the remaining tasks with their size.
func (c *copier) missing(batch []task) (rest []task, size int, err error) {
	for _, t := range batch {
		for ; t.first < t.end && err == nil; t.first++ {
			if t.refs[t.first], err = c.writer.Find(t.origin(t.first)); t.refs[t.first] == 0 {
				rest, size = append(rest, t), size+t.bytesOf(t.first, t.end)
				break
			}
		}
	}
	return rest, size, err
}

// readTogether returns how much of p it has filled. Reading the rest one by one shows any error.
func (c *copier) readTogether(batch []task, p []byte) int {
	if len(batch) == 1 || batch[0].link.Embedded() {
		return 0
	}
	server, err := c.volume.ObjectServer(batch[0].link.Server)
	if err != nil {
		return 0
	}
	objects := make([]cluster.SizedObject, len(batch))
	for i, t := range batch {
		objects[i] = cluster.SizedObject{ID: t.link.Object, Size: t.size}
	}
	read, _ := cluster.ReadObjects(c.ctx, server, objects, p)
	return read
}

func (c *copier) store(t task, data []byte) (err error) {
	for chunk := range slices.Chunk(data, chunkBytes) {
		if t.refs[t.first], err = c.writer.Put(t.origin(t.first), chunk); err != nil {
			return err
		}
		t.first++
	}
	return nil
}
