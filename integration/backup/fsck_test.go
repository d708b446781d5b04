//go:build linux

package backup

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// TestFsckBesideEverything runs fsck on a running store again and again, while clients write,
// backups run and slots move. No run may report a problem.
func TestFsckBesideEverything(t *testing.T) {
	begin(t)
	flags := []string{"--ns", "2", "--os", "2", "--memtable", "1"}
	h := newHost(t).serve(flags...)
	repo := newDirectory(t)
	seed := testseed.New(t)
	h.fill()
	h.putMany("photos/old/", 200, 70_000)

	// Kill and restart the store, so that the janitor is busy too: it empties the files that the
	// killed process has written.
	h.Kill()
	h.serve(flags...)

	var others sync.WaitGroup
	var stop atomic.Bool
	defer others.Wait()
	defer stop.Store(true)

	// repeat calls work in the background until the test ends, and returns the counter of the
	// calls.
	repeat := func(work func(n int64)) *atomic.Int64 {
		var n atomic.Int64
		others.Go(func() {
			for ; !stop.Load(); n.Add(1) {
				work(n.Load())
			}
		})
		return &n
	}
	for i := range uint64(3) {
		r := rand.New(rand.NewPCG(seed, i))
		repeat(func(int64) { h.changeSomething(r, fmt.Sprint("client", i)) })
	}
	backups := repeat(func(int64) { h.backUp(repo) })
	moves := repeat(func(n int64) {
		// Stop moving after 30 moves of 64 slots, so that the first name server keeps a few of its
		// 2048 slots.
		if n < 30 {
			h.ctl("slots move", "--service", "0800000000000000", "--to", "0800000000000001", "--count", "64")
		} else {
			h.ctl("slots list")
			time.Sleep(time.Second) // Leave the processors to fsck.
		}
	})

	// Every other run of fsck also reads the contents of the objects.
	enough := func(checks int) bool { return checks >= 40 && moves.Load() >= 10 && backups.Load() >= 3 }
	for n := 0; !t.Failed() && !enough(n); n++ {
		h.ctl("fsck", "--share", "50", "--orphan-age", "10s", fmt.Sprint("--payloads=", n%2 == 0))
	}
}

// changeSomething makes one random change. name identifies the client, and is a part of the keys
// and the bucket that it writes, so that clients do not write the same ones.
func (c client) changeSomething(r *rand.Rand, name string) {
	key := fmt.Sprintf("photos/%d/%s", r.IntN(40), name)
	body := content(key, []int{100, 5000, 70_000, 1500_000}[r.IntN(4)])
	switch r.IntN(7) {
	case 0:
		c.delete(key)
		c.delete(fmt.Sprint("photos/old/", r.IntN(200)))
	case 1:
		complete := c.upload(key, body)
		complete(c)
	case 2:
		c.put(key, body)
		c.put(key+"-copy", "", "X-Amz-Copy-Source: "+key)
	case 3:
		c.copyRange("photos/holiday/large", key, r.IntN(1000), 1400_000)
	case 4:
		// Create a bucket, and delete it while it has an unfinished upload.
		c.put(name, "")
		c.upload(name+"/unfinished", body)
		c.deleteMovingBucket(name)
	case 5:
		c.put("ledger/"+key, body[:min(len(body), 5000)])
	default:
		c.put(key, body)
	}
}

// deleteMovingBucket deletes a bucket. Like an S3 client, it retries after SlowDown, which the
// gateway answers while the bucket's uploads move to another name server. Any other error fails the
// test.
func (c client) deleteMovingBucket(name string) {
	rig.Wait.Until(c.T, "the end of a move", func() bool {
		r, err := c.try(204, "DELETE", name, "")
		if strings.Contains(r.Body, "<Code>SlowDown</Code>") {
			return false
		}
		must.Succeed(c.T, err)
		return true
	})
}

// TestFsckContinues checks that an online fsck resumes where it was after SIGINT and SIGKILL, and
// that it waits for a killed server to come back.
func TestFsckContinues(t *testing.T) {
	begin(t)
	h := newHost(t).serve()
	h.fill()
	want := h.ctl("fsck")

	// fsck --repair refuses a running store, and --share must be a percentage.
	h.exits(1, "need a stopped volume", h.Command("ostor-ctl", "fsck", h.Dir, "--repair"))
	h.exits(2, "want 1 to 100", h.Command("ostor-ctl", "fsck", h.Dir, "--share", "0"))

	// An fsck that a signal has ended fails. The next one continues its work, with the same result.
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
		if err := h.strandedFsck().Stop(sig, rig.Timeout); err == nil {
			t.Errorf("exit code 0 after %v", sig)
		}
		h.serve()
		h.exits(0, "(?s)continuing the check.*"+want, h.Command("ostor-ctl", "fsck", h.Dir))
	}

	// An fsck that is left running finishes by itself once the server is back.
	waiting := h.strandedFsck()
	h.serve()
	if err := waiting.Wait(); err != nil || waiting.Printed() != want || strings.Contains(waiting.Log(), "continuing") {
		t.Errorf("after a restart: %v\n%s%s", err, waiting.Log(), waiting.Printed())
	}
}

// strandedFsck starts a slow fsck, kills the server in the middle of it, and returns the fsck
// process once it waits for the server. It starts over if fsck finishes before the kill.
func (h *host) strandedFsck() (p *harness.Process) {
	rig.Wait.Until(h.T, "a check that is slower than the kill", func() bool {
		p = harness.Start(h.T, h.Command("ostor-ctl", "fsck", h.Dir, "--share", "1"), syscall.SIGKILL)

		// says returns a condition that holds once fsck has logged the text, or has exited.
		says := func(text string) func() bool {
			return func() bool { return !p.Running() || strings.Contains(p.Log(), text) }
		}
		rig.Wait.Every(time.Millisecond).Until(h.T, "the first step", says("step 1"))
		h.Kill()
		rig.Wait.Until(h.T, "the check to notice", says("waiting: "))
		if !p.Running() {
			h.serve()
			return false
		}
		return true
	})
	return p
}

// TestFsckOfACopy checks that fsck on a copy of a running store does not ask the servers of the
// original, although the copy contains their addresses.
func TestFsckOfACopy(t *testing.T) {
	begin(t)
	h := newHost(t).serve()

	// Copy the store while it is empty, and then fill the original, so that the two differ.
	h.Server.Freeze()
	h.run(exec.Command("cp", "-a", h.Dir, h.Path("copy")))
	h.Server.Thaw()
	h.fill()
	if out, _ := h.Command("ostor-ctl", "fsck", h.Path("copy")).Output(); string(out) == h.ctl("fsck") {
		t.Errorf("the empty copy has the result of the original: %s", out)
	}
}
