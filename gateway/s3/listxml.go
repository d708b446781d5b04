package s3

import (
	"strconv"
	"strings"
	"time"
)

// ListHead has the elements that precede the entries in a listing of objects (API reference:
// ListObjects, ListObjectsV2). Its keys and prefixes are plain text, which Begin encodes if
// URLEncode is set.
type ListHead struct {
	Bucket    string
	Prefix    string
	Delimiter string // empty if the request has no delimiter
	URLEncode bool   // whether the request has encoding-type=url
	MaxKeys   int
	Truncated bool

	// These fields are only for ListObjects, which is version 1 of the operation.
	Marker     string
	NextMarker string // left out of the reply if empty

	// These fields are only for ListObjectsV2.
	V2         bool
	KeyCount   int
	StartAfter string
	Token      string // the continuation token of the request
	HasToken   bool   // the request had a token, which may be empty
	NextToken  string // left out of the reply if empty
}

// Begin opens a ListBucketResult and writes its head. The caller writes the entries with
// [XML.Object] and [XML.CommonPrefix], and then calls Close("ListBucketResult").
func (h *ListHead) Begin(x *XML) {
	x.Begin("ListBucketResult")
	x.Text("Name", h.Bucket)
	x.Name("Prefix", h.Prefix, h.encodesPrefix())
	if h.V2 {
		x.optionalName("StartAfter", h.StartAfter, h.URLEncode)
		if h.HasToken {
			x.Text("ContinuationToken", h.Token)
		}
		x.Optional("NextContinuationToken", h.NextToken)
		x.Int("KeyCount", int64(h.KeyCount))
	} else {
		x.Name("Marker", h.Marker, h.URLEncode)
		x.optionalName("NextMarker", h.NextMarker, h.URLEncode)
	}
	x.Int("MaxKeys", int64(h.MaxKeys))
	x.optionalName("Delimiter", h.Delimiter, h.URLEncode)
	if h.URLEncode {
		x.Text("EncodingType", "url")
	}
	x.Bool("IsTruncated", h.Truncated)
}

// encodesPrefix reports whether the element Prefix of the reply is URL-encoded. S3 documents that
// encoding-type=url encodes it. But in version 1 of the listing, botocore and the clients that use
// it do not decode the prefix. So version 1 encodes only a prefix that decoding would change, or
// that XML cannot carry.
func (h *ListHead) encodesPrefix() bool {
	if !h.URLEncode {
		return false
	}
	return h.V2 || !sameDecoded(h.Prefix)
}

// sameDecoded reports whether a name can be sent without URL encoding: decoding would not change
// it, and XML allows all of its characters.
func sameDecoded(name string) bool {
	return !strings.ContainsAny(name, "%+") && replaceInvalid(name) == name
}

// Name writes an element with a key, prefix or delimiter. With encode, the name is URL-encoded.
func (x *XML) Name(element, name string, encode bool) {
	if encode {
		name = URLEncode(name)
	}
	x.Text(element, name)
}

// optionalName is like [XML.Name], but writes nothing for an empty name.
func (x *XML) optionalName(element, name string, encode bool) {
	if name != "" {
		x.Name(element, name, encode)
	}
}

// ListedObject is one entry of a listing.
type ListedObject struct {
	Key          string
	Modified     time.Time
	ETag         string // without quotes
	Size         int64
	StorageClass string
	Checksum     string // the name of the checksum algorithm; left out if empty
	ChecksumType string // FULL_OBJECT or COMPOSITE, if Checksum is not empty
	Owner        *Owner // left out of the reply if nil

	Details *ObjectDetails // left out of the reply if nil
}

// Owner is a user in a reply.
type Owner struct {
	ID          string
	DisplayName string // left out of the reply if empty
}

// Object writes one Contents element. With encode, the key is URL-encoded. A listing has up to a
// thousand such elements, so for speed Object appends adjacent tags as one string instead of
// calling Open and Close.
func (x *XML) Object(o *ListedObject, encode bool) {
	key := o.Key
	if encode {
		key = URLEncode(key)
	}
	b := append(x.b, "<Contents><Key>"...)
	b = appendText(b, key)
	b = append(b, "</Key><LastModified>"...)
	b = AppendTime(b, o.Modified)
	x.b = append(b, "</LastModified>"...)
	x.content(o)
	if o.Owner != nil {
		x.Owner("Owner", *o.Owner)
	}
	b = append(x.b, "<StorageClass>"...)
	b = append(b, o.StorageClass...)
	x.b = append(b, "</StorageClass></Contents>"...)
	x.sendFull()
}

// content writes the elements about the content of an object: ETag, checksum, size and details.
func (x *XML) content(o *ListedObject) {
	b := append(x.b, "<ETag>&quot;"...)
	b = appendText(b, o.ETag)
	b = append(b, "&quot;</ETag>"...)
	if o.Checksum != "" {
		b = append(b, "<ChecksumAlgorithm>"...)
		b = append(b, o.Checksum...)
		b = append(b, "</ChecksumAlgorithm><ChecksumType>"...)
		b = append(b, o.ChecksumType...)
		b = append(b, "</ChecksumType>"...)
	}
	b = append(b, "<Size>"...)
	b = strconv.AppendInt(b, o.Size, 10)
	x.b = append(b, "</Size>"...)
	if o.Details != nil {
		x.details(o.Details)
	}
}

// Owner writes a user as an element with the given name.
func (x *XML) Owner(element string, o Owner) {
	x.Open(element)
	x.Text("ID", o.ID)
	x.Optional("DisplayName", o.DisplayName)
	x.Close(element)
}

// CommonPrefix writes one CommonPrefixes element. With encode, the prefix is URL-encoded.
func (x *XML) CommonPrefix(prefix string, encode bool) {
	x.Open("CommonPrefixes")
	x.Name("Prefix", prefix, encode)
	x.Close("CommonPrefixes")
}
