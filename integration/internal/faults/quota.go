package faults

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

const (
	quotaRoom    = 32 << 20 // the bytes that are still free when the quota is set
	quotaDeletes = 40       // how many objects are deleted while the quota is full
	quotaReads   = 20       // how many objects are read while the quota is far exceeded
)

// fillQuota fills the quota of ostor's directory, and checks that deletes still work. It then sets
// the quota far below the used space for 30 s, and checks that reads still work. In that state some
// file systems refuse every write, even an overwrite.
func (x *Trial) fillQuota() {
	for n := range quotaDeletes + quotaReads {
		// The objects have 1,000 and 11,000 bytes in turn. A name server embeds the smaller ones,
		// and an object server stores the others.
		size := 1000 + (n%2)*10_000
		must.Succeed(x.t, x.Load.Put(x.t.Context(), n%len(x.Hosts), quotaKey(n), size))
	}

	// Set a quota that leaves little room, and fill that room.
	dir := x.victim.Dir()
	used, err := x.storage().Used(dir)
	must.Succeed(x.t, err)
	must.Succeed(x.t, x.storage().SetQuota(dir, used+quotaRoom))
	x.writeUntilFull()

	// All deletes together must succeed within a minute.
	end := time.Now().Add(time.Minute)
	for n := range quotaDeletes {
		x.retryOnGateways("a delete on a full quota", time.Until(end), func(ctx context.Context, gateway int) error {
			return x.Load.Delete(ctx, gateway, quotaKey(n))
		})
	}

	// Read the remaining objects while the quota is far exceeded.
	const oneByte, noLimit = 1, 0
	must.Succeed(x.t, x.storage().SetQuota(dir, oneByte))
	end = time.Now().Add(30 * time.Second)
	for n := 0; time.Now().Before(end); n++ {
		x.retryOnGateways("a read on an exceeded quota", 10*time.Second, func(ctx context.Context, gateway int) error {
			return x.Load.Get(ctx, gateway, quotaKey(quotaDeletes+n%quotaReads))
		})
		time.Sleep(200 * time.Millisecond)
	}
	must.Succeed(x.t, x.storage().SetQuota(dir, noLimit))
}

func quotaKey(n int) string { return fmt.Sprintf("quota%d/key", n) }

// writeUntilFull uploads objects of 1 MiB until a gateway answers 507 Insufficient Storage.
func (x *Trial) writeUntilFull() {
	const mostUploads = 1024
	for n := range mostUploads {
		full := false
		x.retryOnGateways("a write, or its refusal", rig.Timeout, func(ctx context.Context, gateway int) error {
			err := x.Load.Put(ctx, gateway, fmt.Sprint("quota/fill", n), 1<<20)
			full = harness.Status(err) == http.StatusInsufficientStorage
			if full {
				return nil
			}
			return err
		})
		if full {
			x.t.Logf("quota: full after %d MiB", n)
			return
		}
	}
	x.t.Fatal("the quota is not full after 1 GiB")
}

// retryOnGateways retries a request, each time with the next gateway, until it succeeds. The test
// fails after the timeout.
func (x *Trial) retryOnGateways(what string, timeout time.Duration,
	request func(ctx context.Context, gateway int) error) {
	ctx, cancel := context.WithTimeout(x.t.Context(), timeout)
	defer cancel()
	tries := 0
	err := harness.Within(timeout).Every(time.Second).Retry(ctx, func() error {
		tries++
		return request(ctx, tries%len(x.Hosts))
	})
	if err != nil {
		x.t.Fatalf("waited %v in vain for %s: %v", timeout, what, err)
	}
}
