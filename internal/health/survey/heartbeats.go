package survey

import (
	"context"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
)

const (
	// SilentFor is how old the newest heartbeat of a host must be for the host to count as silent.
	// Computing that age compares the clocks of two hosts, so only the status may depend on it.
	SilentFor = 20 * time.Second
	// GoneAfter is how long a silent host still counts as a part of the cluster.
	GoneAfter = 7 * 24 * time.Hour
	// StoppingTrouble is the Heartbeat.Trouble of an agent that is stopping its processes. The text
	// is a part of the file format (internal/control/FORMAT.md), so it must never change.
	StoppingTrouble = "its agent is stopping"
)

// Host is a host as its last files on the mount show it.
type Host struct {
	discovery.Heartbeat
	Silent bool
	CutOff bool // the host has lost the network, and hands its services over
	Apart  bool // most other hosts can't use the services of this host

	begun         uint64                // the number of the newest heartbeat file, which may be incomplete
	skew          time.Duration         // how far the host's clock is from ours; measured by ConfirmSilence
	reach         discovery.Unreachable // the host's report of the hosts that it can't reach
	fenced        bool                  // other hosts have fenced this host since its last heartbeat
	successorLeft bool                  // a later host with the same name has ended cleanly
}

// works reports whether other hosts can use the services of this one.
func (h *Host) works() bool { return !h.Silent && !h.Apart }

// ReadHosts returns the hosts whose agent has not ended cleanly, ascending.
func ReadHosts(fsys fsbackend.FS, now time.Time) ([]*Host, error) {
	hosts, _, err := readHosts(fsys, now)
	return hosts, err
}

// readHosts is like ReadHosts, but it also returns the last heartbeats of the hosts that have left
// cleanly.
func readHosts(fsys fsbackend.FS, now time.Time) (hosts []*Host, left []discovery.Heartbeat, _ error) {
	ids, err := discovery.Hosts(fsys)
	if err != nil {
		return nil, nil, err
	}
	signs, err := discovery.Alive(fsys)
	if err != nil {
		return nil, nil, err
	}
	for _, id := range ids {
		// "begun" is the number of the newest heartbeat file, which may still be incomplete. b.Seq
		// is 0 if the host has no complete heartbeat.
		b, begun, err := discovery.LastCompleteHeartbeat(fsys, id)
		// Fail on the heartbeat of a newer ostor. If the host were skipped, its services would look
		// lost.
		if fault.IsNewer(err) {
			return nil, nil, err
		}
		if err != nil || b.Seq == 0 {
			continue // An unreadable heartbeat counts as missing.
		}
		if b.Leaving {
			left = append(left, b)
			continue
		}
		h := &Host{Heartbeat: b, Silent: now.Sub(b.Wall) >= SilentFor, begun: begun}
		if h.Silent {
			// Ignore an error, which only makes the advice less exact.
			h.fenced, _ = discovery.WasFenced(fsys, id, begun)
		}
		hosts = append(hosts, h)

		// Add the host's report of unreachable hosts, if it has one.
		if seq := signs[id].Unreachable; seq != 0 {
			u, err := discovery.ReadUnreachable(fsys, id, seq)
			// Ignore a report that is unreadable or outdated, because the agent has just replaced
			// it.
			if err == nil && u.Current(b.Seq) {
				h.reach = u
				h.CutOff = u.CutOff
			}
		}
	}
	for _, h := range hosts {
		// Note whether a later host with the same name has ended cleanly.
		h.successorLeft = IsReplaced(&h.Heartbeat, left)
	}
	return hosts, left, nil
}

// IsReplaced reports whether one of the heartbeats in others has the same hostname as last, and is
// newer. That shows that a new host has replaced the old one, as the next pod of a StatefulSet
// does.
func IsReplaced(last *discovery.Heartbeat, others []discovery.Heartbeat) bool {
	return last.Hostname != "" && slices.ContainsFunc(others, func(o discovery.Heartbeat) bool {
		return o.Hostname == last.Hostname && o.Wall.After(last.Wall)
	})
}

// ConfirmSilence corrects Host.Silent for hosts whose clocks differ from ours. If the newest
// heartbeat of a host is old or from the future, it waits up to wait for the next heartbeat. The
// host is silent if none arrives.
func ConfirmSilence(ctx context.Context, fsys fsbackend.FS, hosts []*Host, now time.Time, wait time.Duration) error {
	// A host is in doubt if its heartbeat is old, or more than a second in the future. It counts as
	// silent until a new heartbeat arrives.
	doubtful := slices.DeleteFunc(slices.Clone(hosts), func(h *Host) bool {
		return !h.Silent && now.Sub(h.Wall) > -time.Second
	})
	for _, h := range doubtful {
		h.Silent = true
	}
	checkEvery := wait / 16
	for begin := time.Now(); len(doubtful) > 0 && time.Since(begin) < wait; {
		if pause.For(ctx, checkEvery) != nil {
			return ctx.Err()
		}
		for _, h := range doubtful {
			last, err := discovery.LastHeartbeat(fsys, h.Host)
			if err != nil {
				return err
			}
			// A heartbeat is new only if its number is higher than h.begun, the number of the
			// newest heartbeat file that the survey has seen.
			if last <= h.begun {
				continue
			}
			h.Silent = false
			// The time in the new heartbeat shows how far the clocks differ. If the file is still
			// being written, the next inquiry measures that difference instead.
			if b, err := discovery.ReadHeartbeat(fsys, h.Host, last); err == nil {
				h.skew = b.Wall.Sub(now.Add(time.Since(begin))).Abs()
			}
		}
		doubtful = slices.DeleteFunc(doubtful, func(h *Host) bool { return !h.Silent })
	}
	return nil
}

// recall copies the results of ConfirmSilence from the hosts of an earlier survey, so that the
// second survey need not wait for heartbeats again.
func recall(hosts, earlier []*Host) {
	for _, h := range hosts {
		for _, was := range earlier {
			if was.Host == h.Host {
				// A new heartbeat since the earlier survey ends the silence.
				h.Silent = was.Silent && was.Seq == h.Seq
				h.skew = was.skew
			}
		}
	}
}

// findApart sets Host.Apart for the hosts whose services most other hosts can't use.
func findApart(hosts []*Host) {
	serving := slices.DeleteFunc(slices.Clone(hosts), func(h *Host) bool { return h.Silent || h.CutOff })
	for _, h := range hosts {
		switch {
		case h.Silent:
		case h.CutOff:
			// A host that is cut off counts as apart only if another host can serve instead.
			h.Apart = len(serving) > 0
		default:
			// Count the hosts that this one can't reach, or that can't reach it. reach.Hosts lists
			// the hosts that a host reports as unreachable.
			missed := 0
			for _, other := range serving {
				if slices.Contains(h.reach.Hosts, other.Host) || slices.Contains(other.reach.Hosts, h.Host) {
					missed++
				}
			}
			others := len(serving) - 1
			h.Apart = 2*missed > others
		}
	}
}
