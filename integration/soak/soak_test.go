//go:build linux

package soak

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/rig"
	"ostor/internal/base/pause"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

func TestMain(m *testing.M) { rig.Main(m, 0) }

// round is one part of the test: an administrator does a chore while there is some trouble, and
// then an accident happens.
type round struct {
	chore    chore
	trouble  trouble
	backup   moment
	accident accident
}

// moment says when the backup of a round is made. Clients write meanwhile.
type moment string

const (
	beforeChore moment = "before"
	inTrouble   moment = "during"
	afterChore  moment = "after"
)

func (r round) String() string {
	return fmt.Sprintf("%s,%s,backup-%s,%s", r.chore.name, r.trouble.name, r.backup, r.accident.name)
}

var shortRun = []round{
	{removeServer, outage, beforeChore, returnToBackup},
	{transition, kills, beforeChore, loseNameServer},
	{rotateKey, archiveAway, beforeChore, loseTree},
	{moveSlots, noInodes, inTrouble, returnToBackup},
	{grow, fullDisk, afterChore, loseNameServer},
}

// plan returns the rounds of a run: shortRun, or SOAK_ROUNDS random ones.
func plan(t *testing.T, r *rand.Rand) []round {
	text := os.Getenv("SOAK_ROUNDS")
	if text == "" {
		return shortRun
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("SOAK_ROUNDS=%q is not a number", text)
	}
	rounds := make([]round, n)
	for i := range rounds {
		next := round{
			pick(r, rotateKey, transition, removeServer, moveSlots, grow),
			pick(r, archiveAway, outage, kills, fullDisk, noInodes),
			pick(r, beforeChore, inTrouble, afterChore),
			pick(r, noAccident, loseTree, loseNameServer, returnToBackup),
		}
		// If a name server is lost after a move of slots, the backup must be from after the move.
		// An earlier backup of that server would lack the names that it has received.
		if next.chore.movesNames && next.accident.name == loseNameServer.name {
			next.backup = afterChore
		}
		rounds[i] = next
	}
	return rounds
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// run is the state of the whole test.
type run struct {
	*stores
	r       *rand.Rand
	clients []*client
	clock   clock
	backup  period // when the last name backup ran
	whole   *wholeBackups

	changingBuckets sync.RWMutex // clients take the read lock while they change a bucket

	backupFailed bool // the latest name backup of this round has failed
	// The map "forgotten" has the keys and version ids that were reported as wrong. Later checks
	// skip them.
	forgotten map[string]bool
}

// TestEverything plays the rounds of the plan under load, checks the store once more, and at last
// restores each full backup. The package comment describes it.
func TestEverything(t *testing.T) {
	longtest.Only(t, "it runs a cluster of processes for minutes")
	if os.Geteuid() != 0 {
		t.Skip("it needs root to mount a file system")
	}
	seed := testseed.New(t)
	u := &run{stores: startStores(t), r: rand.New(rand.NewPCG(seed, 0)), forgotten: map[string]bool{}}
	u.makeBuckets(t)
	for i := range 3 {
		u.clients = append(u.clients, newClient(t, u, i, rand.New(rand.NewPCG(seed, uint64(1+i)))))
	}
	u.whole = newWholeBackups(t, u, rand.New(rand.NewPCG(seed, 100)))
	for _, r := range plan(t, u.r) {
		// interrupted stays true only if t.Fatal has ended the round.
		interrupted := false
		t.Run(r.String(), func(t *testing.T) {
			interrupted = true
			u.play(t, r)
			interrupted = false
		})
		if interrupted { // After t.Fatal, the cluster is in an unknown state.
			return
		}
	}
	t.Run("end", func(t *testing.T) {
		u.completeUploads(t)
		u.awaitReplicas(t)
		u.check(t)
		u.processes.EndAll(syscall.SIGTERM)
		u.findPlainText(t)
		must.Succeed(t, u.ctl(t.Context(), "fsck", "--payloads"))
	})
	t.Run("disaster", u.whole.restoreEach)
}

// play runs one round under load, checks the store, and then lets the round's accident happen.
func (u *run) play(t *testing.T, r round) {
	backupAt := func(m moment) {
		if r.backup == m {
			u.makeBackup(t)
		}
	}
	u.underLoad(t, func() {
		// fsck checks the running store during the whole round.
		var checking sync.WaitGroup
		defer checking.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		checking.Go(func() { u.checkRunning(ctx, t) })
		u.awaitWrites(t, 120)
		backupAt(beforeChore)

		// The trouble calls beginWork to start the chore and the full backups, and atWorst at its
		// worst moment.
		var working sync.WaitGroup
		defer working.Wait()
		u.backupFailed = false
		beginWork := func() {
			steps := r.chore.steps(u)
			working.Go(func() { u.work(t, steps) })
			working.Go(func() { u.whole.takeUnderKills(t) })
		}
		atWorst := func() {
			if r.backup == inTrouble {
				u.tryBackup(t)
			}
		}
		r.trouble.cause(u, t, beginWork, atWorst)
		working.Wait()
		u.noteSlots()

		// If the trouble has made the name backup fail, repeat it, because the accident may need
		// one.
		if u.backupFailed {
			u.makeBackup(t)
		}
		backupAt(afterChore)
		u.awaitWrites(t, 30)
	})
	u.check(t)
	u.whole.remember()
	r.accident.happen(u, t)
}

// checkRunning runs fsck on the running store again and again, until ctx is cancelled. The faults
// that the test causes may make a run fail, but no run may find a problem in the store.
func (u *run) checkRunning(ctx context.Context, t *testing.T) {
	finished := 0
	for ctx.Err() == nil {
		out, err := u.output(ctx, "ostor-ctl", "fsck", "--running", "--payloads", "--share", "30")
		if strings.Contains(out, "problem\t") {
			t.Errorf("fsck of the running volume:\n%.2000s", out)
			return
		}
		if err == nil {
			finished++
		}
		_ = pause.For(ctx, 500*time.Millisecond)
	}
	t.Logf("fsck has checked the running volume %d times", finished)
}
