package wire

import (
	"bytes"
	"context"
	"time"

	"ostor/internal/cluster"
)

// batchTime keeps a reply well within the patience of callers.
const batchTime = time.Second

var readObjects = newCall(82, "READ_OBJECTS", idempotent,
	func(c *codec, v *[]cluster.SizedObject) {
		list(c, v, func(c *codec, o *cluster.SizedObject) {
			id(c, &o.ID)
			u64(c, &o.Size)
		})
	},
	func(c *codec, v *[][]byte) { list(c, v, (*codec).bytes) },
	func(srv objectServer, ctx context.Context, objects []cluster.SizedObject) (read [][]byte, _ error) {
		left, begun := int64(cluster.MaxBatchBytes), time.Now()
		for _, o := range objects {
			var b bytes.Buffer
			if o.Size < 1 || o.Size > left || time.Since(begun) > batchTime ||
				srv.ReadObject(ctx, o.ID, 0, o.Size, &b) != nil {
				break
			}
			read, left = append(read, b.Bytes()), left-o.Size
		}
		return read, ctx.Err()
	})

// ReadObjects implements cluster.BatchReader.
func (s ObjectServer) ReadObjects(ctx context.Context, objects []cluster.SizedObject) ([][]byte, error) {
	return readObjects.send(ctx, s.To, objects)
}
