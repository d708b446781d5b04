package gateway

import (
	"strings"
	"testing"

	"ostor/internal/cluster"
)

// twoClasses is a cluster with the storage classes 0 (STANDARD) and 1 (STANDARD_IA). It counts the
// objects that are placed in class 1.
type twoClasses struct {
	*fakeCluster
	placed int
}

func (c *twoClasses) HasClass(class uint8) bool { return class <= 1 }

// PlaceObject counts the objects that are placed in the storage class 1, the one besides STANDARD.
func (c *twoClasses) PlaceObject(class uint8, seed uint64) (cluster.ServiceID, error) {
	if class == 1 {
		c.placed++
	}
	return c.fakeCluster.PlaceObject(class, seed)
}

// TestStorageClass stores objects by PUT and by copy in a storage class that has its own servers. A
// test in integration/guide covers multipart uploads.
func TestStorageClass(t *testing.T) {
	t.Parallel()
	const nameServers, embedNothing = 2, -1
	s := newSite(t, nameServers)
	c := &twoClasses{fakeCluster: s.cluster}
	s.useCluster(c, embedNothing)
	cheap := []string{"X-Amz-Storage-Class: STANDARD_IA"}
	s.want(200, "", ask{method: "PUT", target: "/box"})

	// wantPlaced checks how many objects have gone to the servers of STANDARD_IA so far.
	wantPlaced := func(what string, want int) {
		t.Helper()
		if c.placed != want {
			t.Errorf("%s: %d objects are in class 1, want %d", what, c.placed, want)
		}
	}
	s.want(200, "", ask{method: "PUT", target: "/box/plain", body: "x"})
	wantPlaced("a plain object", 0)

	// Even if the name server may embed small objects, an object of another class than STANDARD
	// must go to an object server of its class.
	s.useCluster(c, cluster.MaxEmbeddedBytes)
	s.want(200, "", ask{method: "PUT", target: "/box/cheap", body: "tiny", header: cheap})
	s.useCluster(c, embedNothing)
	wantPlaced("a tiny object", 1)

	// HEAD and listings show the class, except that HEAD leaves out STANDARD.
	got := s.want(200, "", ask{method: "HEAD", target: "/box/cheap"})
	if got.header.Get("X-Amz-Storage-Class") != "STANDARD_IA" {
		t.Errorf("HEAD: %v", got.header)
	}
	got = s.want(200, "", ask{method: "HEAD", target: "/box/plain"})
	if got.header.Get("X-Amz-Storage-Class") != "" {
		t.Errorf("HEAD of class STANDARD: %v", got.header)
	}
	got = s.want(200, "", ask{method: "GET", target: "/box"})
	if !strings.Contains(got.body, "<StorageClass>STANDARD_IA</StorageClass>") {
		t.Errorf("the listing: %s", got.body)
	}

	// A copy gets the class of its request, and not that of its source.
	s.want(200, "", ask{method: "PUT", target: "/box/plain", header: append(cheap, "X-Amz-Copy-Source: /box/plain")})
	wantPlaced("an object copied to itself", 2)
	s.want(200, "", ask{method: "PUT", target: "/box/back", header: []string{"X-Amz-Copy-Source: /box/cheap"}})
	wantPlaced("a copy without a class", 2)

	// A class for which the cluster has no servers is refused.
	s.want(400, "InvalidStorageClass", ask{method: "PUT", target: "/box/x", body: "x",
		header: []string{"X-Amz-Storage-Class: ONEZONE_IA"}})
}
