package miniodrive

import (
	"cmp"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"ostor/gateway/s3"
	"ostor/internal/text/parse"
)

// metadata has the user's and MinIO's own entries about a version. The names are in lower case.
type metadata map[string]string

const (
	internal       = "x-minio-internal-"
	metaCompressed = internal + "compression"
	metaSize       = internal + "actual-size"
	metaChecksum   = internal + "crc"
	metaTags       = "x-amz-tagging"

	lockMode      = "X-Amz-Object-Lock-Mode"
	lockUntil     = "X-Amz-Object-Lock-Retain-Until-Date"
	lockLegalHold = "X-Amz-Object-Lock-Legal-Hold"
)

// add adds an entry. If the name is already there in another letter case with another value, add
// keeps the first value and reports the second as lost. MinIO would serve either one.
func (m metadata) add(name, value string) (lost []string) {
	name = strings.ToLower(name)
	if before := m[name]; before == "" {
		m[name] = value
	} else if before != value && value != "" {
		return []string{fmt.Sprintf("a second value of %.80q", name)}
	}
	return nil
}

// spentEntries lists the metadata entries that are neither copied nor reported as lost. They are
// needed only to read the version, or mean something only inside MinIO. A * stands for any ending.
var spentEntries = []string{
	// These entries are needed to read the version.
	"etag", "md5sum", metaTags, metaCompressed, metaSize, metaChecksum, metaInParts, sse + "*",
	internal + "inline-data", internal + "transition*", internal + "purgestatus", "x-amz-restore*",
	// MinIO computes these entries, or hides them from clients.
	"content-length", "x-amz-meta-x-amz-unencrypted-content-*", "x-amz-server-side-encryption*",
	internal + "actual-object-size", internal + "archive-*", "x-minio-multipart-checksum*",
	// The state of replication, tiers and healing.
	"x-amz-replication-status", "x-minio-replication-*", internal + "replica*", internal + "tagging-timestamp",
	internal + "objectlock-*", internal + "tier-*", internal + "data-*", internal + "healing",
	internal + "erasure-upgraded",
}

// isOneOf reports whether name matches one of the patterns. A * at the end of a pattern stands for
// any ending.
func isOneOf(name string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		prefix, open := strings.CutSuffix(p, "*")
		return name == p || (open && strings.HasPrefix(name, prefix))
	})
}

// Header returns the headers that a server would send for a GET of the version, with the tags in
// X-Amz-Tagging. A gateway accepts them all in an import, because what it would refuse is left out:
// see [Version.Losses].
func (v *Version) Header() (http.Header, error) {
	h, _ := v.describe()
	return h, nil
}

// Losses describes what the drive knows about the version, but its copy will lack.
func (v *Version) Losses() []string {
	if v.Err != nil { // an unreadable version is not copied at all
		return nil
	}
	_, lost := v.describe()
	slices.Sort(lost)
	return lost
}

// IsWhole reports whether a migration can copy all versions of the key without losing anything that
// the drive has about them.
func (k *Key) IsWhole() bool {
	return !slices.ContainsFunc(k.Versions, func(v *Version) bool { return v.Err != nil || v.Losses() != nil })
}

// describe turns the metadata of a version into headers. It skips spentEntries, and returns every
// other entry that cannot be a header as lost.
func (v *Version) describe() (h http.Header, lost []string) {
	h = http.Header{}
	lost = slices.Clone(v.lost)
	for name, value := range v.meta {
		header := http.CanonicalHeaderKey(name)
		switch {
		// Skip an empty entry unless it is user metadata, and skip the entries that only MinIO or
		// the reader of the version needs.
		case value == "" && !strings.HasPrefix(name, "x-amz-meta-"), isOneOf(name, spentEntries):
		case !httpguts.ValidHeaderFieldName(name), !s3.IsImported(header) && header != "X-Amz-Storage-Class":
			lost = append(lost, fmt.Sprintf("the entry %.80q of its metadata", name))
		case !httpguts.ValidHeaderFieldValue(value): // metadata from a POST form can have line breaks
			h.Set(header, mime.QEncoding.Encode("utf-8", value))
		default:
			h.Set(header, value)
		}
	}
	// Add the tags to h, and remove invalid locks and the headers that are too large for a request.
	// Each of the three steps returns what it has left out.
	lost = slices.Concat(lost, describeTags(h, v.meta[metaTags]), fitLocks(h, v.lockable), fitSize(h))
	if v.ETag != "" {
		h.Set("Etag", s3.QuoteETag(v.ETag))
	}
	v.describeEncryption(h)
	if !v.describeChecksum(h) {
		lost = append(lost, "its checksum, which is of an unknown kind")
	}
	return h, lost
}

// describeTags sets the header X-Amz-Tagging from the stored tags, and describes the values that
// are lost. MinIO stores that header as its client has sent it, so it may have bad escapes and
// repeated keys.
func describeTags(h http.Header, stored string) (lost []string) {
	unescape := func(text string) string {
		if plain, err := url.QueryUnescape(text); err == nil {
			return plain
		}
		return text
	}
	tags := url.Values{}
	for pair := range strings.SplitSeq(stored, "&") {
		key, value, _ := strings.Cut(pair, "=")
		key = unescape(key)
		value = unescape(value)
		switch {
		case pair == "":
		case !tags.Has(key):
			tags.Set(key, value)
		case tags.Get(key) != value:
			lost = append(lost, fmt.Sprintf("a second value of the tag %.80q", key))
		}
	}
	if len(tags) > 0 {
		// Encode writes a space as "+". Write it as %20 instead, which no reader takes for a plus
		// sign.
		h.Set(metaTags, strings.ReplaceAll(tags.Encode(), "+", "%20"))
	}
	return lost
}

// fitLocks removes the retention and the legal hold from h if MinIO would not enforce them, and
// describes what it has removed. lockable says that the bucket has object lock.
func fitLocks(h http.Header, lockable bool) (lost []string) {
	mode := strings.ToUpper(h.Get(lockMode))
	until := h.Get(lockUntil)
	legalHold := strings.ToUpper(h.Get(lockLegalHold))
	h.Del(lockMode)
	h.Del(lockUntil)
	h.Del(lockLegalHold)
	why := "is incomplete or invalid"
	if !lockable {
		why = "needs a bucket with object lock"
	}

	// Put the valid retention and legal hold back into h.
	t, isTime := s3.ParseISOTime(until)
	// The year must have at most four digits, also in UTC.
	hasValidDate := isTime && t.UTC().Year() <= 9999
	hasValidMode := mode == s3.Governance || mode == s3.Compliance
	if lockable && hasValidMode && hasValidDate {
		h.Set(lockMode, mode)
		h.Set(lockUntil, until)
	} else if mode != "" {
		lost = append(lost, fmt.Sprintf("its retention %.80q, which %s", mode+" "+until, why))
	}
	if lockable && (legalHold == "ON" || legalHold == "OFF") {
		h.Set(lockLegalHold, legalHold)
	} else if legalHold != "" && legalHold != "OFF" {
		lost = append(lost, fmt.Sprintf("its legal hold %.80q, which %s", legalHold, why))
	}
	return lost
}

// maxHeaderBytes limits the metadata of a version, and leaves room for the other headers of a
// request to a gateway. MinIO accepts only 8 KiB in headers, but more in a POST form.
const maxHeaderBytes = 24 << 10

// fitSize removes the largest headers until the others fit into a request, and describes what it
// has removed. It never removes the headers of object lock.
func fitSize(h http.Header) (lost []string) {
	// The name counts twice, because the signature repeats it. Separators add some bytes.
	size := func(name string) int { return 2*len(name) + len(h[name][0]) + 5 }
	total := 0
	for name := range h {
		total += size(name)
	}
	if total <= maxHeaderBytes {
		return nil
	}
	// Go through the headers from the largest to the smallest.
	for _, name := range slices.SortedFunc(maps.Keys(h), func(a, b string) int {
		return cmp.Or(size(b)-size(a), strings.Compare(a, b))
	}) {
		if total > maxHeaderBytes && !strings.HasPrefix(name, "X-Amz-Object-Lock-") {
			lost = append(lost, fmt.Sprintf("the entry %.80q, because its metadata is larger than %s",
				strings.ToLower(name), parse.FormatTotal(maxHeaderBytes)))
			total -= size(name)
			delete(h, name)
		}
	}
	return lost
}

// fitIdentity replaces a time or an ETag that ostor cannot store, and records the loss. The time
// becomes the nearest valid one, and the ETag becomes empty.
func (v *Version) fitIdentity() {
	if t := v.Modified; t.Unix() < 0 || t.After(s3.LastImportTime()) {
		v.Modified = s3.LastImportTime()
		if t.Unix() < 0 {
			v.Modified = time.Unix(0, 0)
		}
		v.lost = append(v.lost, "its time, "+t.UTC().Format(time.RFC3339))
	}
	const maxETagBytes = 128
	// A valid ETag has only printable ASCII characters, without spaces and quotes.
	if len(v.ETag) > maxETagBytes || strings.ContainsFunc(v.ETag, func(r rune) bool {
		return r <= ' ' || r > '~' || r == '"'
	}) {
		v.lost = append(v.lost, fmt.Sprintf("its ETag %.80q", v.ETag))
		v.ETag = ""
	}
}
