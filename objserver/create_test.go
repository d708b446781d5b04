package objserver

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestAbandonedCreate lets a client give up while its call waits for the store. The call must then
// not create the object, which would only delay later calls.
func TestAbandonedCreate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := openChecked(t, testOptions(newFS(t), &fake.Owner{Gen: 1}))

		// Block the engine with another transaction for a minute.
		unblock := make(chan struct{})
		time.AfterFunc(time.Minute, func() { close(unblock) })
		go func() {
			_ = s.store.Update(t.Context(), func(*store.Tx) error {
				<-unblock
				return nil
			})
		}()
		synctest.Wait()

		// The client gives up after 5 s. Neither an object nor a reserved block may remain.
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		id := cluster.NewObjectID()
		data := content(1, 100)
		if _, err := s.CreateObject(ctx, id, 100, bytes.NewReader(data)); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("the call ends with %v", err)
		}
		if _, err := s.StatObject(t.Context(), id); !errors.Is(err, fault.NotFound) || s.Stats().Allocated > 0 {
			t.Errorf("got %v, and %d bytes are allocated", err, s.Stats().Allocated)
		}
	})
}
