package gateway

import (
	"bytes"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
)

// Some operations have the values of condition keys in their document. The document is read only
// when a policy asks for such a key. Headers of the same name do not count, because these
// operations ignore them.

// Condition keys about object lock.
const (
	keysOfLocks  = "s3:object-lock-" // the prefix of all these keys
	keyLockMode  = "s3:object-lock-mode"
	keyLockUntil = "s3:object-lock-retain-until-date"
	keyLockDays  = "s3:object-lock-remaining-retention-days"
	keyLegalHold = "s3:object-lock-legal-hold"
)

// objectLock is the retention and the legal hold that a request asks for, as the texts that it has
// sent.
type objectLock struct{ mode, until, legalHold string }

// lockValue returns the value of a condition key about object lock.
func (f *conditions) lockValue(key string) []string {
	if f.lock == nil {
		f.lock = f.askedLock()
	}
	switch key {
	case keyLockMode:
		return nonEmpty(f.lock.mode)
	case keyLegalHold:
		return nonEmpty(f.lock.legalHold)
	}
	until, ok := s3.ParseISOTime(f.lock.until)
	switch {
	case !ok: // the request has no date, or an invalid one that the handler refuses
		return nil
	// Policies may compare the date as a text, so keep its spelling if that is valid RFC 3339.
	case key == keyLockUntil:
		if _, err := time.Parse(time.RFC3339, f.lock.until); err == nil {
			return nonEmpty(f.lock.until)
		}
		return nonEmpty(until.Format(time.RFC3339Nano))
	case key == keyLockDays:
		// Count in milliseconds, because a Duration overflows after 292 years. Round up to whole
		// days.
		const day = 24 * 60 * 60 * 1000
		left := max(until.UnixMilli()-f.c.g.clock().UnixMilli(), 0)
		return nonEmpty(strconv.FormatInt((left+day-1)/day, 10))
	}
	return nil
}

// askedLock reads the lock that the request asks for, from its document or from its headers.
func (f *conditions) askedLock() *objectLock {
	switch c := f.c; c.op.String() {
	case "PutObjectRetention":
		var doc s3.ObjectRetention
		f.peek(&doc)
		// If the retention of the original has expired, the request of a replica has that retention
		// in a header, and not in the document: see expiredRetention.
		if doc == (s3.ObjectRetention{}) && c.r.Header[s3.ReplicaHeader] != nil {
			doc.Mode, doc.Until, _ = strings.Cut(c.header(s3.ReplicaRetainedHeader), " ")
		}
		return &objectLock{mode: doc.Mode, until: doc.Until}
	case "PutObjectLegalHold":
		var doc s3.LegalHold
		f.peek(&doc)
		return &objectLock{legalHold: doc.Status}
	case "DeleteObject", "DeleteObjects": // a deletion may bypass a retention, but sets none
		return &objectLock{}
	default:
		return &objectLock{c.header("X-Amz-Object-Lock-Mode"), c.header("X-Amz-Object-Lock-Retain-Until-Date"),
			c.header("X-Amz-Object-Lock-Legal-Hold")}
	}
}

// inventoryFields returns the optional fields in the document of PutBucketInventoryConfiguration.
func (f *conditions) inventoryFields() []string {
	if f.inventory == nil {
		f.inventory = new(bucketconf.InventoryConfiguration)
		if f.c.op.String() == "PutBucketInventoryConfiguration" {
			f.peek(f.inventory)
		}
	}
	return f.inventory.Fields
}

// location returns the region of the bucket, or the one that a CreateBucket asks for.
func (f *conditions) location() []string {
	location := f.bucket.Location
	if f.c.op.String() == "CreateBucket" && f.err == nil {
		if conf := f.creationDocument(); f.err == nil {
			// Ignore the error, because the handler refuses a wrong region.
			location, _ = f.c.g.newLocation(conf.LocationConstraint)
		}
	}
	return nonEmpty(f.c.g.locationOf(location))
}

// peek decodes the document of the request into doc, and keeps its bytes for the handler. An error
// goes to f.err. peek does not wait for the body of an anonymous caller if the policy cannot allow
// that caller the action anyway.
func (f *conditions) peek(doc s3.Document) {
	c := f.c
	if f.err != nil {
		return
	}
	if c.who.anonymous && !f.settings.PolicyCanAllow(c.who.caller(), c.op.needs) {
		return
	}
	f.err = c.keepDocument()
	if f.err == nil && len(c.body.document) > 0 { // the handler refuses an empty document
		f.err = s3.DecodeXML(bytes.NewReader(c.body.document), maxSmallXML, doc)
	}
}

// resourceTag returns the values of aws:TagKeys or aws:RequestTag/..., which are about the tags
// that the request gives to a bucket or takes from it.
func (f *conditions) resourceTag(key string) []string {
	// An earlier error may have come from reading the body, which cannot be read again.
	if f.err != nil {
		return nil
	}
	var tags []s3.Tag
	switch c := f.c; c.op.String() {
	case "UntagResource":
		if key == keyTagKeys {
			return c.control.tagKeys
		}
	case "TagResource":
		tags, f.err = c.resourceTags()
	case "CreateBucket":
		if conf := f.creationDocument(); f.err == nil && conf.Tags != nil {
			tags = conf.Tags.Tags
		}
	}
	if key == keyTagKeys {
		return keysOf(tags)
	}
	// The key has the form aws:RequestTag/NAME, so get the values of the tag NAME.
	values := tagValues(tags, key[len(keyRequestTag):])
	// Refuse two tags whose keys differ only in case. Otherwise the value of one would satisfy the
	// condition for both.
	if len(values) > 1 {
		f.err = s3.ErrInvalidTag.With("A policy asks about a tag whose key is given in two spellings. Send only one.")
	}
	return values
}

// creationDocument returns the document of CreateBucket, or sets f.err.
func (f *conditions) creationDocument() *s3.CreateBucketConfiguration {
	if f.creation == nil {
		f.creation, f.err = f.c.bucketDocument()
	}
	return f.creation
}
