package discovery

import (
	"context"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/loss"
)

// lossWait is how long a request waits at most for its loss record to be written, because the mount
// may hang.
const lossWait = time.Second

var _ cluster.LossRecorder = (*Topology)(nil)

// RecordLoss implements cluster.LossRecorder. Only one goroutine at a time writes a record. Close
// does not wait for that goroutine, which ends when the mount answers or the process exits.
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
	if !t.recordingLoss.CompareAndSwap(false, true) {
		// Another loss is being recorded, so ostor status will show a problem anyway. The next read
		// of this object records its loss.
		return
	}
	go func() {
		defer cancel()
		defer t.recordingLoss.Store(false)
		if err := loss.In(t.opts.FS, VolumeDir(t.opts.Volume)).Add(record); err != nil {
			t.log.Warn("cannot record a lost object for ostor status", logkey.Error, err)
		}
	}()
	// Wait until the goroutine has written the record and cancelled ctx, or until lossWait is over.
	<-ctx.Done()
}
