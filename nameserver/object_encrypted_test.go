package nameserver

import (
	"maps"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// TestEncryptedSizes checks that EachLink reports the stored size of an encrypted object or part,
// and not the size of its plaintext. Otherwise fsck would find a mismatch. The size must stay the
// same when the upload is completed, and when the part moves to another object server.
func TestEncryptedSizes(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	s := newSite(memfs.New()).mustOpen(t, noCleanStop)
	defer func() { _ = s.Close(ctxb) }()
	when := time.Date(2025, 1, 2, 3, 4, 5, 0, time.UTC)
	guarded := func(key string) cluster.Link {
		l := cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, 1), Object: cluster.NewObjectID()}
		must.Succeed(t, s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: key, Content: l, Timeout: time.Hour}))
		return l
	}
	sizes := func() map[cluster.ObjectID]int64 {
		found := map[cluster.ObjectID]int64{}
		var mu sync.Mutex
		must.Succeed(t, s.EachLink(ctxb, func(_ cluster.ServiceID, h cluster.Referrer, size int64) error {
			mu.Lock()
			defer mu.Unlock()
			found[h.Object] = size
			return nil
		}))
		return found
	}
	want := map[cluster.ObjectID]int64{} // the stored size of each object that has a name
	check := func(what string) {
		t.Helper()
		if got := sizes(); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", what, got, want)
		}
		must.Succeed(t, s.Check(ctxb))
	}
	for _, encrypted := range []bool{false, true} {
		const size = 100_000
		stored := int64(size)
		if encrypted {
			stored = cluster.StoredBytes(size)
		}
		key := map[bool]string{false: "plain", true: "encrypted"}[encrypted]

		// First a single object, then a part: in a running upload, in the completed object, and
		// after a move.
		one := guarded(key)
		e := cluster.Entry{Key: key, Modified: when, Size: size, ETag: "x", Content: one, Encrypted: encrypted}
		_, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: bucket, Entry: e})
		must.Succeed(t, err)
		want[one.Object] = stored

		up := cluster.Upload{ID: cluster.NewUploadID(), Key: key + "/parts", Initiated: when,
			Template: cluster.Entry{Encrypted: encrypted}}
		must.Succeed(t, s.CreateUpload(ctxb, bucket, up))
		part := guarded(up.Key)
		must.Succeed(t, s.PutPart(ctxb, bucket, up.Key, up.ID,
			cluster.Part{Number: 1, Size: size, Content: part, ETag: "x", Modified: when}))
		want[part.Object] = stored
		check(key + ", running")
		e, err = s.CompleteUpload(ctxb, cluster.CompleteUploadRequest{Bucket: bucket, Key: up.Key, ID: up.ID, ETag: "x",
			Modified: when, Parts: []cluster.CompletePart{{Number: 1, ETag: "x"}}})
		must.Succeed(t, err)
		if e.Encrypted != encrypted || e.Size != size {
			t.Errorf("%s has %d bytes, encrypted %v", up.Key, e.Size, e.Encrypted)
		}
		check(key + ", completed")
		moved := guarded(up.Key)
		must.Succeed(t, s.ReplaceLink(ctxb, cluster.ReplaceLinkRequest{Bucket: bucket, Key: up.Key, Old: part,
			New: moved}))
		delete(want, part.Object)
		want[moved.Object] = stored
		check(key + ", moved")
	}
}
