package wire

import (
	"context"

	"ostor/internal/cluster"
)

// This file has the calls about multipart uploads, and about the objects that they made.

type partsRequest struct {
	Bucket cluster.BucketID
	Key    string
	Table  cluster.ObjectID
	Offset int64
	Limit  int
}

type partPage struct {
	Parts []cluster.Part
	More  bool
}

// partPageFields encodes or decodes a page of parts.
func partPageFields(c *codec, v *partPage) {
	c.bool(&v.More)
	list(c, &v.Parts, part)
}

var parts = newCall(10, "PARTS", idempotent,
	func(c *codec, v *partsRequest) {
		u64(c, &v.Bucket)
		id(c, &v.Table)
		u64(c, &v.Offset)
		u64(c, &v.Limit)
		c.string(&v.Key)
	},
	partPageFields,
	func(srv cluster.NameServer, ctx context.Context, r partsRequest) (p partPage, err error) {
		p.Parts, err = srv.Parts(ctx, r.Bucket, r.Key, r.Table, r.Offset, r.Limit)
		return p, err
	})

// Parts implements cluster.NameServer.
func (s NameServer) Parts(ctx context.Context, bucket cluster.BucketID, key string, table cluster.ObjectID,
	offset int64, limit int,
) ([]cluster.Part, error) {
	p, err := parts.send(ctx, s.To, partsRequest{bucket, key, table, offset, limit})
	return p.Parts, err
}

type createUploadRequest struct {
	Bucket cluster.BucketID
	Upload cluster.Upload
}

var createUpload = newCall(18, "CREATE_UPLOAD", ticketed,
	func(c *codec, v *createUploadRequest) {
		u64(c, &v.Bucket)
		upload(c, &v.Upload)
	},
	empty,
	noReply(func(srv cluster.NameServer, ctx context.Context, r createUploadRequest) error {
		return srv.CreateUpload(ctx, r.Bucket, r.Upload)
	}))

// CreateUpload implements cluster.NameServer.
func (s NameServer) CreateUpload(ctx context.Context, bucket cluster.BucketID, u cluster.Upload) error {
	return createUpload.do(ctx, s.To, createUploadRequest{bucket, u})
}

// uploadRef names an upload.
type uploadRef struct {
	Bucket cluster.BucketID
	Key    string
	ID     cluster.UploadID
}

// uploadRefFields encodes or decodes an uploadRef.
func uploadRefFields(c *codec, v *uploadRef) {
	u64(c, &v.Bucket)
	id(c, &v.ID)
	c.string(&v.Key)
}

var getUpload = newCall(19, "GET_UPLOAD", idempotent, uploadRefFields, upload,
	func(srv cluster.NameServer, ctx context.Context, r uploadRef) (cluster.Upload, error) {
		return srv.GetUpload(ctx, r.Bucket, r.Key, r.ID)
	})

// GetUpload implements cluster.NameServer.
func (s NameServer) GetUpload(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID) (
	cluster.Upload, error) {
	return getUpload.send(ctx, s.To, uploadRef{bucket, key, id})
}

type putPartRequest struct {
	Upload uploadRef
	Part   cluster.Part
}

// putPartFields encodes or decodes the request of PutPart.
func putPartFields(c *codec, v *putPartRequest) {
	uploadRefFields(c, &v.Upload)
	part(c, &v.Part)
}

// servePutPart answers PUT_PART and PUT_PIECES.
func servePutPart(srv cluster.NameServer, ctx context.Context, r putPartRequest) (nothing, error) {
	return nothing{}, srv.PutPart(ctx, r.Upload.Bucket, r.Upload.Key, r.Upload.ID, r.Part)
}

var (
	putPart   = newCall(20, "PUT_PART", ticketed, putPartFields, empty, servePutPart)
	putPieces = newCall(66, "PUT_PIECES", ticketed, putPartFields, empty, servePutPart)
)

// PutPart implements cluster.NameServer.
func (s NameServer) PutPart(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID,
	p cluster.Part,
) error {
	r := putPartRequest{uploadRef{bucket, key, id}, p}
	// A part with pieces uses another operation code, which a server that cannot store it refuses.
	if len(p.Pieces) > 0 {
		return putPieces.do(ctx, s.To, r)
	}
	return putPart.do(ctx, s.To, r)
}

type listPartsRequest struct {
	Upload uploadRef
	After  int32
	Limit  int
}

var listParts = newCall(21, "LIST_PARTS", idempotent,
	func(c *codec, v *listPartsRequest) {
		uploadRefFields(c, &v.Upload)
		u32(c, &v.After)
		u64(c, &v.Limit)
	},
	partPageFields,
	func(srv cluster.NameServer, ctx context.Context, r listPartsRequest) (p partPage, err error) {
		p.Parts, p.More, err = srv.ListParts(ctx, r.Upload.Bucket, r.Upload.Key, r.Upload.ID, r.After, r.Limit)
		return p, err
	})

// ListParts implements cluster.NameServer.
func (s NameServer) ListParts(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID,
	after int32, limit int,
) (parts []cluster.Part, more bool, err error) {
	p, err := listParts.send(ctx, s.To, listPartsRequest{uploadRef{bucket, key, id}, after, limit})
	return p.Parts, p.More, err
}

// listUploadsFields encodes or decodes a ListUploadsRequest without its slots.
func listUploadsFields(c *codec, v *cluster.ListUploadsRequest) {
	u64(c, &v.Bucket)
	u64(c, &v.Limit)
	id(c, &v.UploadMarker)
	c.string(&v.Prefix)
	c.string(&v.Delimiter)
	c.string(&v.KeyMarker)
}

// uploadPage encodes or decodes a page of a listing of uploads.
func uploadPage(c *codec, v *cluster.UploadPage) {
	c.bool(&v.More)
	id(c, &v.NextUpload)
	c.string(&v.NextKey)
	list(c, &v.Prefixes, (*codec).string)
	list(c, &v.Uploads, upload)
}

var listUploads = newCall(22, "LIST_UPLOADS", idempotent, listUploadsFields, uploadPage,
	cluster.NameServer.ListUploads)

// ListUploads implements cluster.NameServer.
func (s NameServer) ListUploads(ctx context.Context, r cluster.ListUploadsRequest) (cluster.UploadPage, error) {
	// Only the operation LIST_UPLOADS_SHARE has a field for slots.
	if r.Slots != nil {
		return listUploadsShare.send(ctx, s.To, r)
	}
	return listUploads.send(ctx, s.To, r)
}

var completeUpload = newChange(23, "COMPLETE_UPLOAD",
	func(c *codec, v *cluster.CompleteUploadRequest) {
		u64(c, &v.Bucket)
		u8(c, &v.Versioning)
		id(c, &v.ID)
		c.time(&v.Modified)
		c.string(&v.Key)
		c.string(&v.ETag)
		checksum(c, &v.Checksum)
		conditionWith(c, &v.Condition, &v.Notes, &v.Reserved)
		list(c, &v.Parts, func(c *codec, v *cluster.CompletePart) {
			u32(c, &v.Number)
			c.string(&v.ETag)
			checksum(c, &v.Checksum)
		})
	},
	entry, cluster.NameServer.CompleteUpload,
	func(r *cluster.CompleteUploadRequest, done *cluster.Receipt) cluster.Entry {
		return entryOf(r.Key, done)
	})

// CompleteUpload implements cluster.NameServer.
func (s NameServer) CompleteUpload(ctx context.Context, r cluster.CompleteUploadRequest) (cluster.Entry, error) {
	return sendReserved(ctx, s.To, completeUpload, &r, &r.Reserved)
}

var abortUpload = newCall(24, "ABORT_UPLOAD", ticketed, uploadRefFields, empty,
	noReply(func(srv cluster.NameServer, ctx context.Context, r uploadRef) error {
		return srv.AbortUpload(ctx, r.Bucket, r.Key, r.ID)
	}))

// AbortUpload implements cluster.NameServer.
func (s NameServer) AbortUpload(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID) error {
	return abortUpload.do(ctx, s.To, uploadRef{bucket, key, id})
}
