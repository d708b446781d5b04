package daemon

import (
	"context"
	"time"

	"ostor/internal/observe/logkey"
)

const (
	// prepareTimeout bounds the part of a handover in which the service still answers. It includes
	// drainTimeout for uploads.
	prepareTimeout = 20 * time.Second
	// quickCheckpoint is the duration of a checkpoint that is quick enough: another one would not
	// shorten the log any further.
	quickCheckpoint = 100 * time.Millisecond
	// abortCallsAfter is how long running calls may go on once the service takes no new ones.
	abortCallsAfter = 200 * time.Millisecond
)

// HandOver stops a service whose clients are other processes, which go on with the service's next
// owner. Unlike Stop, it keeps the time in which nobody answers as short as possible:
//
//  1. The service answers as usual while long uploads finish, and while it makes its last
//     checkpoint.
//  2. A name server tells its partners that it stops.
//  3. The service takes no new calls. After a moment it closes the connections of those that still
//     run, such as downloads and backups. That is no error.
//  4. It writes the rest of its log, and releases the lease.
func (s *Service) HandOver(ctx context.Context) error {
	s.prepareHandOver(ctx)
	if s.announce != nil {
		s.announce(ctx)
	}
	began := time.Now()
	grace, cancel := context.WithTimeout(ctx, abortCallsAfter)
	defer cancel()
	aborted := s.endReplies(grace) != nil
	err := s.closeAndRelease(ctx)
	s.log.Debug("stopped", "calls_cut", aborted, logkey.Duration, time.Since(began))
	return err
}

// prepareHandOver waits for uploads and makes a checkpoint while the service still answers. New
// changes arrive during a checkpoint, so it repeats the checkpoint as long as each one is clearly
// quicker than the one before.
func (s *Service) prepareHandOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	uploads, cancelUploads := context.WithTimeout(ctx, drainTimeout)
	defer cancelUploads()
	for previous := prepareTimeout; ; {
		s.rpc.AwaitUploads(uploads)
		began := time.Now()
		if err := s.prepare(ctx); err != nil { // This call makes the checkpoint.
			s.log.Info("the service stops without a checkpoint", logkey.Error, err)
			return
		}
		took := time.Since(began)
		hasStoppedImproving := took > previous*3/4
		if took <= quickCheckpoint || hasStoppedImproving {
			return
		}
		previous = took
	}
}
