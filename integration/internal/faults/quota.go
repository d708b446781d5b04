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
	quotaRoom    = 32 << 20 // free space when the limit is set
	quotaDeletes = 40       // objects that are deleted while the quota is full
	quotaReads   = 20       // objects that are read while the quota is far exceeded
)

// fillQuota fills the quota of ostor's directory. Deletes must go on then. After that it sets the
// limit far below the used space for 30 s, because some file systems then refuse every write, even
// an overwrite. Reads must go on then.
func (x *Trial) fillQuota() {
	for n := range quotaDeletes + quotaReads {
		must.Succeed(x.t, x.Load.Put(x.t.Context(), n%len(x.Hosts), quotaKey(n), 1000+n%2*10_000))
	}
	dir := x.victim.Dir()
	used, err := x.storage().Used(dir)
	must.Succeed(x.t, err)
	must.Succeed(x.t, x.storage().SetQuota(dir, used+quotaRoom))
	x.writeUntilFull()

	end := time.Now().Add(time.Minute)
	for n := range quotaDeletes {
		x.insist("a delete on a full quota", time.Until(end), func(ctx context.Context, gateway int) error {
			return x.Load.Delete(ctx, gateway, quotaKey(n))
		})
	}

	must.Succeed(x.t, x.storage().SetQuota(dir, 1))
	end = time.Now().Add(30 * time.Second)
	for n := 0; time.Now().Before(end); n++ {
		x.insist("a read on an exceeded quota", 10*time.Second, func(ctx context.Context, gateway int) error {
			return x.Load.Get(ctx, gateway, quotaKey(quotaDeletes+n%quotaReads))
		})
		time.Sleep(200 * time.Millisecond)
	}
	must.Succeed(x.t, x.storage().SetQuota(dir, 0))
}

func quotaKey(n int) string { return fmt.Sprintf("quota%d/key", n) }

func (x *Trial) writeUntilFull() {
	for n := range 1 << 10 {
		full := false
		x.insist("a write, or its refusal", rig.Timeout, func(ctx context.Context, gateway int) error {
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

// insist sends a request to one gateway after the other until it succeeds.
func (x *Trial) insist(what string, timeout time.Duration, request func(ctx context.Context, gateway int) error) {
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
