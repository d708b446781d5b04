//go:build linux

package upgrade

import (
	"fmt"
	"sync"
)

// writers put and delete objects while the release ends.
type writers struct{ client }

// acknowledged is what the release has promised the writers.
type acknowledged struct {
	client
	sizes map[string]int // by key; -1 for a deleted object
}

// newWriters makes a bucket about which there is no question.
func (s *store) newWriters() writers {
	c := s.client("busy")
	return writers{c.as(c.newUser("writer")).create()}
}

// until calls stop when the writers are at work. Each writer ends at its first error.
func (w writers) until(stop func()) acknowledged {
	const enough = 8 // objects of each writer
	a := acknowledged{w.client, map[string]int{}}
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
		if a.sizes[key] = size; err != nil {
			delete(a.sizes, key) // the outcome is unknown
		}
		return err
	}
	for _, size := range []int{100, 5000, 70_000, 600_000} {
		atWork.Add(1)
		running.Go(func() {
			for i := 0; ; i++ {
				key := fmt.Sprint(size, "/", i)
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

func (a acknowledged) check() {
	for key, size := range a.sizes {
		if size < 0 {
			a.do(404, "GET "+key, "")
		} else {
			a.holds(key, content(key, size))
		}
	}
}
