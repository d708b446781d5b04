package gateway

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/internal/conn"
	"ostor/gateway/s3"
)

// keyWatch ends an upload or a download when the operator disables its access key, user or
// account. A thief could otherwise go on for days, or finish a slow request after the operator has
// cleaned up.
//
// As at Amazon, a transfer outlives an access key that expires or is deleted. So the usual rotation
// of keys breaks no transfer.
type keyWatch struct {
	lookup s3.Lookup
	key    string       // the access key, or for a temporary key the permanent one that made it
	next   atomic.Int64 // when to check the key again, on the clock of conn.Elapsed
}

// watchKey starts to watch the key of a request whose signature is verified.
func (c *call) watchKey() {
	if c.sig == nil {
		return
	}
	w := &c.keyWatch
	w.key = c.sig.Credential.AccessKey
	if c.sig.Credential.Temporary {
		w.key = c.sig.Credential.Parent
	}
	if w.key == "" {
		return
	}
	w.lookup = c.g.lookup
	w.next.Store(int64(conn.Elapsed() + recheckEvery))

	// Let the reads of the body and the writes of the reply check the key from time to time.
	c.body.Guard = w
	c.w.guard = w
}

// Check returns an error if the operator has disabled the access key. It looks the key up at most
// once in recheckEvery. If that lookup fails, the transfer goes on.
func (w *keyWatch) Check() error {
	now := conn.Elapsed()
	if int64(now) < w.next.Load() {
		return nil
	}
	// After the timeout, the lookup goes on in the background, so a later check finds its answer.
	ctx, cancel := context.WithTimeout(context.Background(), keyWait)
	defer cancel()
	_, err := w.lookup(ctx, w.key)
	if refused, ok := errors.AsType[*account.KeyError](err); ok && refused.Locked {
		return err
	}
	w.next.Store(int64(now + recheckEvery))
	return nil
}

// keyWait is how long a transfer pauses at most while its key is looked up.
const keyWait = 100 * time.Millisecond
