package wire

import "ostor/internal/cluster"

// This file encodes the values that occur in several messages (WIRE.md, "Values").

func version(c *codec, v *cluster.VersionID) {
	u64(c, &v.Generation)
	u64(c, &v.Sequence)
}

func link(c *codec, v *cluster.Link) {
	u64(c, &v.Server)
	id(c, &v.Object)
}

func header(c *codec, v *cluster.Header) {
	c.string(&v.Name)
	c.string(&v.Value)
}

func attribute(c *codec, v *cluster.Attribute) {
	u16(c, &v.ID)
	c.bytes(&v.Value)
}

func checksum(c *codec, v *cluster.Checksum) {
	u8(c, &v.Algorithm)
	c.bool(&v.Composite)
	c.bytes(&v.Value)
}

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

func upload(c *codec, v *cluster.Upload) {
	id(c, &v.ID)
	c.string(&v.Key)
	c.time(&v.Initiated)
	u64(c, &v.Owner)
	entry(c, &v.Template)
}

// condition encodes or decodes the condition of a request, together with the request's notes.
func condition(c *codec, v *cluster.Condition, n *[]cluster.Note) {
	var none cluster.VersionID
	conditionWith(c, v, n, &none)
	if !none.IsZero() {
		c.fail("unknown bits")
	}
}

// conditionWith is condition for a request that can have a reserved version.
func conditionWith(c *codec, v *cluster.Condition, n *[]cluster.Note, reserved *cluster.VersionID) {
	c.string(&v.IfMatch)
	c.string(&v.IfNoneMatch)
	optional(c, &v.IfModified, (*codec).time)
	sized := v.IfSize != nil
	noted := len(*n) > 0
	hasReserved := !reserved.IsZero()
	c.bits(&sized, &noted, &hasReserved)
	if sized {
		if c.decoding {
			v.IfSize = new(int64)
		}
		u64(c, v.IfSize)
	}
	if noted {
		notes(c, n)
	}
	if hasReserved {
		version(c, reserved)
		if reserved.IsZero() {
			c.fail("the reserved version is zero")
		}
	}
}

func record(c *codec, v *cluster.Record) {
	c.string(&v.Name)
	c.bytes(&v.Value)
	u64(c, &v.Epoch)
}
