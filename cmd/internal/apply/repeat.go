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

// interval is the time between two retries, and between two polls of a file.
const interval = time.Second

// Wait calls try until it succeeds, fails with a lasting error, or the duration longest has passed.
// An error may be temporary if the store is unreachable, or does not have its volume or its first
// user yet. Wait calls waiting with such an error whenever the error's text changes.
func Wait(ctx context.Context, longest time.Duration, try func() error, waiting func(error)) error {
	end := time.Now().Add(longest)
	last := ""
	for {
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

// mayPass reports whether an error may be temporary.
func mayPass(err error) bool {
	switch fault.KindOf(err) {
	case fault.Invalid, fault.TooLarge, fault.Exists, fault.NotEmpty, fault.Denied:
		return false
	}
	return true
}

// retryAfter is how long Watch waits before it retries an unchanged file that has failed. The retry
// may succeed, because the store may have changed meanwhile.
const retryAfter = time.Minute

// Watch calls apply with a file, and again whenever the content of the file, or of a file that it
// refers to, changes. Such a change cancels the context of a running apply, so that it does not go
// on waiting with an outdated file.
//
// Watch passes the errors of reading and applying to failed. If failed returns an error, Watch
// returns that error. It returns nil when ctx is cancelled.
func Watch(ctx context.Context, name string, apply func(context.Context, *File) error, failed func(error) error) error {
	for ctx.Err() == nil {
		if err := applyVersion(ctx, name, apply, failed); err != nil {
			return err
		}
	}
	return nil
}

// applyVersion applies the current content of the file. It returns when that content has changed,
// when ctx is cancelled, or retryAfter after a failure.
func applyVersion(ctx context.Context, name string, apply func(context.Context, *File) error,
	failed func(error) error) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	versionCtx, endVersion := context.WithCancel(ctx)
	defer endVersion()

	// Read the file, and cancel versionCtx as soon as the file changes.
	v := readVersion(name)
	watcher.Go(func() {
		defer endVersion()
		v.awaitChange(versionCtx, name)
	})

	err := v.err
	if err == nil {
		err = apply(versionCtx, v.file)
	}
	// Report a failure unless the cancellation has caused it, and schedule the retry.
	if err != nil && versionCtx.Err() == nil {
		if err := failed(err); err != nil {
			return err
		}
		// The timer starts here. Only its Stop is deferred.
		defer time.AfterFunc(retryAfter, endVersion).Stop()
	}
	<-versionCtx.Done()
	return nil
}

// version is the result of reading a file once.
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

// awaitChange polls the file until it differs from v. Two polls in a row must agree, so that a
// half-written file is not applied.
func (v version) awaitChange(ctx context.Context, name string) {
	for last := v; pause.For(ctx, interval) == nil; {
		next := readVersion(name)
		if next.equal(last) && !next.equal(v) {
			return
		}
		last = next
	}
}
