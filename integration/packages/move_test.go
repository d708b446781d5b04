//go:build linux

package packages

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"ostor/integration/internal/transcript"
	"ostor/internal/base/pause"
	"ostor/internal/ops/move"
	"ostor/internal/testkit/must"
)

const (
	// newStore is the directory to which the tests move a store.
	newStore = "/mnt/new/ostor"
	// mountNew is a command that mounts the second shared file system of the test's hosts at
	// /mnt/new.
	mountNew = "mkdir -p /mnt/new; mount --bind /backup /mnt/new"
	// maxLogBytes bounds the redo log of one server: the default of log-size, plus two segments.
	maxLogBytes = (64 + 2*16) << 20
	// shownSize matches the sizes that ostor cluster move prints.
	shownSize = `\d+(?:\.\d+)? (?:[KMGT]iB|B|bytes)`
)

// TestMove follows docs/move.md while a client writes. Then it moves a much larger store back to
// the first file system, which is a real one if OSTOR_MOUNTS is set.
func TestMove(t *testing.T) {
	begin(t)
	s := newFleet(t, 3)
	one, two, three := s.hosts[0], s.hosts[1], s.hosts[2]
	k := parseKeys(t, one.Run(createCommand+" --ns 2 --os 2"))
	two.Run(joinCommand)
	three.Run(joinCommand)
	const allUp = "host1 up replica, host2 up replica, host3 up replica"
	one.awaitHosts(allUp)
	w := &writer{user: two.s3(k)}
	w.makeBucket("moved")
	w.fill(40)

	// The move must be refused, and must leave nothing behind, while a host lacks the new mount.
	one.Run(mountNew)
	two.Run(mountNew)
	one.Refuses("ostor cluster move "+newStore, "host3: its agent cannot use "+newStore)
	one.Run("! ls "+sharedStore+"/move", `test -z "$(ls -A `+newStore+`)"`)
	three.Run(mountNew)

	// No request may fail during the copy. Requests may fail during the change-over.
	r := s.reader().Vary(fileSystemType, shownSize)
	stop := w.start()
	r.Follow("move.md", "Copy to another file system")
	if failed := w.failed.Load(); failed > 0 {
		t.Errorf("%d requests have failed during the copy", failed)
	}
	two.Refuses("ostor cluster join "+newStore, "has the unfinished copy of a store")
	r.Follow("move.md", "Change over")
	stop()
	w.checkAll(three.s3(k))
	r.Await(transcript.Read(t, "move.md", "See that it works")[0]...)
	one.awaitHosts(allUp)

	// All commands that would use the old directory must say where the store has gone.
	for _, command := range []string{joinCommand, createCommand + " --takeover", "ostor serve --new " + sharedStore,
		"ostor agentd " + sharedStore} {
		three.Refuses(command, "the store has moved to "+newStore)
	}

	// Another path to the same directory needs no move. The hosts only join again.
	for _, h := range s.hosts {
		h.Run("mkdir -p /srv/s3; mount --bind /mnt/new /srv/s3")
	}
	one.Refuses("ostor cluster move /srv/s3/ostor", "run: ostor cluster join /srv/s3/ostor")
	r.Follow("move.md", "Use another path")
	one.awaitHosts(allUp)

	// The data that is copied during the downtime must not grow with the store. So move a small and
	// a large store, with the same few writes before the last step.
	var stored, offline [2]int64
	for i, dir := range []string{"/mnt/cluster/small", "/mnt/cluster/large"} {
		// The first round adds no objects here, and the second adds 400.
		w.fill(i * 400)
		one.Run("ostor cluster move " + dir)
		w.fill(2)
		stored[i] = w.bytes()
		offline[i] = three.finishMove(dir)
	}
	t.Logf("stores of %d bytes have cost %d bytes in the downtime", stored, offline)
	if grown := stored[1] - stored[0]; offline[1] > offline[0]+grown/10 {
		t.Errorf("the store has grown by %d bytes, and the last step from %d to %d", grown, offline[0], offline[1])
	}
	w.checkAll(one.s3(k))
	one.Run("ostor fsck --running --payloads --share 100")
	one.awaitHosts(allUp)
	// No replica of the configuration service may have failed to write the configuration to the
	// mount.
	for _, h := range s.hosts {
		h.Run("! journalctl --unit ostor-cfgd | grep 'cannot publish'")
	}
}

// finishMove runs the last step of a store's move to dir, and returns how many bytes that step has
// copied during the downtime. The result leaves out the redo logs of the four servers, because
// their length varies. finishMove only checks that they are within their bound.
func (m *machine) finishMove(dir string) int64 {
	m.t.Helper()
	var result struct {
		Offline move.Copied `json:"copied_offline"`
	}
	out := m.Run("ostor cluster move "+dir+" --finish --json >/result", "cat /result")
	m.t.Log(out)
	must.Succeed(m.t, json.Unmarshal([]byte(out), &result))
	if logs := result.Offline.LogBytes; logs == 0 || logs > 4*maxLogBytes {
		m.t.Errorf("the last step has copied %d bytes of logs", logs)
	}
	return result.Offline.Bytes - result.Offline.LogBytes
}

// moveAwayAndBack moves the store of the first three hosts to another file system and back again,
// while a client writes.
func (s *fleet) moveAwayAndBack(k keys) {
	for _, h := range s.hosts {
		h.Run(mountNew)
	}
	w := &writer{user: s.hosts[1].s3(k)}
	w.makeBucket("moved")
	w.fill(60)
	stop := w.start()
	// The first directory is on the other file system, and the second on the original one.
	for _, dir := range []string{newStore, "/mnt/cluster/moved"} {
		s.Log(s.hosts[0].Run("ostor cluster move " + dir + " --finish"))
	}
	stop()
	w.checkAll(s.hosts[2].s3(k))
	s.hosts[2].Run("ostor fsck --running --payloads --share 100")
}

// moveWithRedundancy adds servers that use a CephFS data pool. A move within CephFS must keep that
// pool. A move to a file system without pools must be refused, unless the operator accepts the
// default redundancy. mount is a mount of the CephFS outside of the machines.
func (s *fleet) moveWithRedundancy(mount string) {
	one := s.hosts[0]
	one.Run("ostor ctl set-storage-class -s /mnt/cluster/moved -V 0100000000000001 -C 1 -O 1 " +
		"--vstorage-attr policy=data")
	one.awaitStatus("All is well.")
	one.Run("ostor cluster move /mnt/cluster/pooled --finish")

	// One server has a storage attribute. The file that records this attribute must be in the copy
	// of the store too.
	records, err := filepath.Glob(filepath.Join(mount, "*/pooled/services/*/attributes"))
	if err != nil || len(records) != 1 {
		s.Fatalf("the copy has the records %q of attributes: %v", records, err)
	}
	// A directory has the attribute ceph.dir.layout only if a layout was set on the directory
	// itself.
	if _, err := unix.Getxattr(filepath.Dir(records[0]), "ceph.dir.layout", nil); err != nil {
		s.Errorf("the layout of the copied server: %v", err)
	}

	const leave = "ostor cluster move /mnt/new/plain --finish"
	one.Refuses(leave, "add --default-redundancy")
	one.Run(leave+" --default-redundancy", "! ls /mnt/new/plain/services/*/attributes")
	one.awaitStatus("All is well.")
}

// TestMoveIsInterrupted cancels a move, and kills another move in each of its steps. One host is
// stopped meanwhile.
func TestMoveIsInterrupted(t *testing.T) {
	begin(t)
	s := newFleet(t, 2)
	one, two := s.hosts[0], s.hosts[1]
	k := parseKeys(t, one.Run(mountNew, smallCluster))
	two.Run(mountNew, joinCommand)
	w := &writer{user: one.s3(k)}
	w.makeBucket("moved")
	w.fill(10)

	// A move must be cancelled before another one can begin. A host must refuse to join a copy of
	// the store that was made by hand.
	one.Run("ostor cluster move /mnt/new/other")
	one.Refuses("ostor cluster move "+newStore, "ostor cluster move --cancel")
	one.Run("ostor cluster move --cancel", `test -z "$(ls -A /mnt/new/other)"`)
	two.Run("cp -a " + sharedStore + " /mnt/new/copy || true")
	two.Refuses("ostor cluster join /mnt/new/copy", "is a copy of the store")

	// Kill a move during its downtime. The status must advise how to finish it, and cancelling must
	// bring the store back.
	two.Run("systemctl stop ostor-agentd")
	const finish = "ostor cluster move " + newStore + " --finish"
	const killInLastCopy = `mkfifo /out; ` + finish + ` >/out 2>&1 &
		while read -r line; do case "$line" in *"copy the rest"*) kill -9 $! ;; esac; done </out; rm /out`
	one.Run(killInLastCopy)
	status, _ := one.Try("ostor status")
	contains(t, status, finish)
	one.Run("ostor cluster move --cancel")
	one.awaitGateway(w.user)
	w.fill(10)

	// Kill the move in each step, and then let it finish. The stopped host must find the new
	// directory when it starts.
	one.killInEachStep(finish)
	one.awaitGateway(w.user)
	w.checkAll(w.user)
	two.Run("systemctl start ostor-agentd")
	two.awaitHosts("host1 up replica, host2 up replica")
	contains(t, two.Run("cat /var/lib/ostor/local/member.json"), newStore)

	// After the store's directory was renamed, nothing needs to be copied. The hosts only join
	// again.
	two.Run("systemctl stop ostor-agentd")
	one.Run("systemctl stop ostor-agentd", "mv "+newStore+" /mnt/new/renamed")
	for _, h := range s.hosts {
		h.Run("ostor cluster join /mnt/new/renamed")
	}
	two.awaitHosts("host1 up replica, host2 up replica")
	w.checkAll(two.s3(k))
}

// awaitGateway waits until the gateway that u uses answers.
func (m *machine) awaitGateway(u user) {
	m.t.Helper()
	await(m.t, "the gateway", func() (string, bool) {
		_, err := u.client().ListBuckets(m.t.Context(), nil)
		return fmt.Sprint(err), err == nil
	})
}

// writer stores objects in the bucket "moved", and remembers those that were acknowledged.
type writer struct {
	user
	stored []string     // the keys of the objects that must exist
	next   int          // the number in the key that was used last
	failed atomic.Int64 // counts the requests that have failed in the background
}

// fill stores n objects of 900 kB each.
func (w *writer) fill(n int) {
	w.Helper()
	for range n {
		must.Succeed(w.T, w.putNext(w.Context()))
	}
}

// putNext stores an object under a new key, and remembers the key if that succeeds.
func (w *writer) putNext(ctx context.Context) error {
	w.next++
	key := fmt.Sprintf("%09d", w.next)
	_, err := w.client().PutObject(ctx, &s3.PutObjectInput{Bucket: new("moved"), Key: &key,
		Body: strings.NewReader(content(key))})
	if err == nil {
		w.stored = append(w.stored, key)
	}
	return err
}

// start stores objects in the background until stop is called. After every third object it deletes
// the oldest one.
func (w *writer) start() (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for pause.For(ctx, 200*time.Millisecond) == nil {
			err := w.putNext(w.Context())
			if err == nil && w.next%3 == 0 {
				oldest := w.stored[0]
				w.stored = slices.Delete(w.stored, 0, 1)
				_, err = w.client().DeleteObject(w.Context(), &s3.DeleteObjectInput{Bucket: new("moved"), Key: &oldest})
			}
			if err != nil {
				w.failed.Add(1)
			}
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	w.Cleanup(stop)
	return stop
}

// bytes returns the total size of the stored objects, which all have the same size.
func (w *writer) bytes() int64 { return int64(len(w.stored) * len(content(w.stored[0]))) }

// checkAll uses the given S3 client to read each acknowledged object, and checks its content.
func (w *writer) checkAll(reader user) {
	w.Helper()
	for _, key := range w.stored {
		reader.check("moved", key)
	}
}
