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

// CheckOutside asks the other servers of a configuration whether they can follow its rules. retains
// says that the source has a default retention. Only a clear refusal is an error: a server may be
// away, or its key may lack the right to ask.
func (r *Replicator) CheckOutside(ctx context.Context, conf *Configuration, retains bool) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	asked := map[[2]string]bool{}
	for i := range conf.Rules {
		rule := &conf.Rules[i]
		question := [2]string{rule.To.Bucket, rule.To.StorageClass}
		if !rule.IsEnabled() || !conf.isOutside(rule) || asked[question] {
			continue
		}
		asked[question] = true
		to, err := r.target(ctx, nil, conf, rule.To.BucketName())
		if err != nil {
			continue // the copies report that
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

func lacksLock(ctx context.Context, to *bucket) bool {
	_, err := to.send(ctx, http.MethodGet, "", "object-lock=", nil, nil, nil)
	return s3client.HasCode(err, s3.ErrObjectLockConfigurationNotFound.Code)
}

// lacksClass begins an upload with the class of a rule, and aborts it. That leaves no version.
func lacksClass(ctx context.Context, to *bucket, rule *Rule) bool {
	class := rule.To.StorageClass
	if class == "" || class == s3.StorageClasses[0] {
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
