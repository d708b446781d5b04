//go:build linux

package upgrade

import (
	"fmt"
	"sync"
)

// acknowledged has the writes that a store has confirmed to its clients. It maps each key to the
// size of its object, or to -1 if the object was deleted.
type acknowledged map[string]int

// prepareWriters creates the user and the bucket for writeUntil. No question is about that bucket.
func (s *store) prepareWriters() {
	s.writer = s.writers().newUser("writer")
	s.writers().create()
}

func (s *store) writers() client { return s.client("busy").as(s.writer) }

// writeUntil starts several writers that put and delete objects under a prefix. It calls stop when
// each of them has written some objects, and returns the writes that the store has acknowledged.
// Each writer ends at its first error.
func (s *store) writeUntil(prefix string, stop func()) acknowledged {
	const enough = 8 // the number of the last object that each writer must write before the stop
	w := s.writers()
	a := acknowledged{}
	var mu sync.Mutex
	var atWork, running sync.WaitGroup
	write := func(key string, size int) (err error) {
		if size < 0 {
			_, err = w.try(204, "DELETE "+key, "")
		} else {
			_, err = w.try(200, "PUT "+key, content(key, size))
		}
		mu.Lock()
		defer mu.Unlock()
		a[key] = size
		if err != nil {
			delete(a, key) // a write that has failed may or may not have happened
		}
		return err
	}
	for _, size := range []int{100, 5000, 70_000, 600_000} {
		atWork.Add(1)
		running.Go(func() {
			ready := sync.OnceFunc(atWork.Done)
			defer ready()
			for i := 0; ; i++ {
				key := fmt.Sprint(prefix, "/", size, "/", i)
				err := write(key, size)
				if err == nil && i%3 == 0 {
					err = write(key, -1)
				}
				if err != nil {
					if i <= enough {
						w.Errorf("a write fails before the stop: %v", err)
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
	return a
}

// checkWrites checks that every acknowledged write and delete has survived.
func (s *store) checkWrites(a acknowledged) {
	w := s.writers()
	for key, size := range a {
		if size < 0 {
			w.do(404, "GET "+key, "")
		} else {
			w.wantContent(key, content(key, size))
		}
	}
}
