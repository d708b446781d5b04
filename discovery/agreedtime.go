package discovery

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/pause"
)

const (
	// A living host publishes a heartbeat within heartbeatWait.
	heartbeatWait = 30 * time.Second

	// AgreedTime compares the clocks of at most askedClocks hosts. More hosts would cost more
	// reads, and hardly change the result.
	askedClocks = 15
)

// AgreedTime returns the median of the clocks of the living hosts, so that one host with a wrong
// clock can't delete objects before they expire. If the number of hosts is even, the earlier of the
// two middle times counts. A store without agents has only the clock of this host.
func (t *Topology) AgreedTime(ctx context.Context, clock func() time.Time) (time.Time, error) {
	return agreedTime(ctx, t.opts.FS, clock)
}

// agreedTime implements [Topology.AgreedTime]. It takes heartbeatWait, unless the store has no
// agents. If it learns the time of no host, it returns the time of clock.
func agreedTime(ctx context.Context, fsys fsbackend.FS, clock func() time.Time) (time.Time, error) {
	before, err := Alive(fsys)
	if err != nil || len(before) == 0 {
		return clock(), err
	}

	// A host is alive if it publishes a new heartbeat while we wait.
	if err := pause.For(ctx, heartbeatWait); err != nil {
		return time.Time{}, err
	}
	after, err := Alive(fsys)
	if err != nil {
		return time.Time{}, err
	}
	var living []Heartbeat // only Host and Seq are set
	for host, sign := range after {
		if sign.Seq > before[host].Seq {
			living = append(living, Heartbeat{Host: host, Seq: sign.Seq})
		}
	}

	// Take the times from the heartbeats of a random sample of the living hosts.
	rand.Shuffle(len(living), func(i, j int) { living[i], living[j] = living[j], living[i] })
	var times []time.Time
	for _, l := range living[:min(len(living), askedClocks)] {
		// A heartbeat that cannot be read has just been replaced, and is skipped.
		if h, err := ReadHeartbeat(fsys, l.Host, l.Seq); err == nil {
			times = append(times, h.Wall)
		}
	}
	if len(times) == 0 {
		return clock(), nil
	}
	// Return the median. Of two middle times, take the earlier one.
	slices.SortFunc(times, time.Time.Compare)
	return times[(len(times)-1)/2], nil
}
