//go:build linux

package soak

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/discovery"
	"ostor/internal/cluster"
)

// chore is the maintenance that an administrator does in a round, such as moving slots.
type chore struct {
	name       string
	movesNames bool // the chore moves slots between name servers
	steps      func(u *run) []step
}

// step is a part of a chore. The administrator repeats it until it succeeds.
type step func(ctx context.Context) error

// work does the steps of a chore in order, and retries each one until it succeeds.
func (u *run) work(t *testing.T, steps []step) {
	for _, s := range steps {
		if err := wait.Retry(t.Context(), func() error { return s(t.Context()) }); err != nil {
			t.Errorf("the chore fails: %v", err)
			return
		}
	}
}

// ctlStep returns a step that runs ostor-ctl with these arguments.
func (u *run) ctlStep(args ...string) step {
	return func(ctx context.Context) error { return u.ctl(ctx, args...) }
}

var rotateKey = chore{"rotate-key", false, func(u *run) []step { return []step{u.ctlStep("rotate-cluster-key")} }}

// moveSlots moves about half of the slots of the name server that has the most. It calls the name
// server directly, because ostor-ctl would refuse on a full disk. So the move begins at once, like
// a move that a large name server starts by itself.
var moveSlots = chore{"move-slots", true, func(u *run) []step {
	v := u.descriptor()
	slots := func(id cluster.ServiceID) int {
		own := v.KeySlotsOf(id)
		return own.Len()
	}

	// Sort the name servers by their number of slots, the largest first.
	names := slices.SortedFunc(slices.Values(v.Names), func(a, b cluster.ServiceID) int { return slots(b) - slots(a) })
	return []step{u.moveStep(names[0], pick(u.r, names[1:]...), func(int) bool { return u.r.IntN(2) == 0 })}
}}

// moveStep returns a step that moves the chosen slots from one name server to another. It leaves
// out the slots that the receiver has had before, because a slot cannot return to a server for 20
// minutes.
func (s *stores) moveStep(from, to cluster.ServiceID, chosen func(slot int) bool) step {
	s.noteSlots()
	move := discovery.SlotMove{From: from, To: to}
	own := s.descriptor().KeySlotsOf(from)
	own.RemoveAll(s.slotsOnce[to])
	for slot := range own.All() {
		if chosen(slot) {
			move.Slots.Add(slot)
		}
	}
	return func(ctx context.Context) error {
		if there := s.descriptor().KeySlotsOf(to); move.Slots.Empty() || there.Overlaps(&move.Slots) {
			return nil // Nothing is to be moved, or an earlier attempt has succeeded.
		}
		_, err := s.env.MoveSlots(ctx, s.volume, move, func(string) {})
		return err
	}
}

// noteSlots adds the slots that each name server has at present to s.slotsOnce, the record of all
// slots that it has ever had.
func (s *stores) noteSlots() {
	v := s.descriptor()
	for _, id := range v.Names {
		own := v.KeySlotsOf(id)
		if once := s.slotsOnce[id]; once != nil {
			own.AddAll(once)
		}
		s.slotsOnce[id] = &own
	}
}

// grow adds an object server and a name server, and moves slots and objects to them.
var grow = chore{"grow", true, func(u *run) []step {
	from := pick(u.r, u.descriptor().Names...)
	var move step
	return []step{u.ctlStep("add-services", "--os-count", "1", "--ns-count", "1", "--no-balance"),
		func(ctx context.Context) error {
			// Choose the slots only once, so that a retry moves the same ones. The new name server
			// has the highest id.
			if move == nil {
				move = u.moveStep(from, slices.Max(u.descriptor().Names), func(slot int) bool { return slot%4 < 2 })
			}
			return move(ctx)
		},
		u.ctlStep("balance-objects")}
}}

// removeServer removes an object server. It first adds one if there are fewer than three.
var removeServer = chore{"remove-server", false, func(u *run) (steps []step) {
	servers := u.descriptor().Class(0)
	if len(servers) < 3 {
		steps = append(steps, u.ctlStep("add-services", "--os-count", "1"))
	}
	id := pick(u.r, servers...)

	// Cancel a removal that takes more than 45 s. By then it has moved the objects, and is only
	// waiting. It waits for 20 minutes after a move of slots, and for an hour after a gateway was
	// killed during a write.
	return append(steps, func(ctx context.Context) error {
		short, cancel := context.WithTimeout(ctx, 45*time.Second)
		defer cancel()
		// Kills and restores leave orphans on the server, so allow their deletion.
		err := u.ctl(short, "remove-service", id.String(), "--delete-orphans")
		if short.Err() == nil || !slices.Contains(u.descriptor().Objects(), id) {
			return err
		}
		return u.ctl(ctx, "remove-service", id.String(), "--cancel")
	})
}}

// transition lets lifecycle rules move objects to another storage class.
var transition = chore{"transition", false, func(u *run) (steps []step) {
	const ia, tooSmall = types.TransitionStorageClassStandardIa, 2 << 10
	rule := types.LifecycleRule{Status: types.ExpirationStatusEnabled,
		Filter:      &types.LifecycleRuleFilter{ObjectSizeGreaterThan: aws.Int64(tooSmall)},
		Transitions: []types.Transition{{Days: aws.Int32(1), StorageClass: ia}},
		NoncurrentVersionTransitions: []types.NoncurrentVersionTransition{
			{NoncurrentDays: aws.Int32(1), StorageClass: ia}},
	}
	begun := time.Now()
	buckets := []*bucket{plain, versioned, mirrored}
	for _, b := range buckets {
		steps = append(steps, func(ctx context.Context) error { return u.putLifecycle(ctx, b, rule) })
	}

	// Wait until all older objects of each bucket have moved, and then remove its rule.
	for _, b := range buckets {
		steps = append(steps, func(ctx context.Context) error {
			listed, err := listCurrent(ctx, u.s3, b.name)
			if err != nil {
				return err
			}
			for _, o := range listed {
				due := *o.Size > tooSmall && o.LastModified.Before(begun) && !u.forgotten[*o.Key]
				if due && string(o.StorageClass) != string(ia) {
					return fmt.Errorf("%s/%s has not moved", b.name, *o.Key)
				}
			}
			_, err = u.s3.DeleteBucketLifecycle(ctx, &awss3.DeleteBucketLifecycleInput{Bucket: &b.name})
			return err
		})
	}
	return steps
}}
