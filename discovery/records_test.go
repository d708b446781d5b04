package discovery

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/fault"
)

// callerFunc is a function as a wire.Caller.
type callerFunc func(ctx context.Context) error

func (f callerFunc) Call(ctx context.Context, _ uint16, _, reply []byte) ([]byte, error) {
	return reply, f(ctx)
}

// TestBackupIsAskedAgain lets the name server that has some records be silent, while its partner
// (the backup) says for a while that it is not the primary. askBoth must keep asking the partner,
// and return its first real answer.
func TestBackupIsAskedAgain(t *testing.T) {
	t.Parallel()
	const answersFrom = 1250 * time.Millisecond
	for _, backupFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			c := primaryCaller{primary: new(primary),
				assigned: callerFunc(func(ctx context.Context) error {
					<-ctx.Done()
					return ctx.Err()
				}),
				partner: callerFunc(func(context.Context) error {
					if time.Since(begin) < answersFrom {
						return fault.Elsewhere
					}
					return nil
				})}
			c.primary.isPartner.Store(backupFirst)
			const anyOp = 0
			a := c.askBoth(t.Context(), anyOp, nil)
			if took := time.Since(begin); a.err != nil || !a.fromPartner || took > answersFrom+askAgainAfter {
				t.Errorf("got %+v after %v, want the answer of the backup", a, took)
			}
		})
	}
}
