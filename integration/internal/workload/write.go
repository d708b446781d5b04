package workload

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
)

// Write lets some clients of each gateway write, overwrite and delete objects without a pause. As
// soon as the given number of changes is acknowledged, the client that got the last answer calls
// cut, while the other clients go on. If a request fails before that, Write returns its error and
// does not call cut.
func (w *Workload) Write(ctx context.Context, clients, changes int, cut func()) error {
	w.runs++
	clients *= len(w.gateways)
	for len(w.written) < clients {
		w.written = append(w.written, nil)
	}
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	var result error
	var ending sync.Once
	var acknowledged atomic.Int64
	var working sync.WaitGroup
	for n := range clients {
		c := w.client(n%len(w.gateways), uint64(w.runs)<<16|uint64(n))
		working.Go(func() {
			var err error
			for err == nil {
				err = c.changeOne(ctx, n, &w.written[n])
				if err == nil && acknowledged.Add(1) == int64(changes) {
					ending.Do(cut)
					break
				}
			}
			// This does nothing after the cut, when requests are expected to fail.
			ending.Do(func() { result = err })
			abandon()
		})
	}
	working.Wait()
	return result
}

// changeOne writes a new key, or overwrites or deletes one of the keys that this client has used.
func (c *client) changeOne(ctx context.Context, number int, keys *[]object) error {
	pick := c.rng.IntN(100)
	if pick < 60 || len(*keys) == 0 {
		o := object{Buckets[c.rng.IntN(len(Buckets))], fmt.Sprintf("writer%d/%d", number, len(*keys))}
		*keys = append(*keys, o)
		return c.putAnySize(ctx, o)
	}
	o := (*keys)[c.rng.IntN(len(*keys))]
	if pick < 80 {
		return c.putAnySize(ctx, o)
	}
	return c.delete(ctx, o)
}

// putAnySize writes an object with one request, or in parts. A few objects are so large that an
// object server gets them in several pieces.
func (c *client) putAnySize(ctx context.Context, o object) error {
	switch pick := c.rng.IntN(100); {
	case pick < 10:
		return c.putParts(ctx, o, step{kind: put})
	case pick < 11:
		return c.put(ctx, o, c.random(largeBytes/2+c.rng.IntN(largeBytes/2)), step{kind: put})
	}
	return c.put(ctx, o, c.body(), step{kind: put})
}
