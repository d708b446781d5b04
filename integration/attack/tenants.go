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
	pause  time.Duration // between the beginnings of two requests
	size   int           // of the objects
	delete bool          // it lists and deletes, instead of reading
}

var tenants = []tenant{
	{name: "4 KiB", pause: 20 * time.Millisecond, size: 4 << 10},
	{name: "1 MiB", pause: 100 * time.Millisecond, size: 1 << 20},
	{name: "lists", pause: 40 * time.Millisecond, size: 1 << 10, delete: true},
}

const (
	// timeout is how long a tenant waits for a reply before it counts an error.
	timeout = 30 * time.Second
	// After perConnection requests a tenant opens another connection, because some attacks only
	// hinder new ones.
	perConnection = 10
)

// notice is what a tenant noticed.
type notice struct {
	replies int     // before the end of the attack
	rate    float64 // of these replies, per second
	waits   []time.Duration
	errors  int
	last    string // error
}

// at returns the wait below which the share q of all waits lies.
func (n *notice) at(q float64) time.Duration {
	if len(n.waits) == 0 {
		return 0
	}
	slices.Sort(n.waits)
	return n.waits[int(q*float64(len(n.waits)-1))]
}

// requests returns a request that makes the bucket of a tenant, and the requests that the tenant
// then repeats.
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

// work sends requests until ctx ends. It waits for the last reply.
func (t tenant) work(ctx context.Context, c client, requests [][]byte) (n notice) {
	var k *conn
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
		status := 0
		ended := true
		err := error(nil)
		if k == nil {
			k, err = c.dial(c.Endpoint)
		}
		if err == nil {
			_ = k.SetDeadline(now.Add(timeout)) // do returns the error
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
		if k != nil && (ended || i%perConnection == perConnection-1) {
			_ = k.Close()
			k = nil
		}
	}
	return n
}

// moveIn makes the buckets of all tenants. work lets them work until stop is called, which returns
// what they noticed.
func moveIn(s *server, proxied bool) (work func() (stop func() []notice), err error) {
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
