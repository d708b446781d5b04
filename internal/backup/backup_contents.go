package backup

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/nameserver"
)

// copier copies the contents of many entries to the repository concurrently. It then passes the
// entries to its callback "done", in the order in which they were added.
//
// The order matters, because the repository stores entries sorted by key. So entries wait in a
// queue of at most maxWaiting bytes. Small and large objects have separate workers, because small
// objects need many concurrent calls, and large objects need large buffers. Tiny objects of one
// server are read in one call.
type copier struct {
	*run
	volume *volume
	done   func(*repository.Entry, *nameserver.Item) error

	ctx          context.Context
	fail         context.CancelCauseFunc
	small, large chan []task                  // the queues of the workers for small and for large objects
	batches      map[cluster.ServiceID][]task // collects the tiny objects of each server until they are queued
	workers      sync.WaitGroup

	waiting      []*job // the entries not yet passed to the callback "done", the oldest first
	waitingBytes int
}

// job is an entry that waits for its contents.
type job struct {
	entry *repository.Entry
	item  *nameserver.Item
	tasks sync.WaitGroup
}

// bytes estimates the memory that a job takes.
func (j *job) bytes() int {
	// The numbers are rough. They allow for the structs, for the entry in its decoded form, and for
	// 16 bytes per blob.
	return 1024 + 4*len(j.entry.Value) + len(j.item.Data) + 16*len(j.entry.Blobs)
}

// task is a unit of work for a worker: the chunks of one object from first to end-1.
type task struct {
	job *job
	*transfer
	first, end int
}

// transfer is an object that is being copied into the repository. Whichever of its tasks ends last
// verifies the object.
type transfer struct {
	object
	tasks   atomic.Int32 // counts the tasks that have not ended
	checked bool         // the bytes were already compared with the checksum in the object's entry
}

const (
	smallBytes   = 256 << 10 // an object up to this size counts as small
	batchTasks   = 32        // how many tiny objects are read in one call
	tinyBytes    = cluster.MaxBatchBytes / batchTasks
	smallReaders = 32
	largeReaders = 4
	maxWaiting   = 4 << 20 // the most bytes that the queue of waiting entries may take
)

// startCopier starts the workers of a copier for the volume v. The parameter "done" is called for
// each entry once its contents are stored. The caller must call finish.
func startCopier(ctx context.Context, r *run, v *volume, done func(*repository.Entry, *nameserver.Item) error) *copier {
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

// add queues the copying of an entry's contents, which fills in e.Blobs. The blobs for bytes that
// the store has lost stay zero.
func (c *copier) add(e *repository.Entry, it *nameserver.Item) error {
	// Make room for one blob per chunk, unless the bytes are few enough to stay inside the entry.
	if len(it.Data) == 0 || len(it.Data) > inlineBytes {
		for _, size := range it.Objects {
			e.Blobs = append(e.Blobs, make([]repository.Blob, chunksOf(size))...)
		}
	}
	objects, err := objectsOf(it, e.Blobs)
	if err != nil {
		return err
	}

	// Divide each object into tasks of up to rangeChunks chunks, and queue these.
	j := &job{entry: e, item: it}
	for _, o := range objects {
		t := &transfer{object: o}
		// t.tasks counts the unfinished tasks of the object, and j.tasks those of the whole entry.
		t.tasks.Store(int32((len(o.blobs) + rangeChunks - 1) / rangeChunks))
		for first := 0; first < len(o.blobs); first += rangeChunks {
			j.tasks.Add(1)
			c.queue(task{j, t, first, min(first+rangeChunks, len(o.blobs))})
		}
	}

	// If too many entries are waiting, block until half of the queue is done.
	c.waiting = append(c.waiting, j)
	c.waitingBytes += j.bytes()
	if c.waitingBytes <= maxWaiting {
		return context.Cause(c.ctx)
	}
	// Tiny objects wait in batches that are not full yet. Hand these to the workers, or passOn
	// would wait for them forever.
	c.queueBatches()
	return c.passOn(maxWaiting / 2)
}

// queue hands a task to the workers for large or for small objects. It collects tiny objects until
// it has a full batch for one object server.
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

// queueBatches hands the collected batches of tiny objects to the workers, although they are not
// full.
func (c *copier) queueBatches() {
	for _, batch := range c.batches {
		c.small <- batch
	}
	clear(c.batches)
}

// passOn waits for the oldest entries and hands them to c.done, until the size of the queue in
// bytes is at most the parameter "leave".
func (c *copier) passOn(leave int) error {
	for c.waitingBytes > leave {
		j := c.waiting[0]
		j.tasks.Wait()
		if c.ctx.Err() != nil {
			break
		}
		c.waiting = c.waiting[1:]
		c.waitingBytes -= j.bytes()
		if err := c.done(j.entry, j.item); err != nil {
			c.fail(err)
		}
	}
	return context.Cause(c.ctx)
}

// finish waits for all entries, and stops the workers. It returns the error of a failed entry, or
// else cause.
func (c *copier) finish(cause error) error {
	// Cancel the copier's context on return, to free its resources.
	defer c.fail(nil)
	c.queueBatches()
	close(c.small)
	close(c.large)
	c.workers.Wait()
	if err := c.passOn(0); err != nil {
		return err
	}
	return cause
}

// work is the loop of one worker. After a failure it copies nothing more, but still marks the tasks
// as done, so that nobody waits for them.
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

// copy stores the chunks of a batch that the repository lacks. All tasks of the batch belong to one
// object server.
func (c *copier) copy(batch []task, buffer *[]byte) error {
	missing, size, err := c.missing(batch)
	if err != nil {
		return err
	}
	if err := c.pace.wait(c.ctx, size); err != nil {
		return err
	}

	// Try to read all missing chunks with one call. The variable "filled" starts at the number of
	// bytes that this call has delivered, and each task subtracts its size. So it is negative for
	// the tasks that c.store must read itself.
	*buffer = slices.Grow(*buffer, size)
	rest := (*buffer)[:size]
	filled := c.readTogether(missing, rest)
	for _, t := range missing {
		data := rest[:t.bytesOf(t.first, t.end)]
		rest = rest[len(data):]
		filled -= len(data)
		if err := c.store(t, data, filled >= 0); err != nil && !errors.Is(err, errLost) {
			return err
		}
	}

	// Verify each object that has no unfinished task left, unless c.store has verified it already.
	// If an object turns out to be lost, set all its blobs to the zero value.
	for _, t := range batch {
		if t.tasks.Add(-1) > 0 || t.checked {
			continue
		}
		if err := c.check(&t.object, buffer); errors.Is(err, errLost) {
			clear(t.blobs)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// missing fills in the blobs that the repository already has, and returns the remaining tasks with
// their total size. It finds these blobs by their source id, without reading the object. That is
// how an interrupted backup continues. The method check later compares them with the object
// server's checksum.
func (c *copier) missing(batch []task) (rest []task, size int, err error) {
	for _, t := range batch {
		for ; t.first < t.end && !t.link.Embedded(); t.first++ {
			t.blobs[t.first], err = c.writer.Find(t.sourceID(t.first))
			if err != nil {
				return nil, 0, err
			}
			if t.blobs[t.first].Ref == 0 {
				// The repository lacks this chunk, so the task begins here.
				break
			}
		}
		if t.first < t.end {
			rest = append(rest, t)
			size += t.bytesOf(t.first, t.end)
		}
	}
	return rest, size, nil
}

// readTogether reads the objects of a batch into p with one call, and returns how many bytes it has
// filled. It ignores errors, because the caller reads the remaining objects one by one, and gets
// any error then.
func (c *copier) readTogether(batch []task, p []byte) int {
	if len(batch) <= 1 || batch[0].link.Embedded() {
		return 0
	}
	server, err := c.volume.objects.ObjectServer(batch[0].link.Server)
	if err != nil {
		return 0
	}
	objects := make([]cluster.SizedObject, len(batch))
	for i, t := range batch {
		objects[i] = cluster.SizedObject{ID: t.link.Object, Size: t.size}
	}
	read, err := cluster.ReadObjects(c.ctx, server, objects, p)
	if err != nil {
		return 0
	}
	return read
}

// store saves the chunks of a task in the repository. It first reads them into data, unless the
// parameter "filled" says that data has them already.
func (c *copier) store(t task, data []byte, filled bool) (err error) {
	uploadSum := checksumOf(t.job.item)
	if t.link.Embedded() {
		// The name server has sent the bytes together with the entry.
		data = t.job.item.Data
		t.checked = true
		if !uploadSum.allows(data) {
			return errLost
		}
	} else {
		c.read.Add(int64(len(data)))
		if !filled {
			if err := c.volume.read(c.ctx, *t.link, t.first, data); err != nil {
				return err
			}
		}
		// For a small object, computing the checksum here is cheaper than asking the server for its
		// sum.
		if t.size <= smallBytes {
			t.checked = uploadSum.confirms(data)
		}
	}
	for chunk := range slices.Chunk(data, chunkBytes) {
		t.blobs[t.first], err = c.writer.Put(t.sourceID(t.first), chunk)
		if err != nil {
			return err
		}
		t.first++
	}
	return nil
}

// check compares the blobs of an object with the checksum that its server has kept since the
// upload. If they differ, it trusts neither the index nor the earlier read. It reads the object
// again, and saves it once more.
func (c *copier) check(o *object, buffer *[]byte) error {
	if o.lacks() {
		return errLost
	}
	want, err := c.volume.sumOf(c.ctx, *o.link)
	if err != nil || o.sum() == want {
		return err
	}

	// The checksums differ, so copy the whole object again.
	size := o.bytesOf(0, rangeChunks)
	*buffer = slices.Grow(*buffer, size)
	return c.volume.readAll(c.ctx, o, (*buffer)[:size], func(i int, data []byte) (err error) {
		o.blobs[i], err = c.writer.Put(o.sourceID(i), data)
		if err != nil {
			return err
		}
		return c.countRead(c.ctx, len(data))
	})
}
