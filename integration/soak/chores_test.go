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

	"ostor/internal/cluster"
)

// chore is what an administrator does in a round.
type chore struct {
	name       string
	movesNames bool
	steps      func(u *run) []step
}

// step is a part of a chore. The administrator repeats it until it succeeds.
type step func(ctx context.Context) error

func (u *run) work(t *testing.T, steps []step) {
	for _, s := range steps {
		if err := retry(t.Context(), func() error { return s(t.Context()) }); err != nil {
			t.Errorf("the chore fails: %v", err)
			return
		}
	}
}

func (u *run) ctlStep(args ...string) step {
	return func(ctx context.Context) error { return u.ctl(ctx, args...) }
}

var rotateKey = chore{"rotate-key", false, func(u *run) []step { return []step{u.ctlStep("rotate-cluster-key")} }}

var moveSlots = chore{"move-slots", true, func(u *run) []step {
	v := u.descriptor()
	slots := func(id cluster.ServiceID) int {
		own := v.KeySlotsOf(id)
		return own.Len()
	}
	names := slices.SortedFunc(slices.Values(v.Names), func(a, b cluster.ServiceID) int { return slots(b) - slots(a) })
	return []step{u.ctlStep("slots", "move", "--service", names[0].String(), "--to", pick(u.r, names[1:]...).String())}
}}

var grow = chore{"grow", true, func(u *run) []step {
	return []step{u.ctlStep("add-services", "--os-count", "1", "--ns-count", "1", "--no-balance"),
		u.ctlStep("slots", "balance"), u.ctlStep("balance-objects")}
}}

var removeServer = chore{"remove-server", false, func(u *run) (steps []step) {
	servers := u.descriptor().Class(0)
	if len(servers) < 3 {
		steps = append(steps, u.ctlStep("add-services", "--os-count", "1"))
	}
	id := pick(u.r, servers...).String()
	if !u.namesMoved {
		return append(steps, u.ctlStep("remove-service", id))
	}
	// The removal would wait for 20 minutes, so the administrator gives up when it has moved the objects.
	return append(steps, func(ctx context.Context) error {
		short, cancel := context.WithTimeout(ctx, 15*time.Second)
		defer cancel()
		if err := u.ctl(short, "remove-service", id); short.Err() == nil {
			return err
		}
		return u.ctl(ctx, "remove-service", id, "--cancel")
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
