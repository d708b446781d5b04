package main

import (
	"crypto/sha256"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"ostor/internal/testkit/must"
)

// A row stops after its limit of uploads, long before its time is up. No MiB of these uploads
// equals another, so no server can deduplicate them.
func TestUploadsAreBoundedAndUnique(t *testing.T) {
	var mu sync.Mutex
	blocks := map[[sha256.Size]byte]bool{}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		for block := range slices.Chunk(body, 1<<20) {
			blocks[sha256.Sum256(block)] = true
		}
	}))
	defer server.Close()
	c := config{endpoint: server.URL}
	res, err := measure(c, newClient(c), row{op: "PUT", size: 2 << 20, conns: 2, time: time.Minute, uploads: 5,
		warm: true})
	must.Succeed(t, err)
	// Five uploads of 2 MiB have ten blocks of 1 MiB.
	if res.ops != 5 || len(blocks) != 10 {
		t.Errorf("%d uploads with %d different blocks, want 5 with 10", res.ops, len(blocks))
	}
}

// medianRatio divides the values of each round first, and takes the median of these ratios: 3, 2
// and 0.5. The ratio of the two medians would be 0.8.
func TestMedianRatioPairsRounds(t *testing.T) {
	a := []float64{30, 2, 8}
	b := []float64{10, 1, 16}
	if got := median(a); got != 8 {
		t.Errorf("median %v, want 8", got)
	}
	if got := medianRatio(a, b); got != 2 {
		t.Errorf("ratio %v, want 2", got)
	}
}
