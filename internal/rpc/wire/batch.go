package wire

import (
	"bytes"
	"context"
	"sync"
	"time"

	"ostor/internal/cluster"
)

// batchTime is the time after which READ_OBJECTS stops reading further objects. So its reply comes
// well within the caller's timeout.
const batchTime = time.Second

var readObjects = newCall(82, "READ_OBJECTS", idempotent,
	func(c *codec, v *[]cluster.SizedObject) {
		list(c, v, func(c *codec, o *cluster.SizedObject) {
			id(c, &o.ID)
			u64(c, &o.Size)
		})
	},
	empty,
	noReply(func(srv objectServer, ctx context.Context, objects []cluster.SizedObject) error {
		// Read the objects into one buffer, and send it as the data of the call.
		room := batches.Get().(*[cluster.MaxBatchBytes]byte)
		defer batches.Put(room)
		n := int64(0) // how many bytes of the buffer are filled
		begun := time.Now()
		for _, o := range objects {
			// Stop without an error if the object does not fit, the time is up, or the read fails.
			// The length of the data tells the caller which objects it has got.
			fits := o.Size >= 1 && o.Size <= cluster.MaxBatchBytes-n
			if !fits || time.Since(begun) > batchTime {
				break
			}
			if srv.ReadObject(ctx, o.ID, 0, o.Size, bytes.NewBuffer(room[n:n])) != nil {
				break
			}
			n += o.Size
		}
		_, err := srv.data.Write(room[:n])
		return err
	}))

var batches = sync.Pool{New: func() any { return new([cluster.MaxBatchBytes]byte) }}

// ReadObjects implements cluster.BatchReader.
func (s ObjectServer) ReadObjects(ctx context.Context, objects []cluster.SizedObject, p []byte) (int, error) {
	// The buffer begins with p[:0] and gets at most len(p) bytes, so the download fills p in place.
	w := &exactWriter{w: bytes.NewBuffer(p[:0]), left: int64(len(p))}
	request := encode(nil, &objects, readObjects.request)
	if _, err := s.To.Download(ctx, readObjects.code, request, w, w.left, nil); err != nil {
		return 0, err
	}
	return len(p) - int(w.left), nil
}
