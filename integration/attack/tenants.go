//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// tenant is a user who works all the time at a modest pace, one request after the other.
type tenant struct {
	name   string
	pause  time.Duration // the time between the starts of two requests
	size   int           // the size of each object
	delete bool          // the tenant lists and deletes, instead of reading
}

var tenants = []tenant{
	{name: "4 KiB", pause: 20 * time.Millisecond, size: 4 << 10},
	{name: "1 MiB", pause: 100 * time.Millisecond, size: 1 << 20},
	{name: "lists", pause: 40 * time.Millisecond, size: 1 << 10, delete: true},
}

const (
	// timeout is how long a tenant waits for a reply before it counts an error.
	timeout = 30 * time.Second
	// After perConnection requests a tenant opens a new connection, because some attacks hinder
	// only new connections.
	perConnection = 10
)

// notice is what a tenant has experienced during an attack.
type notice struct {
	replies int     // the successful replies before the end of the attack
	rate    float64 // the successful replies per second
	waits   []time.Duration
	errors  int
	last    string // the text of the last error
}

// at returns the quantile q of the waits.
func (n *notice) at(q float64) time.Duration {
	if len(n.waits) == 0 {
		return 0
	}
	slices.Sort(n.waits)
	return n.waits[int(q*float64(len(n.waits)-1))]
}

// requests returns the signed request that creates the tenant's bucket, and the requests that the
// tenant then repeats. These upload 16 objects. Each upload is followed by a read of the object or,
// if t.delete is set, by a listing and the object's deletion.
func (t tenant) requests(c client) (bucket []byte, all [][]byte) {
	name := fmt.Sprintf("/tenant-%x", t.size)
	body := make([]byte, t.size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(body) // it does not fail
	for i := range 16 {
		key := fmt.Sprintf("%s/%d/object", name, i)
		all = append(all, c.sign("PUT", key, body))
		if t.delete {
			all = append(all, c.sign("GET", name+"?delimiter=%2F&list-type=2", nil), c.sign("DELETE", key, nil))
		} else {
			all = append(all, c.sign("GET", key, nil))
		}
	}
	return c.sign("PUT", name, nil), all
}

// work sends the requests in a loop until ctx is cancelled, and returns the tenant's waiting times,
// successes and errors. It waits for the reply to the last request.
func (t tenant) work(ctx context.Context, c client, requests [][]byte) (n notice) {
	var k *conn // nil while the tenant has no connection
	defer func() {
		if k != nil {
			_ = k.Close()
		}
	}()
	next := time.Now()
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(time.Until(next))
		now := time.Now()
		next = now.Add(t.pause)

		// Send the next request, on a new connection if there is none.
		status := 0
		ended := true // whether the connection can't be used again
		var err error
		if k == nil {
			k, err = c.dial(c.Endpoint)
		}
		if err == nil {
			// Ignore the error. If the connection is broken, the request below fails too.
			_ = k.SetDeadline(now.Add(timeout))
			status, ended, err = k.do(requests[i%len(requests)])
		}
		n.waits = append(n.waits, time.Since(now))
		if err != nil || status/100 != 2 {
			n.errors++
			n.last = fmt.Sprintf("status %d", status)
			if err != nil {
				n.last = err.Error()
			}
		} else if ctx.Err() == nil {
			n.replies++
		}
		// Open a new connection after every perConnection requests.
		isUsedUp := ended || i%perConnection == perConnection-1
		if k != nil && isUsedUp {
			_ = k.Close()
			k = nil
		}
	}
	return n
}

// prepareTenants creates the buckets of all tenants. It returns the function work, which starts the
// tenants and returns the function stop. stop ends their work, and returns what each tenant has
// experienced.
func prepareTenants(s *server, proxied bool) (work func() (stop func() []notice), err error) {
	clients := make([]client, len(tenants))
	requests := make([][][]byte, len(tenants))
	for i, t := range tenants {
		clients[i] = client{Endpoint: s.endpoint, User: s.users[i], Address: tenantsAddress, Proxied: proxied}
		var bucket []byte
		bucket, requests[i] = t.requests(clients[i])
		if err := clients[i].once(bucket); err != nil {
			return nil, fmt.Errorf("make the bucket of a tenant: %w", err)
		}
	}
	return func() func() []notice {
		ctx, cancel := context.WithCancel(context.Background())
		notices := make([]notice, len(tenants))
		begun := time.Now()
		var working sync.WaitGroup
		for i, t := range tenants {
			working.Go(func() { notices[i] = t.work(ctx, clients[i], requests[i]) })
		}
		return func() []notice {
			cancel()
			took := time.Since(begun).Seconds()
			working.Wait()
			for i := range notices {
				notices[i].rate = float64(notices[i].replies) / took
			}
			return notices
		}
	}, nil
}
