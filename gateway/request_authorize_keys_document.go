package gateway

import (
	"bytes"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
)

// Some operations have the values of condition keys in their document. It is read only when a
// policy asks for such a key. Headers of the same name do not count, because they have no effect.

// Condition keys about object lock.
const (
	keysOfLocks  = "s3:object-lock-" // the beginning of each
	keyLockMode  = "s3:object-lock-mode"
	keyLockUntil = "s3:object-lock-retain-until-date"
	keyLockDays  = "s3:object-lock-remaining-retention-days"
	keyLegalHold = "s3:object-lock-legal-hold"
)

// objectLock is the retention and the legal hold that a request asks for, as it writes them.
type objectLock struct{ mode, until, legalHold string }

// lockValue returns the value of a key about object lock.
func (f *conditions) lockValue(key string) []string {
	if f.lock == nil {
		f.lock = f.askedLock()
	}
	switch key {
	case keyLockMode:
		return one(f.lock.mode)
	case keyLegalHold:
		return one(f.lock.legalHold)
	}
	until, ok := s3.ParseISOTime(f.lock.until)
	switch {
	case !ok: // there is none, or the handler refuses it
		return nil
	case key == keyLockUntil: // policies may compare it as a date, or as the text that was sent
		if _, err := time.Parse(time.RFC3339, f.lock.until); err == nil {
			return one(f.lock.until)
		}
		return one(until.Format(time.RFC3339Nano))
	case key == keyLockDays: // rounded up; a Duration would end after 292 years
		const day = 24 * 60 * 60 * 1000
		return one(strconv.FormatInt(max(until.UnixMilli()-f.c.g.clock().UnixMilli()+day-1, 0)/day, 10))
	}
	return nil
}

func (f *conditions) askedLock() *objectLock {
	switch c := f.c; c.op.String() {
	case "PutObjectRetention":
		var doc s3.ObjectRetention
		f.peek(&doc)
		if doc == (s3.ObjectRetention{}) && c.r.Header[s3.ReplicaHeader] != nil { // see passedRetention
			doc.Mode, doc.Until, _ = strings.Cut(c.header(s3.ReplicaRetainedHeader), " ")
		}
		return &objectLock{mode: doc.Mode, until: doc.Until}
	case "PutObjectLegalHold":
		var doc s3.LegalHold
		f.peek(&doc)
		return &objectLock{legalHold: doc.Status}
	case "DeleteObject", "DeleteObjects": // they may bypass a retention, but set none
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
		if conf := f.newBucket(); f.err == nil {
			location, _ = f.c.g.newLocation(conf.LocationConstraint) // the handler refuses a wrong one
		}
	}
	return one(f.c.g.locationOf(location))
}

// peek decodes the document of the request, and keeps it for readDocument. It does not wait for the
// body of an anonymous caller that the policy allows nothing.
func (f *conditions) peek(doc s3.Document) {
	c := f.c
	if f.err != nil || c.who.anonymous && !f.settings.PolicyCanAllow(c.who.caller(), c.op.needs) {
		return
	}
	f.err = c.keepDocument()
	if f.err == nil && len(c.body.document) > 0 { // the handler refuses an empty one
		f.err = s3.DecodeXML(bytes.NewReader(c.body.document), maxSmallXML, doc)
	}
}

// resourceTag returns the values of keyTagKeys or of a key that begins with keyRequestTag.
func (f *conditions) resourceTag(key string) []string {
	if f.err != nil { // the body can't be read again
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
		if conf := f.newBucket(); f.err == nil && conf.Tags != nil {
			tags = conf.Tags.Tags
		}
	}
	if key == keyTagKeys {
		return keysOf(tags)
	}
	values := tagValues(tags, key[len(keyRequestTag):])
	if len(values) > 1 { // one of them would pass the condition for the other
		f.err = s3.ErrInvalidTag.With("A policy asks about a tag whose key is given in two spellings. Send only one.")
	}
	return values
}

// newBucket returns the document of CreateBucket, or sets f.err.
func (f *conditions) newBucket() *s3.CreateBucketConfiguration {
	if f.creation == nil {
		f.creation, f.err = f.c.bucketDocument()
	}
	return f.creation
}
