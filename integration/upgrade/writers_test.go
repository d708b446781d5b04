//go:build linux

package upgrade

import (
	"fmt"
	"sync"
)

// acknowledged is what a store has promised the writers: the size of the object under each key, or
// -1 if it is deleted.
type acknowledged map[string]int

// prepareWriters makes a bucket about which there is no question.
func (s *store) prepareWriters() {
	s.writer = s.writers().newUser("writer")
	s.writers().create()
}

func (s *store) writers() client { return s.client("busy").as(s.writer) }

// writeUntil puts and deletes objects with a prefix, and calls stop when all writers are at work.
// Each writer ends at its first error.
func (s *store) writeUntil(prefix string, stop func()) acknowledged {
	const enough = 8 // objects of each writer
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
			delete(a, key) // the outcome is unknown
		}
		return err
	}
	for _, size := range []int{100, 5000, 70_000, 600_000} {
		atWork.Add(1)
		running.Go(func() {
			for i := 0; ; i++ {
				key := fmt.Sprint(prefix, "/", size, "/", i)
				err := write(key, size)
				if err == nil && i%3 == 0 {
					err = write(key, -1)
				}
				if err != nil && i <= enough {
					w.Errorf("a write fails before the stop: %v", err)
				}
				if i == enough || err != nil && i < enough {
					atWork.Done()
				}
				if err != nil {
					return
				}
			}
		})
	}
	atWork.Wait()
	stop()
	running.Wait()
	return a
}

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
