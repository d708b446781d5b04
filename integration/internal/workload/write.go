package workload

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
)

// Write lets the given number of clients for each gateway write, overwrite and delete objects
// without a pause. As soon as the given number of changes is acknowledged, the client that got the
// last answer calls cut, which should cut the power. The other clients go on meanwhile. If a
// request fails before that, Write returns its error and does not call cut.
func (w *Workload) Write(ctx context.Context, clients, changes int, cut func()) error {
	w.runs++
	clients *= len(w.gateways)
	// Each client gets a list of its keys, which it keeps for later calls of Write.
	for len(w.written) < clients {
		w.written = append(w.written, nil)
	}
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	var result error
	var ending sync.Once // runs whichever comes first: the cut, or the recording of a failure
	var acknowledged atomic.Int64
	var working sync.WaitGroup
	for n := range clients {
		// Each client of each run gets its own stream of random numbers.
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
			// Record the error only if it came before the cut. After the cut, requests are expected
			// to fail.
			ending.Do(func() { result = err })
			abandon()
		})
	}
	working.Wait()
	return result
}

// changeOne writes a new key, or overwrites or deletes one of the keys that this client has used.
// The parameter "number" identifies the client in the names of its keys. The slice "keys" has the
// keys used so far, and changeOne appends each new key to it.
func (c *client) changeOne(ctx context.Context, number int, keys *[]object) error {
	// Of 100 changes, 60 write a new key, 20 overwrite an old one, and 20 delete an old one.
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
	// Of 100 objects, 10 are uploaded in parts, and one has between 8 and 16 MiB.
	switch pick := c.rng.IntN(100); {
	case pick < 10:
		return c.putParts(ctx, o, step{kind: put})
	case pick < 11:
		return c.put(ctx, o, c.random(largeBytes/2+c.rng.IntN(largeBytes/2)), step{kind: put})
	}
	return c.put(ctx, o, c.body(), step{kind: put})
}
