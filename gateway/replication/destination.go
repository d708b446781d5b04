package replication

import (
	"context"
	"net/http"

	"ostor/gateway/s3"
	"ostor/internal/s3client"
)

// This file finds the rules whose destination would refuse every copy.

// ErrNoLock refuses a destination without object lock for a bucket with a default retention.
var ErrNoLock = invalidRequest("The destination bucket must have Object Lock enabled, because every new object " +
	"of this bucket has a retention.")

// NoClass returns the error for a destination that lacks the storage class of its rule.
func NoClass(to *Destination) error {
	return s3.ErrInvalidStorageClass.With("The destination bucket " + to.BucketName() + " cannot store objects in " +
		"the storage class " + to.StorageClass + ". Choose a class that it has, or leave out StorageClass.")
}

// CheckOutside asks the destinations on other servers whether they can follow the rules of a
// configuration. retains says that the source bucket has a default retention. Only a clear refusal
// is an error, because a server may be unreachable, or the access key may lack the right to ask.
func (r *Replicator) CheckOutside(ctx context.Context, conf *Configuration, retains bool) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	// Ask only once for each pair of a destination and a storage class.
	asked := map[[2]string]bool{}
	for i := range conf.Rules {
		rule := &conf.Rules[i]
		question := [2]string{rule.To.Bucket, rule.To.StorageClass}
		if !rule.IsEnabled() || !conf.isOutside(rule) || asked[question] {
			continue
		}
		asked[question] = true
		// A destination on another server needs no source bucket, which is therefore nil.
		to, err := r.target(ctx, nil, conf, rule.To.BucketName())
		if err != nil {
			continue // the first attempt to copy will report this error
		}
		if retains && lacksLock(ctx, to) {
			return ErrNoLock
		}
		if lacksClass(ctx, to, rule) {
			return NoClass(&rule.To)
		}
	}
	return nil
}

// lacksLock reports whether a bucket answers that it has no object lock.
func lacksLock(ctx context.Context, to *bucket) bool {
	const noKey = ""
	_, err := to.send(ctx, http.MethodGet, noKey, "object-lock=", nil, nil, nil)
	return s3client.HasCode(err, s3.ErrObjectLockConfigurationNotFound.Code)
}

// lacksClass reports whether a destination refuses the storage class of a rule. It finds out by
// beginning an upload and aborting it, which leaves no version behind.
func lacksClass(ctx context.Context, to *bucket, rule *Rule) bool {
	class := rule.To.StorageClass
	if class == "" || class == s3.StorageClasses[0] { // every server has the standard class
		return false
	}
	prefix, _ := rule.filter()
	v := version{to: to, key: prefix + "ostor-probe"}
	u, err := v.beginUpload(ctx, http.Header{"X-Amz-Storage-Class": {class}})
	if err == nil {
		v.abortUpload(ctx, u.query)
	}
	return s3client.HasCode(err, s3.ErrInvalidStorageClass.Code)
}
