package bucketconf

import (
	"bytes"
	"slices"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// EncodeTags returns the value of cluster.AttrTags, nil for no tags.
func EncodeTags(tags []s3.Tag) []byte {
	if len(tags) == 0 {
		return nil
	}
	b := append(make([]byte, 0, 64), cluster.FormatTags)
	for i := range tags {
		b = appendString(appendString(b, tags[i].Key), tags[i].Value)
	}
	return b
}

// DecodeTags decodes the value of cluster.AttrTags.
func DecodeTags(b []byte) (tags []s3.Tag, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	if b[0] != cluster.FormatTags {
		return nil, fault.Undecodable("gateway: the list of tags", b, cluster.FormatTags)
	}
	for b = b[1:]; len(b) > 0; {
		var t s3.Tag
		t.Key, b, err = cutString(b)
		if err != nil {
			return nil, err
		}
		t.Value, b, err = cutString(b)
		if err != nil {
			return nil, err
		}
		tags = append(tags, t)
	}
	return tags, nil
}

// ownTags is the key prefix of the bucket tags that are settings of ostor. Amazon S3 does not have
// these settings. As tags, they can be set with every client, and need no operation of their own
// (docs/reference/s3.md, "Random ETags").
const ownTags = "ostor:"

// randomETagTag makes a bucket give random ETags to its objects, so that the gateway need not
// compute the MD5 of each body. See s3.Body.RandomETag.
var randomETagTag = s3.Tag{Key: ownTags + "etag", Value: "random"}

// RandomETags reports whether the encoded tags of a bucket have randomETagTag. It runs for every
// upload, so it decodes the tags only if their bytes contain that tag's key.
func RandomETags(encoded []byte) bool {
	if !bytes.Contains(encoded, []byte(randomETagTag.Key)) {
		return false
	}
	tags, err := DecodeTags(encoded)
	return err == nil && slices.Contains(tags, randomETagTag)
}

// CheckTags returns InvalidTag unless a bucket can have these tags.
func CheckTags(tags []s3.Tag) error {
	if err := s3.CheckTags(tags, s3.MaxBucketTags); err != nil {
		return err
	}
	return CheckOwnTags(tags)
}

// CheckOwnTags returns InvalidTag for a tag that begins with "ostor:" but is no known setting.
// Otherwise a misspelled setting would be ignored silently.
func CheckOwnTags(tags []s3.Tag) error {
	for _, t := range tags {
		if strings.HasPrefix(t.Key, ownTags) && t != randomETagTag {
			return s3.ErrInvalidTag.With("Tags that begin with " + ownTags + " are settings. The only one is " +
				randomETagTag.Key + "=" + randomETagTag.Value)
		}
	}
	return nil
}
