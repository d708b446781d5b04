//go:build linux

package upgrade

import (
	"fmt"
	"regexp"
	"syscall"
	"testing"

	"ostor/integration/internal/rig"
)

// TestSlowMount upgrades a store on a FUSE mount whose writes are so slow that large objects are
// striped.
func TestSlowMount(t *testing.T) {
	rig.NeedFUSE(t)
	eachRelease(t, "0.4.0", func(s *store) {
		simulator := rig.MountSimulator(s.T, rig.SimulatorOptions{
			Program: rig.TodayWithFUSE(s).Path("ostor-fuse"),
			Source:  s.path("source"),
			Mounts:  []string{s.path(s.folder, "disk")},
			Control: s.path("control"),
			Flags:   []string{"--fast-sync"},
		})
		// Delay each write to a pool file by 5 ms.
		simulator.Ctl("fail --host 0 --ops write --name pool-* --delay-ms 5")
		s.host = &serve{}
		s.fill([]feature{{name: "stripes", since: "0.4.0", fill: stripes}}, syscall.SIGKILL)
		s.upgrade(syscall.SIGKILL)

		// The objects must also survive a rebuild of the object servers' records. A rebuild reads
		// the headers of the blocks, which do not say that their object is striped.
		s.rig.Run("ostor-ctl", "fsck", s.mount(), "--rebuild")
		s.host.start(s)
		s.compare("after a rebuild")
		s.host.stop(s, syscall.SIGTERM)
	})
}

// stripes stores an object that consists only of stripes, an object that begins with whole blocks,
// and a copy that shares some stripes with its source.
func stripes(c client) checkAfterUpgrade {
	c.createBucket()
	short := c.putStriped("short", 3<<20)
	long := c.putStriped("long", 33<<20)
	part := c.begin("range")
	part.add(1, "", c.source("short"), "X-Amz-Copy-Source-Range: bytes=1000000-2199999")
	part.complete()
	c.askAll(bucketListing, "short", "long", "range")
	// This range spans the border at 16 MiB, where the whole blocks end and the stripes begin.
	c.ask(206, "GET long", fmt.Sprintf("Range: bytes=%d-%d", 15<<20, 18<<20))
	return func() {
		// The copies must keep their stripes after the sources are deleted, and a new object has
		// been written.
		c.put("copy", "", c.source("long"))
		c.delete("long")
		c.delete("short")
		added := c.putStriped("new", 4<<20)
		c.wantContent("new", added)
		c.wantContent("copy", long)
		c.wantContent("range", short[1_000_000:2_200_000])
		c.askAll("new", "copy")
	}
}

// putStriped uploads an object again and again until it is stored in stripes, and returns its
// content. An object server stripes only after it has noticed that its mount is slow. The object is
// a little larger than size, and differs in size between the rounds, so that its size identifies
// its record in a dump.
func (c client) putStriped(key string, size int) string {
	c.Helper()
	// The names of the two rounds differ in length, so len(c.round) gives each round its own size.
	body := content(c.name()+key, size+1000+len(c.round))
	record := regexp.MustCompile(fmt.Sprintf(`: %d bytes, .* extents, striped`, len(body)))
	wait.Until(c.T, "a record like "+record.String(), func() bool {
		c.put(key, body)
		var dump string
		// Retry the dump, which fails if a running server removes a file meanwhile.
		wait.For(c.T, "a dump", func() (err error) {
			const objectServers = "10*" // the id of each object server begins with 10
			dump, err = c.store.dump(objectServers)
			return err
		})
		return record.MatchString(dump)
	})
	return body
}
