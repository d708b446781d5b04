package nameserver

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

// completeness says whether names may be missing. An object without a name is garbage only if the
// name server cannot have lost the name. Invariants:
//
//  1. An object that was created before sinceMs is never reported as an orphan. Its name may have
//     been in an earlier directory of this server that was lost.
//  2. In state namesUnconfirmed no object is reported as an orphan, and no queued garbage is
//     deleted. In this state the names come from a backup, or an administrator has given up newer
//     names. The missing names may still be found again.
type completeness struct {
	state   byte
	sinceMs int64 // Unix time in milliseconds; its meaning depends on the field "state"
}

const (
	namesComplete    = 1 // every name that was created after sinceMs is here, or was deleted
	namesUnconfirmed = 2 // the names show the state at sinceMs, and newer ones may be missing
)

// clockSkew is the time after a server's first start from which its names count as complete. The
// margin is needed because the time in an object id comes from the clock of another host, and
// because clocks may be set back.
const clockSkew = 24 * time.Hour

const completenessBytes = 10

func (c completeness) encode() []byte {
	return binary.LittleEndian.AppendUint64([]byte{table.FormatCompleteness, c.state}, uint64(c.sinceMs))
}

// decodeCompleteness is the inverse of encode. The bytes are the format, the state, and sinceMs.
func decodeCompleteness(b []byte) (c completeness, err error) {
	if len(b) != completenessBytes || b[0] != table.FormatCompleteness || b[1] < namesComplete ||
		b[1] > namesUnconfirmed {
		return c, fault.Undecodable("the completeness of the names", b, table.FormatCompleteness)
	}
	return completeness{b[1], int64(binary.LittleEndian.Uint64(b[2:]))}, nil
}

// loadCompleteness reads the stored state that says whether names may be missing. If there is none,
// the directory is new or release 0.1.0 wrote it. loadCompleteness then stores that the names are
// complete from now on.
func (s *Server) loadCompleteness(ctx context.Context) error {
	var c completeness
	found := false
	err := s.view(func(snap *store.Snapshot) error {
		b, ok, err := snap.Get(table.CompletenessKey)
		if err != nil || !ok {
			return err
		}
		found = true
		c, err = decodeCompleteness(b)
		// A value that a newer release has written stops the start. Any other value that cannot be
		// decoded is treated as if names were missing.
		if fault.IsNewer(err) {
			return err
		}
		if err != nil {
			s.log.Error("cannot read whether names are missing: assuming that they are", logkey.Error, err)
			c = completeness{state: namesUnconfirmed, sinceMs: s.now()}
		}
		return nil
	})
	if err != nil {
		return err
	}

	// If an administrator has given up lost names, nothing is freed until the remaining names are
	// confirmed.
	alreadyUnconfirmed := found && c.state == namesUnconfirmed
	if s.opts.NamesLost && !alreadyUnconfirmed {
		return s.setCompleteness(ctx, completeness{state: namesUnconfirmed, sinceMs: s.now()})
	}
	// Without a stored state, the names count as complete only for objects that are created after
	// c.sinceMs. That time lies clockSkew in the future, because the clocks of the hosts may
	// differ.
	if !found {
		c = completeness{state: namesComplete, sinceMs: s.now() + clockSkew.Milliseconds()}
		if s.isAdded() {
			c.sinceMs = 0 // a new server has lost nothing, so its names are complete for all time
		}
		return s.setCompleteness(ctx, c)
	}
	s.completeness.Store(&c)
	return nil
}

// isAdded reports whether this server was just added to a volume. It has never served and has no
// slots, so it can't have lost names.
func (s *Server) isAdded() bool {
	if s.opts.Served != 0 || s.opts.Moves == nil {
		return false
	}
	here := s.opts.Moves.Assigned()
	return here.Empty()
}

// setCompleteness stores whether names may be missing: first durably, and then in memory.
func (s *Server) setCompleteness(ctx context.Context, c completeness) error {
	err := s.store.Update(ctx, func(tx *store.Tx) error {
		tx.Frees() // so that a server can start when the file system is full
		tx.Put(table.CompletenessKey, c.encode())
		return nil
	})
	if err == nil {
		s.completeness.Store(&c)
	}
	return err
}

// Unconfirmed returns nil when the names are complete. Otherwise it returns fault.Precondition,
// with the reason why nothing is freed, and the remedy.
func (s *Server) Unconfirmed() error {
	c := s.completeness.Load()
	if c.state != namesUnconfirmed {
		return nil
	}
	return fault.New(fault.Precondition, "the names in %s are as of %s, and newer ones may be found again: "+
		"nothing is freed until an administrator confirms the names with ostor ctl confirm-names", s.opts.Dir,
		table.FromMillis(c.sinceMs).Format(time.RFC3339))
}

// ConfirmNames is called when an administrator confirms that no more names will be found. From then
// on every object without a name is garbage, however old it is, and the garbage queue is processed
// again.
func (s *Server) ConfirmNames(ctx context.Context) error {
	c := completeness{state: namesComplete}
	// Rebuild the link index and the usage counters. They may have objects whose names were lost,
	// or lack some whose names were found.
	var usageErr error
	err := s.resetIndex(ctx, func(tx *store.Tx) {
		tx.Put(table.CompletenessKey, c.encode())
		usageErr = s.resetUsage(tx)
	})
	err = cmp.Or(err, usageErr)
	if err != nil {
		return fmt.Errorf("nameserver: confirm the names: %w", err)
	}
	pause.Wake(s.usage.wake)
	s.completeness.Store(&c)
	// Do the first step of the new index here. It is all that a small server needs.
	if _, err := s.buildLinks(ctx); err != nil {
		s.log.Warn("cannot build the link index, will retry", logkey.Error, err)
	}
	s.log.Info("an administrator confirmed the names, garbage collection continues")
	return nil
}

// covered returns the ids of the objects that were created at or after c.sinceMs, the time from
// which no name can be missing. Only these objects can be orphans. The result reuses the memory of
// ids.
func (c *completeness) covered(ids []cluster.ObjectID) []cluster.ObjectID {
	return slices.DeleteFunc(ids, func(id cluster.ObjectID) bool { return id.Made().UnixMilli() < c.sinceMs })
}
