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

// A backup must tell an object that is lost from a server that is away. If it waited for a lost
// object, one bad disk would stop all backups. If it gave up on a server that restarts, the
// snapshot would lack objects that are fine.
//
//  1. A server that does not answer gets volume.retryPeriod. Then the backup fails, and nothing
//     counts as lost.
//  2. A server that says that an object is missing or corrupt is believed at once.
//  3. A server that answers for an object but fails to read it gets a second try. Its mount gets
//     volume.grace, which counts once for the server and not for each object.
//  4. When the reads of a server have only timed out for volume.retryPeriod, its other objects
//     count as lost without a try.
//  5. A server that fetches damaged bytes from a backup gets volume.retryPeriod for them. Then the
//     object counts as lost.

// errLost says that an object server runs, and does not give the right bytes of an object.
var errLost = errors.New("the store cannot read it")

// orLost turns the errors that another try cannot change into errLost.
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

// read fills buffer with the bytes from a chunk on. Nothing has checked them yet. It waits for a
// server that is down, but not for one that answers and cannot read a file.
func (v *volume) read(ctx context.Context, l cluster.Link, chunk int, buffer []byte) error {
	trouble := v.troubleOf(l.Server)
	failures := 0
	return orLost(v.withRetries(ctx, func() error {
		server, err := v.objects.ObjectServer(l.Server)
		if err != nil {
			return err
		}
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
			return err
		}
		if _, err := server.StatObject(ctx, l.Object); err != nil {
			return err
		}
		// The server may have restarted after the first failure. Its mount gets some time too, but
		// not anew for each object.
		failures++
		if trouble.failed(begun) > v.grace && failures > 1 {
			return errLost
		}
		return fault.New(fault.Unavailable, "object server %s cannot read object %s: %v", l.Server, l.Object, err)
	}))
}

// readAll passes each chunk of an object to use, and returns errLost unless together they have the
// server's sum. buffer has room for the object, or for some chunks.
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

// trouble has the reads that have failed at one object server while it answered.
type trouble struct {
	mu        sync.Mutex
	first     time.Time
	slowSince time.Time // when the first slow failure after the last success began
	slowUntil time.Time
}

func (v *volume) troubleOf(server cluster.ServiceID) *trouble {
	t, ok := v.troubles.Load(server)
	if !ok {
		t, _ = v.troubles.LoadOrStore(server, &trouble{})
	}
	return t.(*trouble)
}

// failed returns the time since the first failure.
func (t *trouble) failed(begun time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.first.IsZero() {
		t.first = begun
	}
	if time.Since(begun) > time.Second {
		t.slowUntil = time.Now()
		if t.slowSince.IsZero() {
			t.slowSince = begun
		}
	}
	return time.Since(t.first)
}

func (t *trouble) worked() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.slowSince = time.Time{}
	t.slowUntil = time.Time{}
}

// hangs reports whether reads have only timed out for so long. Trying each object would take days.
func (t *trouble) hangs(limit time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.slowUntil.Sub(t.slowSince) > limit
}
