//go:build linux

package upgrade

import (
	"fmt"
	"sync"
)

// acknowledged has the writes that a store has confirmed to its clients. It maps each key to the
// size of its object, or to -1 if the object was deleted.
type acknowledged map[string]int

// prepareWriters creates the user and the bucket with which writeUntil keeps the store busy. That
// bucket is left out of the answers that are compared.
func (s *store) prepareWriters() {
	s.writer = s.writers().newUser("writer")
	s.writers().createBucket()
}

// writers returns the client with which writeUntil keeps the store busy.
func (s *store) writers() client { return s.client("busy").as(s.writer) }

// writeUntil starts several writers that put and delete objects under a prefix. It calls stop when
// each of them has written some objects, and returns the writes that the store has acknowledged.
// Each writer ends at its first error.
func (s *store) writeUntil(prefix string, stop func()) acknowledged {
	// Before stop is called, each writer must have written its objects up to this number, counted
	// from 0.
	const enough = 8
	writer := s.writers()
	confirmed := acknowledged{}
	var mu sync.Mutex
	// atWork waits until each writer has written enough, and running until each has ended.
	var atWork, running sync.WaitGroup

	// write stores an object of this size, or deletes it if the size is negative, and records the
	// result.
	write := func(key string, size int) (err error) {
		if size < 0 {
			_, err = writer.try(204, "DELETE "+key, "")
		} else {
			_, err = writer.try(200, "PUT "+key, content(key, size))
		}
		mu.Lock()
		defer mu.Unlock()
		confirmed[key] = size
		if err != nil {
			// Check nothing about this key, because a write that has failed may or may not have
			// happened.
			delete(confirmed, key)
		}
		return err
	}

	// There is one writer for each size. It deletes every third object again.
	for _, size := range []int{100, 5000, 70_000, 600_000} {
		atWork.Add(1)
		running.Go(func() {
			ready := sync.OnceFunc(atWork.Done)
			defer ready()
			for i := 0; ; i++ {
				key := fmt.Sprint(prefix, "/", size, "/", i)
				err := write(key, size)
				if err == nil && i%3 == 0 {
					const deleted = -1
					err = write(key, deleted)
				}
				if err != nil {
					if i <= enough {
						writer.Errorf("a write fails before the stop: %v", err)
					}
					return
				}
				if i == enough {
					ready()
				}
			}
		})
	}
	atWork.Wait()
	stop()
	running.Wait()
	return confirmed
}

// checkWrites checks that every acknowledged write and delete has survived.
func (s *store) checkWrites(confirmed acknowledged) {
	writer := s.writers()
	for key, size := range confirmed {
		// A negative size marks a deleted object.
		if size < 0 {
			writer.do(404, "GET "+key, "")
		} else {
			writer.wantContent(key, content(key, size))
		}
	}
}
