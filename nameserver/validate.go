package nameserver

import (
	"math"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// MaxEntryBytes bounds an encoded entry, upload or record. S3 allows 2 KB of user metadata for an
// object. The rest is for its ACL, tags and other attributes.
const MaxEntryBytes = 60 << 10

// Limits of requests, and of the pages that they return.
const (
	defaultLimit = 1000
	maxLimit     = 10000   // a larger limit in a request is reduced to maxLimit
	maxPageBytes = 2 << 20 // a page ends after the entry with which it exceeds this size
	// maxSkipped is the most hidden keys, such as delete markers, that a listing skips before it
	// ends the page. Skipping so many takes 10 ms.
	maxSkipped   = 50_000
	maxGuardTime = 7 * 24 * time.Hour
)

func checkKey(key string) error {
	if len(key) == 0 || len(key) > cluster.MaxKeyBytes {
		return fault.New(fault.Invalid, "key has %d bytes, must have 1 to %d", len(key), cluster.MaxKeyBytes)
	}
	return nil
}

func checkBucketID(id cluster.BucketID) error {
	if id == 0 {
		return fault.New(fault.Invalid, "bucket id is missing")
	}
	return nil
}

func checkName(bucket cluster.BucketID, key string) error {
	if err := checkBucketID(bucket); err != nil {
		return err
	}
	return checkKey(key)
}

// checkNames checks the prefix, delimiter and marker of a listing. They may have one byte more than
// a key, because clients append a byte to a key to continue just after it.
func checkNames(ss ...string) error {
	for _, s := range ss {
		if len(s) > cluster.MaxKeyBytes+1 {
			return fault.New(fault.Invalid, "prefix, delimiter or marker has %d bytes", len(s))
		}
	}
	return nil
}

// checkLimit returns the limit to use for a page.
func checkLimit(limit int) (int, error) {
	switch {
	case limit < 0:
		return 0, fault.New(fault.Invalid, "limit %d is negative", limit)
	case limit == 0:
		return defaultLimit, nil
	}
	return min(limit, maxLimit), nil
}

// checkTime refuses times outside of the years 1 to 9999. S3 cannot express them, and their
// milliseconds may overflow. The zero time is in year 1.
func checkTime(t time.Time) error {
	if y := t.Year(); y < 1 || y > 9999 {
		return fault.New(fault.Invalid, "year %d is out of range", y)
	}
	return nil
}

func checkVersioning(v cluster.Versioning) error {
	if v > cluster.VersioningSuspended {
		return fault.New(fault.Invalid, "unknown versioning state %d", v)
	}
	return nil
}

// checkContent checks that an object's size is within maxBytes. An object with bytes must have a
// link, and an empty one must not.
func checkContent(size int64, l cluster.Link, maxBytes int64) error {
	switch {
	case size < 0:
		return fault.New(fault.Invalid, "size %d is negative", size)
	case size > maxBytes:
		return fault.New(fault.TooLarge, "size %d exceeds %d", size, maxBytes)
	case size == 0 && !l.IsZero():
		return fault.New(fault.Invalid, "an empty object must not have a link")
	case size > 0 && (l.Server == 0 || l.Object.IsZero()):
		return fault.New(fault.Invalid, "an object of %d bytes must have a link", size)
	}
	return nil
}

// checkDigest checks that an ETag and a checksum are not too long, and that a checksum with a value
// has an algorithm.
func checkDigest(etag string, c cluster.Checksum) error {
	if len(etag) > table.MaxETagBytes {
		return fault.New(fault.Invalid, "ETag has %d bytes", len(etag))
	}
	valueWithoutAlgorithm := c.Algorithm == cluster.ChecksumNone && len(c.Value) > 0
	if len(c.Value) > table.MaxChecksumBytes || valueWithoutAlgorithm {
		return fault.New(fault.Invalid, "checksum with algorithm %d has %d bytes", c.Algorithm, len(c.Value))
	}
	return nil
}

// sortedAttrs returns the attributes sorted by id. It copies them if they are not sorted yet. It
// returns fault.Invalid when two have the same id.
func sortedAttrs(as []cluster.Attribute) ([]cluster.Attribute, error) {
	byID := func(a, b cluster.Attribute) int { return int(a.ID) - int(b.ID) }
	if !slices.IsSortedFunc(as, byID) {
		as = slices.Clone(as)
		slices.SortFunc(as, byID)
	}
	for i := 1; i < len(as); i++ {
		if as[i].ID == as[i-1].ID {
			return nil, fault.New(fault.Invalid, "attribute %d is given twice", as[i].ID)
		}
	}
	return as, nil
}

// checkMetadata checks the fields of an entry that the caller sets, and sorts its attributes.
func checkMetadata(e *cluster.Entry) (err error) {
	if err := checkTime(e.Modified); err != nil {
		return err
	}
	if err := checkDigest(e.ETag, e.Checksum); err != nil {
		return err
	}
	if err := checkEntryBytes(e); err != nil {
		return err
	}
	e.Attrs, err = sortedAttrs(e.Attrs)
	if err != nil {
		return err
	}
	// Check that the attributes of object lock can be decoded. Without old attributes,
	// CheckRetention checks nothing else, so its arguments for the time and the bypass do not
	// matter.
	return cluster.CheckRetention(nil, e.Attrs, time.Time{}, false)
}

func checkEntryBytes(e *cluster.Entry) error {
	if table.EntryBytes(e) > MaxEntryBytes {
		return fault.New(fault.TooLarge, "the metadata of the object exceeds %d bytes", MaxEntryBytes)
	}
	return nil
}

func checkCondition(c *cluster.Condition) error {
	if len(c.IfMatch) > math.MaxUint16 || len(c.IfNoneMatch) > math.MaxUint16 {
		return fault.New(fault.Invalid, "condition is too long")
	}
	return nil
}
