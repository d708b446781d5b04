//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// background starts a command of mc that runs until it is killed.
func (w *twin) background(line string) *harness.Process {
	return harness.Start(w.t, w.mc(line), syscall.SIGKILL)
}

// writeSentinel writes the object box/mark-NAME again and again, until p, an mc that watches the
// server, has printed that name. This is needed because mc does not say when it has connected, and
// because some builds of MinIO send an event only when others follow.
func (w *twin) writeSentinel(p *harness.Process, name string) {
	w.t.Helper()
	rig.Wait.Until(w.t, name, func() bool {
		w.do("cp src/a.txt s/box/mark-" + name)
		return strings.Contains(p.Printed(), "mark-"+name)
	})
}

// TestMinIOWatch checks that `mc watch` prints the same events for ostor as for MinIO.
func TestMinIOWatch(t *testing.T) {
	t.Parallel()
	// events changes objects on a server while one mc watches a bucket and another watches all
	// buckets. It returns the events that they have printed.
	events := func(w *twin) (all []string) {
		w.do("mb s/box", "mb --with-lock s/lock")
		watchers := []*harness.Process{w.background("watch --json s/box"), w.background("watch --json s")}
		for _, p := range watchers {
			w.writeSentinel(p, "begin")
		}
		w.do("cp src/a.txt s/box/d/ü+%41&", "cp src/dir/b.csv s/box/b", "tag set s/box/b a=b", "tag remove s/box/b",
			"rm s/box/b", "cp src/a.txt s/lock/k", "legalhold set s/lock/k", "retention set governance 1d s/lock/k",
			"rm s/lock/k", "od if=/dev/zero of=s/box/parts size=5MiB parts=2")
		for _, p := range watchers {
			w.writeSentinel(p, "end")
			p.Kill()
			for line := range strings.Lines(p.Printed()) {
				var e struct {
					Events struct {
						Type, Path string
						Size       int
					}
				}
				// Leave out the events of writeSentinel's objects, and those of reads.
				if !strings.Contains(line, "mark-") && !strings.Contains(line, "ObjectAccessed") {
					must.Succeed(t, json.Unmarshal([]byte(line), &e))
					all = append(all, w.normalise(fmt.Sprint(e.Events)))
				}
			}
		}
		return all
	}
	got := events(newTwin(t).start("ostor"))
	want := events(newTwin(t).start("minio"))
	// The number of events is checked too, because two empty lists would also be equal.
	if len(got) != 16 || !slices.Equal(got, want) {
		t.Errorf("ostor:\n%s\nMinIO:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestMinIOMirror copies all buckets of an ostor to a MinIO with `mc mirror --watch`. mc watches
// one gateway, while the writes go to a gateway in another process.
func TestMinIOMirror(t *testing.T) {
	t.Parallel()
	w := newTwin(t).start("ostor")
	to := newTwin(t).start("minio")

	// Start a second gateway on the same store. gateway is a copy of w with that address.
	store := programs(t).NewStore(t)
	store.Dir = w.Dir + "/data"
	store.LocalDir = w.Dir + "/local"
	store.RunDir = w.Dir + "/run"
	store.Keys = w.Keys
	gateway := *w
	gateway.Address = strings.TrimPrefix(startGateway(t, store).Endpoint, "http://")
	w.aliases = []string{"MC_HOST_from=" + gateway.url(), "MC_HOST_to=" + to.url()}
	// awaitCopy waits until MinIO has the same listing as ostor.
	awaitCopy := func() {
		t.Helper()
		want := w.normalise(harness.Run(t, w.mc("ls --recursive s")))
		rig.Wait.Until(t, "a copy of "+want, func() bool {
			// An error needs no check, because the output then differs, and the wait goes on.
			got, _ := harness.Output(to.mc("ls --recursive s"))
			return to.normalise(got) == want
		})
	}

	// The mirror must copy what exists, and then follow new buckets, new objects and deletions.
	w.do("mb s/box", "cp src/a.txt s/box/before")
	mirror := w.background("mirror --watch --remove --overwrite from to")
	watch := w.background("watch from/box")
	awaitCopy()
	w.writeSentinel(mirror, "begin")
	w.writeSentinel(watch, "begin")
	w.do("mb s/new", "cp --attr Color=red src/a.txt s/new/a", "rm s/box/before")
	awaitCopy()
	to.wants("stat s/new/a", "red")

	// When the name server restarts, its feed of events is lost. mc must get an error, so that it
	// knows that it may have missed events.
	own := w.background("watch s/box")
	w.writeSentinel(own, "own")
	must.Succeed(t, w.server.Stop(syscall.SIGTERM, rig.Timeout))
	w.start("ostor").do("cp src/a.txt s/box/after")
	for _, p := range []*harness.Process{watch, own} {
		rig.Wait.Until(t, "an error", func() bool { return strings.Contains(p.Log(), "<ERROR>") })
	}
	awaitCopy()
}
