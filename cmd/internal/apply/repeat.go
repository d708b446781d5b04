package apply

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/fault"
)

// interval is the time between two tries, and between two looks at a file.
const interval = time.Second

// Wait repeats try for some time while the store is away, or lacks its volume or its first user. It
// tells waiting why, when the cause changes.
func Wait(ctx context.Context, longest time.Duration, try func() error, waiting func(error)) error {
	for end, last := time.Now().Add(longest), ""; ; {
		err := try()
		if err == nil || !mayPass(err) || !time.Now().Before(end) {
			return err
		}
		if err.Error() != last {
			last = err.Error()
			waiting(err)
		}
		if pause.For(ctx, interval) != nil {
			return err
		}
	}
}

func mayPass(err error) bool {
	switch fault.KindOf(err) {
	case fault.Invalid, fault.TooLarge, fault.Exists, fault.NotEmpty, fault.Denied:
		return false
	}
	return true
}

// retryAfter is when Watch tries a file again that has failed: the store may have changed.
const retryAfter = time.Minute

// Watch calls apply with a file, and again whenever it, or a file that it names, says something
// else. The context of apply ends at that moment, so that nobody waits with an outdated file.
//
// failed gets the errors of reading and applying. Watch ends when that returns an error, and with
// nil when ctx ends.
func Watch(ctx context.Context, name string, apply func(context.Context, *File) error, failed func(error) error) error {
	for ctx.Err() == nil {
		if err := applyVersion(ctx, name, apply, failed); err != nil {
			return err
		}
	}
	return nil
}

// applyVersion applies what the file says now, and returns when it is time to read it again.
func applyVersion(ctx context.Context, name string, apply func(context.Context, *File) error,
	failed func(error) error) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	current, outdated := context.WithCancel(ctx)
	defer outdated()
	v := readVersion(name)
	watcher.Go(func() {
		defer outdated()
		v.awaitChange(current, name)
	})
	err := v.err
	if err == nil {
		err = apply(current, v.file)
	}
	if err != nil && current.Err() == nil {
		if err := failed(err); err != nil {
			return err
		}
		defer time.AfterFunc(retryAfter, outdated).Stop()
	}
	<-current.Done()
	return nil
}

// version is what one look at a file has found.
type version struct {
	file *File
	err  error
}

func readVersion(name string) version {
	file, err := Read(name, nil)
	return version{file, err}
}

func (v version) equal(o version) bool {
	return reflect.DeepEqual(v.file, o.file) && fmt.Sprint(v.err) == fmt.Sprint(o.err)
}

// awaitChange waits until two looks in a row have found the same other version, so that it skips a
// file that is being written.
func (v version) awaitChange(ctx context.Context, name string) {
	for last := v; pause.For(ctx, interval) == nil; {
		next := readVersion(name)
		if next.equal(last) && !next.equal(v) {
			return
		}
		last = next
	}
}
