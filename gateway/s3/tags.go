package s3

import (
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Tag is one tag of an object or bucket.
type Tag struct {
	Key   string `xml:"Key"`
	Value string `xml:"Value"`
}

// Limits of tag sets (S3 User Guide, "Categorizing your objects using tags").
const (
	MaxObjectTags = 10
	MaxBucketTags = 50

	maxTagKey   = 128 // the longest key of a tag, in characters
	maxTagValue = 256 // the longest value of a tag, in characters
)

// Tagging is the request body of PutObjectTagging and PutBucketTagging. TagSet is nil when the
// document has no such element.
type Tagging struct {
	TagSet *struct {
		Tags []Tag `xml:"Tag"`
	} `xml:"TagSet"`
}

// CheckTags returns ErrInvalidTag when tags is not a valid tag set, or has more than limit tags.
func CheckTags(tags []Tag, limit int) error {
	if len(tags) > limit {
		if limit == MaxObjectTags {
			return ErrInvalidTag.With("Object tags cannot be greater than 10")
		}
		return ErrInvalidTag.With("Bucket tag count cannot be greater than 50")
	}
	for i := range tags {
		t := &tags[i]
		switch {
		case t.Key == "" || utf8.RuneCountInString(t.Key) > maxTagKey || !tagText(t.Key):
			return ErrInvalidTag.With("The TagKey you have provided is invalid")
		case utf8.RuneCountInString(t.Value) > maxTagValue || !tagText(t.Value):
			return ErrInvalidTag.With("The TagValue you have provided is invalid")
		case len(t.Key) >= len("aws:") && strings.EqualFold(t.Key[:len("aws:")], "aws:"):
			return ErrInvalidTag.With("System tags cannot be added/updated by requester")
		}
		for j := range tags[:i] {
			if tags[j].Key == t.Key {
				return ErrInvalidTag.With("Cannot provide multiple Tags with the same key")
			}
		}
	}
	return nil
}

// tagText reports whether s has only characters that tags may have: letters with their combining
// marks, digits, spaces, and the punctuation "+-=._:/@".
func tagText(s string) bool {
	if !utf8.ValidString(s) {
		return false
	}
	for _, r := range s {
		allowed := unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.In(r, unicode.Mark, unicode.Space) ||
			strings.ContainsRune("+-=._:/@", r)
		if !allowed {
			return false
		}
	}
	return true
}

// ParseTagging reads the value of x-amz-tagging, which has the form of a query:
// key=value&key=value. It returns ErrInvalidArgument when the value is malformed, and ErrInvalidTag
// as CheckTags does.
func ParseTagging(v string) ([]Tag, error) {
	var tags []Tag
	for pair := range strings.SplitSeq(v, "&") {
		if pair == "" {
			continue
		}
		if len(tags) > MaxObjectTags {
			break // CheckTags reports that there are too many tags
		}
		tag, ok := parseTag(pair)
		if !ok || slices.ContainsFunc(tags, func(t Tag) bool { return t.Key == tag.Key }) {
			return nil, BadArgument("x-amz-tagging", v, "The header 'x-amz-tagging' shall be encoded as UTF-8 then "+
				"URLEncoded URL query parameters without tag name duplicates.")
		}
		tags = append(tags, tag)
	}
	return tags, CheckTags(tags, MaxObjectTags)
}

// parseTag reads one key=value of a query. A second "=" is a part of the value. But if such a value
// has characters that tags may not have, ok is false: the pair is probably several tags with a
// wrong separator, as in a=1,b=2.
func parseTag(pair string) (_ Tag, ok bool) {
	escapedKey, escapedValue, _ := strings.Cut(pair, "=")
	key, err := url.QueryUnescape(escapedKey)
	if err != nil || key == "" {
		return Tag{}, false
	}
	value, err := url.QueryUnescape(escapedValue)
	if err != nil {
		return Tag{}, false
	}
	if strings.Contains(escapedValue, "=") && !tagText(value) {
		return Tag{}, false
	}
	return Tag{key, value}, true
}

// WriteTags writes the reply of GetObjectTagging and GetBucketTagging.
func WriteTags(x *XML, tags []Tag) {
	x.Begin("Tagging")
	x.tags("TagSet", tags)
	x.Close("Tagging")
}

// tags writes an element with a list of tags.
func (x *XML) tags(name string, tags []Tag) {
	x.Open(name)
	for i := range tags {
		x.Open("Tag")
		x.Text("Key", tags[i].Key)
		x.Text("Value", tags[i].Value)
		x.Close("Tag")
	}
	x.Close(name)
}
