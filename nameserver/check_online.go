package nameserver

import (
	"bytes"
	"context"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

var _ cluster.NameChecker = (*Server)(nil)

// CheckStatus implements [cluster.Checker].
func (s *Server) CheckStatus(context.Context) (st cluster.CheckStatus, err error) {
	err = s.view(func(snap *store.Snapshot) error {
		st = cluster.CheckStatus{Time: time.Now(), Requests: s.counters.keyRequests.Load(),
			Entries: int64(snap.Entries()), HeldBytes: s.store.RetainedBytes()}
		return nil
	})
	return st, err
}

// WatchFiles returns a watcher for the files of the server's log and tree. Stop using it before
// Close.
func (s *Server) WatchFiles() *store.FileWatch { return s.store.WatchFiles() }

// CheckPart implements [cluster.Checker].
func (s *Server) CheckPart(ctx context.Context, r cluster.CheckPartRequest) (cluster.CheckPartReply, error) {
	// Give starts the check or continues it, and lets it run for one time slice.
	entries, problems, err := s.checks.Give(ctx, r, cluster.CheckTimeSlice, func(ctx context.Context) ([]error, error) {
		return s.checkPart(ctx, r.Part)
	})
	return cluster.NewCheckPartReply(entries, problems), err
}

// checkPart runs one part of a check: that of the files, or that of the tables.
func (s *Server) checkPart(ctx context.Context, part cluster.CheckedPart) (problems []error, err error) {
	ctx, cancel := s.untilClose(ctx)
	defer cancel()
	err = s.view(func(*store.Snapshot) (err error) { // the view makes Close wait for the check
		switch part {
		case cluster.CheckFiles:
			problems, err = s.store.CheckFiles(ctx)
			return err
		case cluster.CheckTables:
			return s.checkTables(ctx)
		}
		return fault.New(fault.NotSupported, "a check has no part %d", part)
	})
	if ctx.Err() != nil {
		return nil, fault.New(fault.Unavailable, "nameserver: closed")
	}
	return problems, err
}

// cutLinksPerPage limits a page of CutLinks. The caller looks up each link, which takes longer than
// reading the page.
const cutLinksPerPage = 4096

// CutLinks implements [cluster.NameChecker].
func (s *Server) CutLinks(ctx context.Context, r cluster.ReadCutRequest) (p cluster.CutLinkPage, err error) {
	c, err := s.cuts.use(r.ID)
	if err != nil {
		return p, err
	}
	// The data comes from the cut's own snapshot. The view only makes Close wait for this call.
	err = s.view(func(*store.Snapshot) error {
		c.mu.RLock()
		defer c.mu.RUnlock()
		if c.snap == nil {
			return errCutEnded
		}
		// Read the tables in ascending order. The caller may continue in a later cut, and by then a
		// link can have moved from a head to a noncurrent version, or from a part to a part table.
		// In this order, such a link stays ahead of the cursor.
		for _, tag := range [...]byte{table.TagHead, table.TagPart, table.TagTable, table.TagVersion} {
			if err := s.addCutLinks(ctx, c.snap, tag, &r, &p); err != nil || p.Next != nil {
				return err
			}
		}
		return nil
	})
	return p, err
}

// addCutLinks adds the links of one table to a page, and sets p.Next if the page is full.
func (s *Server) addCutLinks(ctx context.Context, snap *store.Snapshot, tag byte, r *cluster.ReadCutRequest,
	p *cluster.CutLinkPage) error {
	it := snap.Iter([]byte{tag}, []byte{tag + 1})
	defer it.Close()
	it.Seek(r.After)
	begun := time.Now()
	placement := s.newSlotState().placement

	// next advances the iterator, and ends the page when it has enough links or its time slice is
	// used up.
	next := func() bool {
		if !it.Next() {
			return false
		}
		const rowsPerClockCheck = 64
		// Read the clock only at every 64th row.
		checksClock := p.Rows%rowsPerClockCheck == rowsPerClockCheck-1
		if len(p.Links) >= cutLinksPerPage || (checksClock && time.Since(begun) >= cluster.CheckTimeSlice) {
			p.Next = bytes.Clone(it.Key())
			return false
		}
		p.Rows++
		return true
	}

	// Add the links of the keys in the requested slots.
	err := s.linksOf(ctx, snap, it, next, func(server cluster.ServiceID, h cluster.Referrer, size int64) error {
		if r.Slots.Has(placement.SlotOf(h.Bucket, h.Key)) {
			p.Links = append(p.Links, cluster.NamedLink{LinkHolder: h, Server: server, Size: size})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return it.Err()
}
