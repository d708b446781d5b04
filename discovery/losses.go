package discovery

import (
	"context"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/loss"
)

// lossWait is how long a request waits until its loss is recorded. The mount may hang.
const lossWait = time.Second

var _ cluster.LossRecorder = (*Topology)(nil)

// RecordLoss implements cluster.LossRecorder. One goroutine at a time writes a record. Close does
// not wait for it: it ends when the mount answers, or with the process.
func (t *Topology) RecordLoss(l cluster.Link, cause error) {
	var record loss.Record
	switch fault.KindOf(cause) {
	case fault.NotFound:
		record = loss.Of(loss.Missing, l)
	case fault.Corrupt:
		record = loss.Of(loss.Damaged, l)
	default:
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, lossWait)
	defer cancel()
	if !t.marking.CompareAndSwap(false, true) {
		return // the status has the loss that is being recorded, and the next read records this one
	}
	go func() {
		defer cancel()
		defer t.marking.Store(false)
		if err := loss.In(t.opts.FS, VolumeDir(t.opts.Volume)).Add(record); err != nil {
			t.log.Warn("cannot record a lost object for ostor status", logkey.Error, err)
		}
	}()
	<-ctx.Done()
}
