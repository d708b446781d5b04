package wire

import (
	"context"
	"errors"
	"fmt"
	"io"

	"ostor/internal/base/readahead"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// ObjectCaller is a Caller that can also send and receive the bytes of objects.
type ObjectCaller interface {
	Caller
	// Upload is Call with a body of size bytes.
	Upload(ctx context.Context, op uint16, request []byte, body io.Reader, size int64, reply []byte) ([]byte, error)
	// Download is Call, and writes the data that the server sends to w. size is the expected length
	// of the data.
	Download(ctx context.Context, op uint16, request []byte, w io.Writer, size int64, reply []byte) ([]byte, error)
}

// Data is the server's end of a call with the bytes of an object.
type Data interface {
	Body() io.Reader // the bytes from the client
	io.Writer        // sends bytes to the client
}

// ObjectServer implements cluster.ObjectServer and cluster.Trash by calls to an object server.
type ObjectServer struct{ To ObjectCaller }

var (
	_ cluster.ObjectServer = ObjectServer{}
	_ cluster.Locator      = ObjectServer{}
	_ cluster.Pinner       = ObjectServer{}
	_ cluster.Trash        = ObjectServer{}
)

// objectServer is an object server together with the data stream of the one call that it serves.
type objectServer struct {
	cluster.ObjectServer
	data Data
}

type createObjectRequest struct {
	ID   cluster.ObjectID
	Size int64
}

// objectInfo encodes or decodes the size and the checksum of an object.
func objectInfo(c *codec, v *cluster.ObjectInfo) {
	u64(c, &v.Size)
	u32(c, &v.CRC32C)
}

var createObject = newCall(28, "CREATE_OBJECT", atMostOnce,
	func(c *codec, v *createObjectRequest) {
		id(c, &v.ID)
		u64(c, &v.Size)
	},
	objectInfo,
	func(srv objectServer, ctx context.Context, r createObjectRequest) (cluster.ObjectInfo, error) {
		return srv.CreateObject(ctx, r.ID, r.Size, srv.data.Body())
	})

// CreateObject implements cluster.ObjectServer.
func (s ObjectServer) CreateObject(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader) (
	cluster.ObjectInfo, error) {
	b := buffers.Get().(*buffer)
	defer b.free()
	b.request = encode(b.request[:0], &createObjectRequest{id, size}, createObject.request)
	var err error
	b.reply, err = s.To.Upload(ctx, createObject.code, b.request, body, size, b.reply)
	if err != nil {
		return cluster.ObjectInfo{}, fmt.Errorf("create object %s: %w", id, err)
	}
	return decodeReply(b.reply, createObject.reply)
}

type cloneObjectRequest struct {
	ID     cluster.ObjectID
	From   cluster.ObjectID
	Offset int64
	Length int64
}

var cloneObject = newCall(62, "CLONE_OBJECT", atMostOnce,
	func(c *codec, v *cloneObjectRequest) {
		id(c, &v.ID)
		id(c, &v.From)
		u64(c, &v.Offset)
		u64(c, &v.Length)
	},
	objectInfo,
	func(srv objectServer, ctx context.Context, r cloneObjectRequest) (cluster.ObjectInfo, error) {
		return srv.CloneObject(ctx, r.ID, r.From, r.Offset, r.Length)
	})

// CloneObject implements cluster.ObjectServer.
func (s ObjectServer) CloneObject(ctx context.Context, id, from cluster.ObjectID, offset, length int64) (
	cluster.ObjectInfo, error) {
	info, err := cloneObject.send(ctx, s.To, cloneObjectRequest{id, from, offset, length})
	if err != nil {
		return info, fmt.Errorf("clone object %s: %w", from, err)
	}
	return info, nil
}

type readObjectRequest struct {
	ID     cluster.ObjectID
	Offset int64
	Length int64
}

var readObject = newCall(4, "READ", idempotent,
	func(c *codec, v *readObjectRequest) {
		id(c, &v.ID)
		u64(c, &v.Offset)
		u64(c, &v.Length)
	},
	empty,
	noReply(func(srv objectServer, ctx context.Context, r readObjectRequest) error {
		return srv.ReadObject(ctx, r.ID, r.Offset, r.Length, srv.data)
	}))

type readAheadRequest struct {
	Range  readObjectRequest
	Window readahead.Window
}

var readAhead = newCall(78, "READ_AHEAD", idempotent,
	func(c *codec, v *readAheadRequest) {
		readObject.request(c, &v.Range)
		u64(c, &v.Window)
	},
	empty,
	noReply(func(srv objectServer, ctx context.Context, r readAheadRequest) error {
		return srv.ReadObject(readahead.With(ctx, r.Window), r.Range.ID, r.Range.Offset, r.Range.Length, srv.data)
	}))

// ReadObject implements cluster.ObjectServer. It returns fault.Unavailable when the server sends
// fewer or more bytes than requested.
func (s ObjectServer) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	_, err := s.ReadSome(ctx, id, offset, length, w)
	return err
}

// ReadSome is ReadObject, and returns how many bytes it has written, also after an error.
func (s ObjectServer) ReadSome(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) (
	int64, error) {
	b := buffers.Get().(*buffer)
	defer b.free()
	r := readAheadRequest{readObjectRequest{id, offset, length}, readahead.Of(ctx)}
	exact := &exactWriter{w: w, left: length}
	var err error

	// If the context asks the server to read ahead, try the operation that can say so.
	if r.Window > 0 {
		b.request = encode(b.request[:0], &r, readAhead.request)
		b.reply, err = s.To.Download(ctx, readAhead.code, b.request, exact, length, b.reply)
	}
	// A server of 0.2.0 does not know READ_AHEAD, and gets a plain READ.
	refused := errors.Is(err, fault.NotSupported) && exact.left == length
	if r.Window == 0 || refused {
		b.request = encode(b.request[:0], &r.Range, readObject.request)
		b.reply, err = s.To.Download(ctx, readObject.code, b.request, exact, length, b.reply)
	}
	if err == nil && exact.left != 0 {
		err = fault.New(fault.Unavailable, "the server sent %d bytes too few", exact.left)
	}
	if err != nil {
		return length - exact.left, fmt.Errorf("read object %s: %w", id, err)
	}
	return length, nil
}

// exactWriter refuses bytes beyond those that were requested.
type exactWriter struct {
	w    io.Writer
	left int64 // how many of the requested bytes have not been written yet
}

func (e *exactWriter) Write(p []byte) (int, error) {
	if int64(len(p)) > e.left {
		return 0, fault.New(fault.Unavailable, "the server sent more bytes than requested")
	}
	n, err := e.w.Write(p)
	e.left -= int64(n)
	return n, err
}

var locate = newCall(53, "LOCATE", idempotent, readObject.request, (*codec).bytes,
	func(srv objectServer, ctx context.Context, r readObjectRequest) ([]byte, error) {
		l, ok := srv.ObjectServer.(cluster.Locator)
		if !ok {
			return nil, nil // no location: the caller must use ReadObject
		}
		return l.Locate(ctx, r.ID, r.Offset, r.Length)
	})

// Locate implements cluster.Locator.
func (s ObjectServer) Locate(ctx context.Context, id cluster.ObjectID, offset, length int64) ([]byte, error) {
	return locate.send(ctx, s.To, readObjectRequest{id, offset, length})
}

type pinRequest struct {
	Pin   cluster.PinID
	Range readObjectRequest
}

var pinRange = newCall(76, "HOLD_RANGE", idempotent,
	func(c *codec, v *pinRequest) {
		u64(c, &v.Pin)
		readObject.request(c, &v.Range)
	},
	(*codec).bytes,
	func(srv objectServer, ctx context.Context, r pinRequest) ([]byte, error) {
		pinner, ok := srv.ObjectServer.(cluster.Pinner)
		if !ok {
			return nil, nil // no location: the caller must use ReadObject
		}
		return pinner.Pin(ctx, r.Pin, r.Range.ID, r.Range.Offset, r.Range.Length)
	})

// Pin implements cluster.Pinner.
func (s ObjectServer) Pin(ctx context.Context, pin cluster.PinID, id cluster.ObjectID, offset, length int64) (
	[]byte, error) {
	return pinRange.send(ctx, s.To, pinRequest{pin, readObjectRequest{id, offset, length}})
}

var renewPin = newCall(77, "RENEW_HOLD", idempotent, u64[cluster.PinID], empty,
	noReply(func(srv objectServer, ctx context.Context, pin cluster.PinID) error {
		pinner, ok := srv.ObjectServer.(cluster.Pinner)
		if !ok {
			return fault.New(fault.NotFound, "this object server holds no ranges")
		}
		return pinner.RenewPin(ctx, pin)
	}))

// RenewPin implements cluster.Pinner.
func (s ObjectServer) RenewPin(ctx context.Context, pin cluster.PinID) error {
	return renewPin.do(ctx, s.To, pin)
}

var usedBytes = newCall(59, "USED_BYTES", idempotent, empty, u64[int64],
	func(srv objectServer, ctx context.Context, _ nothing) (int64, error) {
		s, ok := srv.ObjectServer.(cluster.Sizer)
		if !ok {
			return 0, fault.New(fault.NotSupported, "this object server does not know its size")
		}
		return s.UsedBytes(ctx)
	})

// UsedBytes implements cluster.Sizer.
func (s ObjectServer) UsedBytes(ctx context.Context) (int64, error) {
	return usedBytes.send(ctx, s.To, nothing{})
}

var statObject = newCall(29, "STAT_OBJECT", idempotent, id, objectInfo, objectServer.StatObject)

// StatObject implements cluster.ObjectServer.
func (s ObjectServer) StatObject(ctx context.Context, id cluster.ObjectID) (cluster.ObjectInfo, error) {
	info, err := statObject.send(ctx, s.To, id)
	if err != nil {
		return info, fmt.Errorf("object %s: %w", id, err)
	}
	return info, nil
}

var deleteObjects = newCall(30, "DELETE_OBJECTS", idempotent, objectIDs, empty, noReply(objectServer.DeleteObjects))

// maxDelete is the largest number of objects in one DELETE_OBJECTS request.
const maxDelete = 10000

// DeleteObjects implements cluster.ObjectServer.
func (s ObjectServer) DeleteObjects(ctx context.Context, ids []cluster.ObjectID) error {
	for len(ids) > 0 {
		n := min(len(ids), maxDelete)
		if err := deleteObjects.do(ctx, s.To, ids[:n]); err != nil {
			return err
		}
		ids = ids[n:]
	}
	return nil
}

type listTrashRequest struct {
	After cluster.ObjectID
	Limit int
}

var listTrash = newCall(39, "LIST_TRASH", idempotent,
	func(c *codec, v *listTrashRequest) {
		id(c, &v.After)
		u64(c, &v.Limit)
	},
	func(c *codec, v *[]cluster.TrashedObject) {
		list(c, v, func(c *codec, v *cluster.TrashedObject) {
			id(c, &v.Object)
			u64(c, &v.Size)
			c.time(&v.Since)
			u8(c, &v.State)
		})
	},
	func(srv objectServer, ctx context.Context, r listTrashRequest) ([]cluster.TrashedObject, error) {
		t, err := srv.trash()
		if err != nil {
			return nil, err
		}
		return t.ListTrash(ctx, r.After, r.Limit)
	})

// trash returns the server as a cluster.Trash, or fault.NotSupported if it is none.
func (s objectServer) trash() (cluster.Trash, error) {
	if t, ok := s.ObjectServer.(cluster.Trash); ok {
		return t, nil
	}
	return nil, fault.New(fault.NotSupported, "this object server has no trash")
}

// ListTrash implements cluster.Trash.
func (s ObjectServer) ListTrash(ctx context.Context, after cluster.ObjectID, limit int) (
	[]cluster.TrashedObject, error) {
	return listTrash.send(ctx, s.To, listTrashRequest{after, limit})
}

var restoreTrash = newCall(40, "RESTORE_TRASH", atMostOnce, objectIDs, u64[int64],
	func(srv objectServer, ctx context.Context, ids []cluster.ObjectID) (int64, error) {
		t, err := srv.trash()
		if err != nil {
			return 0, err
		}
		return t.RestoreTrash(ctx, ids)
	})

// RestoreTrash implements cluster.Trash.
func (s ObjectServer) RestoreTrash(ctx context.Context, ids []cluster.ObjectID) (int64, error) {
	return restoreTrash.send(ctx, s.To, ids)
}

var emptyTrash = newCall(41, "EMPTY_TRASH", atMostOnce, objectIDs, u64[int64],
	func(srv objectServer, ctx context.Context, ids []cluster.ObjectID) (int64, error) {
		t, err := srv.trash()
		if err != nil {
			return 0, err
		}
		return t.EmptyTrash(ctx, ids)
	})

// EmptyTrash implements cluster.Trash.
func (s ObjectServer) EmptyTrash(ctx context.Context, ids []cluster.ObjectID) (int64, error) {
	return emptyTrash.send(ctx, s.To, ids)
}
