package s3

import (
	"crypto/md5"
	"crypto/rand"
	"encoding/hex"
	"strconv"
	"strings"
)

// ETags are stored and compared without quotes. The ETag of an object is the MD5 of its bytes in
// hex. The ETag of a multipart object is the MD5 of the raw MD5s of its parts, a dash, and the
// number of parts.
//
// A random ETag is 16 random bytes in hex, followed by randomSuffix. It looks like the ETag of a
// multipart object with one part, so clients do not take it for an MD5. MinIO uses the same form.
const randomSuffix = "-1"

// RandomETag returns a new random ETag.
func RandomETag() string {
	var b [md5.Size]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:]) + randomSuffix
}

// IsMD5 reports whether an ETag has the form of an MD5. For an object without parts, such an ETag
// is the MD5 of its bytes. A random ETag has another form, and an imported ETag can be any text.
func IsMD5(etag string) bool {
	return len(etag) == 2*md5.Size && strings.Trim(etag, "0123456789abcdefABCDEF") == ""
}

// TrimETag removes the quotes and the "W/" of a weak ETag from an ETag of a request.
func TrimETag(s string) string {
	s = strings.TrimPrefix(strings.TrimSpace(s), "W/")
	if len(s) >= 2 && s[0] == '"' && s[len(s)-1] == '"' {
		s = s[1 : len(s)-1]
	}
	return s
}

// QuoteETag puts an ETag into quotes for the ETag header.
func QuoteETag(etag string) string { return `"` + etag + `"` }

// MultipartETag returns the ETag of the object that consists of parts with the given ETags, in
// order. The ETag of a part is 32 hex digits, followed by randomSuffix if it is random. For any
// other text, MultipartETag returns ErrInvalidPart.
func MultipartETag(parts []string) (string, error) {
	h := md5.New()
	var sum [md5.Size]byte
	for _, p := range parts {
		p = strings.TrimSuffix(p, randomSuffix)
		if len(p) != 2*md5.Size {
			return "", ErrInvalidPart
		}
		if _, err := hex.Decode(sum[:], []byte(p)); err != nil {
			return "", ErrInvalidPart
		}
		h.Write(sum[:])
	}
	b := make([]byte, 0, 2*md5.Size+len("-10000"))
	b = hex.AppendEncode(b, h.Sum(sum[:0]))
	b = append(b, '-')
	return string(strconv.AppendInt(b, int64(len(parts)), 10)), nil
}
