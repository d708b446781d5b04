//go:build linux

package soak

import (
	"context"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// bucket describes one of the buckets that the clients use.
type bucket struct {
	name      string
	versioned bool
	copies    string // the name of the bucket to which this bucket is replicated, or ""
	// expires says that a lifecycle rule deletes each object after a second. The replicas of such a
	// bucket are in the second store.
	expires bool
}

var (
	plain     = &bucket{name: "plain"}
	versioned = &bucket{name: "versioned", versioned: true}
	mirrored  = &bucket{name: "mirrored", versioned: true, copies: "mirror"}
	archived  = &bucket{name: "archived", versioned: true, copies: "archive", expires: true}
)

// destination returns a client of the store that has the replicas of b.
func (u *run) destination(b *bucket) *awss3.Client {
	// The replicas of a bucket that expires are in the second store, whose client is u.archive.
	if b.expires {
		return u.archive
	}
	return u.s3
}

// makeBuckets creates the four shared buckets, and sets up their replication and the lifecycle rule
// of the bucket "archived". In this store, a day of a lifecycle rule lasts a second.
func (u *run) makeBuckets(t *testing.T) {
	for _, b := range []*bucket{plain, versioned, mirrored, archived} {
		makeBucket(t, u.s3, b)
		if b.copies != "" {
			makeBucket(t, u.destination(b), &bucket{name: b.copies, versioned: true})
			wait.For(t, "replication", func() error { return u.putReplication(t.Context(), b) })
		}
	}
	wait.For(t, "a lifecycle rule", func() error {
		return u.putLifecycle(t.Context(), archived, types.LifecycleRule{Status: types.ExpirationStatusEnabled,
			Filter: &types.LifecycleRuleFilter{}, Expiration: &types.LifecycleExpiration{Days: aws.Int32(1)},
			NoncurrentVersionExpiration: &types.NoncurrentVersionExpiration{NoncurrentDays: aws.Int32(1)}})
	})
}

// makeBucket creates a bucket, and retries until that succeeds.
func makeBucket(t *testing.T, s3 *awss3.Client, b *bucket) {
	wait.For(t, "bucket "+b.name, func() error {
		_, err := s3.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &b.name})
		if err == nil && b.versioned {
			_, err = s3.PutBucketVersioning(t.Context(), &awss3.PutBucketVersioningInput{Bucket: &b.name,
				VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled}})
		}
		return err
	})
}

// putReplication makes the bucket b replicate to the bucket b.copies, which is in the second store
// if b expires.
func (u *run) putReplication(ctx context.Context, b *bucket) error {
	rule := types.ReplicationRule{Status: types.ReplicationRuleStatusEnabled, Priority: aws.Int32(1),
		Filter:                  &types.ReplicationRuleFilter{},
		DeleteMarkerReplication: &types.DeleteMarkerReplication{Status: types.DeleteMarkerReplicationStatusDisabled},
		SourceSelectionCriteria: &types.SourceSelectionCriteria{
			SseKmsEncryptedObjects: &types.SseKmsEncryptedObjects{Status: types.SseKmsEncryptedObjectsStatusEnabled}},
		Destination: &types.Destination{Bucket: aws.String("arn:aws:s3:::" + b.copies),
			EncryptionConfiguration: &types.EncryptionConfiguration{ReplicaKmsKeyID: aws.String("s3")}},
	}
	_, err := u.s3.PutBucketReplication(ctx, &awss3.PutBucketReplicationInput{Bucket: &b.name,
		ReplicationConfiguration: &types.ReplicationConfiguration{Role: aws.String("arn:aws:iam::1:role/copy"),
			Rules: []types.ReplicationRule{rule}}}, func(o *awss3.Options) {
		if b.expires {
			o.APIOptions = append(o.APIOptions, smithyhttp.SetHeaderValue("x-amz-geo-endpoint", u.second.Endpoint),
				smithyhttp.SetHeaderValue("x-amz-geo-access-key", archiveUser),
				smithyhttp.SetHeaderValue("x-amz-geo-access-secret", archivePassword))
		}
	})
	return err
}

func (u *run) putLifecycle(ctx context.Context, b *bucket, rule types.LifecycleRule) error {
	_, err := u.s3.PutBucketLifecycleConfiguration(ctx, &awss3.PutBucketLifecycleConfigurationInput{Bucket: &b.name,
		LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{rule}}})
	return err
}
