package wire

import "ostor/internal/cluster"

// This file encodes the values that occur in several messages (WIRE.md, "Values").

// version encodes or decodes a version id.
func version(c *codec, v *cluster.VersionID) {
	u64(c, &v.Generation)
	u64(c, &v.Sequence)
}

// link encodes or decodes a link.
func link(c *codec, v *cluster.Link) {
	u64(c, &v.Server)
	id(c, &v.Object)
}

// header encodes or decodes an HTTP header of an entry.
func header(c *codec, v *cluster.Header) {
	c.string(&v.Name)
	c.string(&v.Value)
}

// attribute encodes or decodes an attribute of an entry or a bucket.
func attribute(c *codec, v *cluster.Attribute) {
	u16(c, &v.ID)
	c.bytes(&v.Value)
}

// checksum encodes or decodes the additional checksum of an object or a part.
func checksum(c *codec, v *cluster.Checksum) {
	u8(c, &v.Algorithm)
	c.bool(&v.Composite)
	c.bytes(&v.Value)
}

// entry encodes or decodes an entry.
func entry(c *codec, v *cluster.Entry) {
	version(c, &v.Version)
	c.bits(&v.Null, &v.Latest, &v.DeleteMarker, &v.Encrypted)
	c.time(&v.Modified)
	u64(c, &v.Owner)
	u64(c, &v.Size)
	link(c, &v.Content)
	u32(c, &v.PartCount)
	id(c, &v.Table)
	u8(c, &v.StorageClass)
	c.string(&v.Key)
	c.string(&v.ETag)
	list(c, &v.Headers, header)
	list(c, &v.UserMeta, header)
	checksum(c, &v.Checksum)
	list(c, &v.Attrs, attribute)
}

// bucket encodes or decodes the record of a bucket.
func bucket(c *codec, v *cluster.Bucket) {
	u64(c, &v.ID)
	u64(c, &v.Owner)
	c.time(&v.Created)
	u64(c, &v.Epoch)
	u8(c, &v.Versioning)
	c.string(&v.Name)
	c.string(&v.Location)
	list(c, &v.Attrs, attribute)
}

// part encodes or decodes a part. Its list of pieces is sent only if it has any, which a bit
// announces.
func part(c *codec, v *cluster.Part) {
	inPieces := len(v.Pieces) > 0
	u32(c, &v.Number)
	u64(c, &v.Offset)
	u64(c, &v.Size)
	link(c, &v.Content)
	c.string(&v.ETag)
	c.time(&v.Modified)
	u8(c, &v.Checksum.Algorithm)
	c.bits(&v.Checksum.Composite, &inPieces)
	c.bytes(&v.Checksum.Value)
	if !inPieces {
		return
	}
	list(c, &v.Pieces, func(c *codec, v *cluster.Piece) {
		u64(c, &v.Size)
		link(c, &v.Content)
	})
	if len(v.Pieces) == 0 {
		c.fail("no pieces")
	}
}

// upload encodes or decodes a running multipart upload.
func upload(c *codec, v *cluster.Upload) {
	id(c, &v.ID)
	c.string(&v.Key)
	c.time(&v.Initiated)
	u64(c, &v.Owner)
	entry(c, &v.Template)
}

// condition encodes or decodes the condition of a request, together with the request's list of
// cluster.Note. It refuses a message that has a reserved version id.
func condition(c *codec, v *cluster.Condition, requestNotes *[]cluster.Note) {
	var reserved cluster.VersionID
	conditionWith(c, v, requestNotes, &reserved)
	if !reserved.IsZero() {
		c.fail("unknown bits")
	}
}

// conditionWith encodes or decodes the condition of a request, together with the request's list of
// cluster.Note and its reserved version id.
func conditionWith(c *codec, v *cluster.Condition, requestNotes *[]cluster.Note, reserved *cluster.VersionID) {
	c.string(&v.IfMatch)
	c.string(&v.IfNoneMatch)
	optional(c, &v.IfModified, (*codec).time)

	// One byte says which of three optional fields follow. When decoding, c.bits overwrites the
	// three flags that are computed here.
	hasSize := v.IfSize != nil
	hasNotes := len(*requestNotes) > 0
	hasReserved := !reserved.IsZero()
	c.bits(&hasSize, &hasNotes, &hasReserved)
	if hasSize {
		if c.decoding {
			v.IfSize = new(int64)
		}
		u64(c, v.IfSize)
	}
	if hasNotes {
		notes(c, requestNotes)
	}
	if hasReserved {
		version(c, reserved)
		if reserved.IsZero() {
			c.fail("the reserved version is zero")
		}
	}
}

// record encodes or decodes a record of the service bucket.
func record(c *codec, v *cluster.Record) {
	c.string(&v.Name)
	c.bytes(&v.Value)
	u64(c, &v.Epoch)
}
