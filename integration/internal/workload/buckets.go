package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
)

// bucketSteps returns the step function of a client that creates, changes and deletes one bucket
// after the other. Each call sends the next request of bucketLife. After an error the client starts
// over with a new bucket. It always uses the same gateway, because other gateways may have stale
// buckets in their caches.
func (r *Run) bucketSteps(ctx context.Context, gateway int) func(*client) error {
	made := 0 // how many buckets the client has begun before the current one
	next := 0 // the index of the next request for the current bucket
	return func(c *client) error {
		name := fmt.Sprintf("%s%d-%d", r.prefix, gateway, made)
		life := c.bucketLife(ctx, name)
		err := c.send("the bucket "+name, life[next])
		next++
		if err != nil || next == len(life) {
			made++
			next = 0
		}
		return err
	}
}

// bucketLife returns the requests from the creation of a bucket to its deletion.
func (c *client) bucketLife(ctx context.Context, name string) []func() error {
	// listed lists all buckets, and records a wrong answer unless the bucket's presence is as
	// wanted.
	listed := func(want bool) error {
		out, err := c.s3.ListBuckets(ctx, &awss3.ListBucketsInput{})
		named := func(b types.Bucket) bool { return *b.Name == name }
		if err == nil && slices.ContainsFunc(out.Buckets, named) != want {
			c.history.reject("the bucket %s is listed: %t, want %t", name, !want, want)
		}
		return err
	}
	const present, absent = true, false
	return []func() error{
		func() error {
			_, err := c.s3.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &name})
			return err
		},
		func() error {
			_, err := c.s3.PutBucketTagging(ctx, &awss3.PutBucketTaggingInput{Bucket: &name,
				Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new("name"), Value: &name}}}})
			return err
		},
		func() error {
			out, err := c.s3.GetBucketTagging(ctx, &awss3.GetBucketTaggingInput{Bucket: &name})
			if err != nil {
				return err
			}
			if len(out.TagSet) != 1 || *out.TagSet[0].Value != name {
				c.history.reject("the bucket %s has other tags than were written", name)
			}
			return nil
		},
		func() error { return listed(present) },
		func() error {
			_, err := c.s3.DeleteBucket(ctx, &awss3.DeleteBucketInput{Bucket: &name})
			return err
		},
		func() error { return listed(absent) },
	}
}

// hasCode reports whether err is a reply with this error code of S3.
func hasCode(err error, code string) bool {
	reply, ok := errors.AsType[smithy.APIError](err)
	return ok && reply.ErrorCode() == code
}
