package backup

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A backup must tell a lost object from an unreachable server. If it waited for a lost object, one
// bad disk would stop all backups. If it gave up on a server that restarts, the snapshot would lack
// objects that are fine.
//
//  1. A server that does not answer is retried for volume.retryPeriod. Then the backup fails, and
//     nothing counts as lost.
//  2. If a server says that an object is missing or corrupt, the object counts as lost at once.
//  3. If a server answers for an object but fails to read it, the read is tried a second time. It
//     is also retried until volume.grace has passed since the server's first such failure, so that
//     its mount can recover.
//  4. When all reads of a server have timed out for volume.retryPeriod, its other objects count as
//     lost without a try.
//  5. If a server is fetching an object's damaged bytes from a backup, the read is retried for
//     volume.retryPeriod. Then the object counts as lost.

// errLost says that an object server is running, but cannot return the right bytes of an object.
var errLost = errors.New("the store cannot read it")

// orLost returns errLost in place of an error that a retry cannot change, and any other error as it
// is.
func orLost(err error) error {
	if kind := fault.KindOf(err); kind == fault.NotFound || kind == fault.Corrupt || kind == fault.Invalid ||
		kind == fault.Repairing {
		return errLost
	}
	return err
}

// sumOf returns the CRC32C that the server has kept since the upload of an object.
func (v *volume) sumOf(ctx context.Context, l cluster.Link) (sum uint32, err error) {
	err = v.withRetries(ctx, func() error {
		server, err := v.objects.ObjectServer(l.Server)
		if err != nil {
			return err
		}
		info, err := server.StatObject(ctx, l.Object)
		sum = info.CRC32C
		return err
	})
	return sum, orLost(err)
}

// read fills buffer with the bytes of an object, beginning at the given chunk. It does not verify
// them. It waits for a server that is down, but returns errLost if the server answers and cannot
// read the object.
func (v *volume) read(ctx context.Context, l cluster.Link, chunk int, buffer []byte) error {
	// "trouble" records the failed reads of this server, for all its objects. orLost turns each
	// error that a retry cannot change into errLost.
	trouble := v.troubleOf(l.Server)
	failures := 0
	return orLost(v.withRetries(ctx, func() error {
		server, err := v.objects.ObjectServer(l.Server)
		if err != nil {
			return err
		}
		// Give the object up at once if the server's reads have only timed out for the whole retry
		// period. Trying each of its objects would take days.
		if trouble.hangs(v.retryPeriod) {
			return errLost
		}
		begun := time.Now()
		into := bytes.NewBuffer(buffer[:0])
		offset := int64(chunk) * chunkBytes
		err = server.ReadObject(discovery.WithoutRetries(ctx), l.Object, offset, int64(len(buffer)), into)
		switch {
		case err == nil && into.Len() == len(buffer):
			trouble.worked()
			return nil
		case ctx.Err() != nil || fault.KindOf(err) == fault.Busy || errors.Is(orLost(err), errLost):
			// These errors need no diagnosis: the caller has given up, the server is only busy, or
			// it has said that the object is lost.
			return err
		}

		// The read has failed. Ask for the object's size, to find out whether the server answers at
		// all.
		if _, err := server.StatObject(ctx, l.Object); err != nil {
			return err
		}
		// Always try a second time, because the server may have restarted after the first failure.
		// Also go on trying for the time v.grace, so that the server's mount can recover. That time
		// is counted once for the server, and not for each object.
		failures++
		if trouble.failed(begun) > v.grace && failures > 1 {
			return errLost
		}
		return fault.New(fault.Unavailable, "object server %s cannot read object %s: %v", l.Server, l.Object, err)
	}))
}

// readAll reads a whole object, and passes each chunk to use. It returns errLost unless the chunks
// together match the server's checksum. buffer must hold the whole object, or at least one chunk.
func (v *volume) readAll(ctx context.Context, o *object, buffer []byte, use func(chunk int, data []byte) error) error {
	want, err := v.sumOf(ctx, *o.link)
	if err != nil {
		return err
	}
	sum := uint32(0)
	step := max(len(buffer)/chunkBytes, 1)
	for first := 0; first < chunksOf(o.size); first += step {
		data := buffer[:o.bytesOf(first, first+step)]
		if err := v.read(ctx, *o.link, first, data); err != nil {
			return err
		}
		sum = checksum.Update(sum, data)
		// Pass the chunks in the buffer on, one by one.
		for i := 0; i*chunkBytes < len(data); i++ {
			if err := use(first+i, data[i*chunkBytes:min((i+1)*chunkBytes, len(data))]); err != nil {
				return err
			}
		}
	}
	if sum != want {
		return errLost
	}
	return nil
}

// trouble tracks the reads that have failed at one object server although the server answered.
type trouble struct {
	mu        sync.Mutex
	first     time.Time // when the first failed read began
	slowSince time.Time // when the first slow failure after the last success began
	slowUntil time.Time // when the last slow failure ended
}

// troubleOf returns the record of an object server's failed reads, and creates it at the first
// call.
func (v *volume) troubleOf(server cluster.ServiceID) *trouble {
	t, ok := v.troubles.Load(server)
	if !ok {
		t, _ = v.troubles.LoadOrStore(server, &trouble{})
	}
	return t.(*trouble)
}

// failed records the failure of a read that began at begun, and returns the time since the server's
// first failure.
func (t *trouble) failed(begun time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.first.IsZero() {
		t.first = begun
	}
	// A failure that has taken more than a second counts as a timeout.
	if time.Since(begun) > time.Second {
		t.slowUntil = time.Now()
		if t.slowSince.IsZero() {
			t.slowSince = begun
		}
	}
	return time.Since(t.first)
}

// worked records a successful read, which shows that the server does not hang.
func (t *trouble) worked() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.slowSince = time.Time{}
	t.slowUntil = time.Time{}
}

// hangs reports whether the server's reads have done nothing but time out for longer than limit.
// The caller then skips the server's other objects, because trying each would take days.
func (t *trouble) hangs(limit time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.slowUntil.Sub(t.slowSince) > limit
}
