package s3

import (
	"net/http"
	"strconv"
	"strings"
)

// Range is a part of an object: the bytes [Offset, Offset+Length). Length is at least 1.
type Range struct {
	Offset, Length int64
}

// ParseRange reads a Range header for an object of size bytes. ok is false when the reply must be
// the whole object: if the header is empty or malformed, has another unit than bytes, or has
// several ranges. S3 ignores such headers too. ParseRange returns ErrInvalidRange when the range
// begins after the end of the object.
func ParseRange(header string, size int64) (r Range, ok bool, err error) {
	spec, found := cutPrefixFold(header, "bytes=")
	if !found {
		return Range{}, false, nil
	}
	first, last, found := strings.Cut(strings.TrimSpace(spec), "-")
	if !found {
		return Range{}, false, nil
	}
	if first == "" { // "-n": the last n bytes
		n, valid := parseOffset(last)
		switch {
		case !valid:
			return Range{}, false, nil
		case n == 0:
			return Range{}, false, ErrInvalidRange
		case size == 0: // S3 answers with the whole, empty object
			return Range{}, false, nil
		}
		n = min(n, size)
		return Range{size - n, n}, true, nil
	}

	// The range is "from-to", or "from-" for all bytes up to the end.
	from, valid := parseOffset(first)
	if !valid {
		return Range{}, false, nil
	}
	to := int64(maxOffset)
	if last != "" {
		to, valid = parseOffset(last)
		if !valid || to < from {
			return Range{}, false, nil
		}
	}
	if from >= size {
		return Range{}, false, ErrInvalidRange
	}
	to = min(to, size-1)
	return Range{from, to - from + 1}, true, nil
}

// ParseCopyRange reads an x-amz-copy-source-range header for a source of size bytes. The header
// must be "bytes=first-last" (UploadPartCopy). It returns ErrInvalidArgument when the header is
// malformed. When the range does not lie within the source, the error has the code of
// ErrInvalidRange, but the status 400.
func ParseCopyRange(header string, size int64) (Range, error) {
	spec, hasUnit := strings.CutPrefix(header, "bytes=")
	first, last, hasDash := strings.Cut(spec, "-")
	from, fromIsValid := parseOffset(first)
	to, toIsValid := parseOffset(last)
	if !hasUnit || !hasDash || !fromIsValid || !toIsValid || to < from {
		return Range{}, BadArgument("x-amz-copy-source-range", header,
			"The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the "+
				"zero-based offsets of the first and last bytes to copy.")
	}
	if to >= size { // Amazon answers InvalidArgument, but Ceph's s3-tests demand InvalidRange
		return Range{}, &Error{ErrInvalidRange.Code,
			"Range specified is not valid for source object of size: " + strconv.FormatInt(size, 10),
			http.StatusBadRequest}
	}
	return Range{from, to - from + 1}, nil
}

// maxOffset is what parseOffset returns for all larger numbers. No object is that long, and ten
// times maxOffset still fits into an int64.
const maxOffset = 1 << 59

// parseOffset reads a decimal number of any length. It accepts only digits. For a number above
// maxOffset it returns maxOffset.
func parseOffset(s string) (int64, bool) {
	if s == "" {
		return 0, false
	}
	var n int64
	over := false
	for i := 0; i < len(s); i++ {
		digit := s[i] - '0' // a byte below '0' wraps around to a large value
		if digit > 9 {
			return 0, false
		}
		n = n*10 + int64(digit)
		if n > maxOffset {
			n = maxOffset / 10 // keeps n from overflowing while the other digits are checked
			over = true
		}
	}
	if over {
		n = maxOffset
	}
	return n, true
}

// cutPrefixFold is like strings.CutPrefix, but ignores the case of ASCII letters.
func cutPrefixFold(s, prefix string) (string, bool) {
	if len(s) < len(prefix) || !strings.EqualFold(s[:len(prefix)], prefix) {
		return s, false
	}
	return s[len(prefix):], true
}
