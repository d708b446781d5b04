package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// heartbeatInterval is how often the heartbeat checks whether the output has been silent.
const heartbeatInterval = 15 * time.Second

// startHeartbeat prints what is running after each interval in which no package has finished,
// unless that would repeat its previous line. The returned function stops the heartbeat.
func (p *progress) startHeartbeat() (stop func()) {
	stopped := make(chan struct{})
	var beating sync.WaitGroup
	beating.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(heartbeatInterval):
				p.beat()
			}
		}
	})
	return func() {
		close(stopped)
		beating.Wait()
	}
}

// beat prints what is running, unless a package has ended recently, or the line would be the same
// as the last one.
func (p *progress) beat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	activity := p.activity()
	if time.Since(p.lastEnd) < heartbeatInterval || activity == p.lastActivity {
		return
	}
	p.lastActivity = activity
	fmt.Fprintln(p.out, "...  ", activity)
}

// activity names the test that has run longest in each package.
func (p *progress) activity() string {
	var oldest []string
	for _, pkg := range slices.Sorted(maps.Keys(p.running)) {
		if tests := p.running[pkg]; len(tests) > 0 {
			oldest = append(oldest, pkg+" "+tests[0])
		}
	}
	if len(oldest) == 0 {
		return "compiling"
	}
	return "running " + strings.Join(oldest, ", ")
}
