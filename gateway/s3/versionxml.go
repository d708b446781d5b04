package s3

// VersioningConfiguration is the request body of PutBucketVersioning.
type VersioningConfiguration struct {
	Status    string `xml:"Status"`
	MFADelete string `xml:"MfaDelete"`
}

// VersionsHead has the elements that precede the entries in the reply of ListObjectVersions. Its
// keys and prefixes are plain text, which Begin encodes if URLEncode is set.
type VersionsHead struct {
	Bucket            string
	Prefix            string
	Delimiter         string // left out of the reply if empty
	KeyMarker         string
	VersionMarker     string
	NextKeyMarker     string // left out of the reply if empty
	NextVersionMarker string // left out of the reply if empty
	URLEncode         bool   // whether the request has encoding-type=url
	MaxKeys           int
	Truncated         bool
}

// Begin opens a ListVersionsResult and writes its head. The caller writes the entries with
// [XML.Version] and [XML.CommonPrefix], and then calls Close("ListVersionsResult").
func (h *VersionsHead) Begin(x *XML) {
	x.Begin("ListVersionsResult")
	x.Text("Name", h.Bucket)
	x.Name("Prefix", h.Prefix, h.URLEncode)
	x.Name("KeyMarker", h.KeyMarker, h.URLEncode)
	x.Text("VersionIdMarker", h.VersionMarker)
	if h.NextKeyMarker != "" {
		x.Name("NextKeyMarker", h.NextKeyMarker, h.URLEncode)
		x.Optional("NextVersionIdMarker", h.NextVersionMarker)
	}
	x.Int("MaxKeys", int64(h.MaxKeys))
	x.optionalName("Delimiter", h.Delimiter, h.URLEncode)
	if h.URLEncode {
		x.Text("EncodingType", "url")
	}
	x.Bool("IsTruncated", h.Truncated)
}

// ListedVersion is one entry of ListObjectVersions. A delete marker has no ETag, size, storage
// class and checksum.
type ListedVersion struct {
	ListedObject
	VersionID    string
	Latest       bool
	DeleteMarker bool
}

// Version writes one Version or DeleteMarker element. With encode, the key is URL-encoded.
func (x *XML) Version(v *ListedVersion, encode bool) {
	element := "Version"
	if v.DeleteMarker {
		element = "DeleteMarker"
	}
	x.Open(element)
	x.Name("Key", v.Key, encode)
	x.Text("VersionId", v.VersionID)
	x.Bool("IsLatest", v.Latest)
	x.Time("LastModified", v.Modified)
	if !v.DeleteMarker {
		x.content(&v.ListedObject)
		x.Text("StorageClass", v.StorageClass)
	}
	if v.Owner != nil {
		x.Owner("Owner", *v.Owner)
	}
	x.Close(element)
}
