package sdk

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor"
	messages "ostor/gateway/s3"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
)

// oddKeys has object keys that need care in URLs and in XML.
var oddKeys = []string{"plain", "/first", "a//b/", "../up", "./.", "..", "a b+c%41&d=e?f#g", `<"ä'>\*~:@$,;(!)`,
	"line\r\n\tend ", "\u0085\u2028\ue000😀"}

// TestCalls makes the same calls on a real store with our client and with the SDK, and compares
// their requests and results.
func TestCalls(t *testing.T) {
	t.Parallel()
	c := storetest.Config(t)
	store, err := ostor.Start(t.Context(), ostor.Options{Dir: t.TempDir(), Config: &c})
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, store.Close()) })
	for bucket, test := range map[string]func(*testing.T, *pair, string){
		"objects": compareObjects, "properties": compareProperties, "uploads": compareUploads,
		"buckets": compareBuckets, "settings": compareSettings, "refusals": compareRefusals,
	} {
		t.Run(bucket, func(t *testing.T) {
			p := newPair(t, s3api.Client{Endpoint: store.Endpoint, Region: "us-east-1", Send: http.DefaultClient.Do,
				Keys: s3client.Keys{AccessKey: store.AccessKey, SecretKey: store.SecretKey}})
			const withObjectLock = true
			like(t, p.ours.CreateBucket(t.Context(), bucket, withObjectLock), p.sdk.CreateBucket,
				&s3.CreateBucketInput{Bucket: &bucket, ObjectLockEnabledForBucket: new(true)})
			test(t, p, bucket)
		})
	}
}

// put writes an object with our client, and checks that the SDK would send the same request.
func (p *pair) put(bucket, key, text string) s3api.Object {
	o := s3api.Object{Bucket: bucket, Key: key}
	in := &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(text)}
	like(p.t, p.ours.PutObject(p.t.Context(), o, []byte(text), nil), p.sdk.PutObject, in)
	return o
}

// compareObjects writes, reads, lists, copies and deletes an object under each of the odd keys,
// with both clients. The content looks like an error document, which no client may take it for.
func compareObjects(t *testing.T, p *pair, bucket string) {
	const text = "<Error><Code>OnlyContent</Code></Error>"
	ctx := t.Context()
	p.put(bucket, "folder/", "")
	for _, key := range oddKeys {
		o := p.put(bucket, key, text)
		content, err := p.ours.GetObject(ctx, o, nil)
		like(t, err, p.sdk.GetObject, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
		same(t, "content", string(content), text)

		keys, err := p.ours.ListObjects(ctx, bucket, s3api.KeyRange{Prefix: key, Limit: 1})
		like(t, err, p.sdk.ListObjectsV2,
			&s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &key, MaxKeys: aws.Int32(1), EncodingType: "url"})
		same(t, "listed key", string(keys.Keys[0]), key)

		// The bucket has versions, so the deletion leaves a version and a delete marker.
		like(t, p.ours.DeleteObject(ctx, bucket, key, nil), p.sdk.DeleteObject,
			&s3.DeleteObjectInput{Bucket: &bucket, Key: &key})
		got, err := p.ours.ListObjectVersions(ctx, bucket, key, 2)
		want := like(t, err, p.sdk.ListObjectVersions,
			&s3.ListObjectVersionsInput{Bucket: &bucket, Prefix: &key, MaxKeys: aws.Int32(2), EncodingType: "url"})
		version := want.Versions[0]
		marker := want.DeleteMarkers[0]
		same(t, "version", got.Versions[0], s3api.Version{Key: s3api.ListedKey(key), ID: *version.VersionId,
			Modified: *version.LastModified, Size: *version.Size})
		same(t, "marker", got.DeleteMarkers[0], s3api.Version{Key: s3api.ListedKey(key), ID: *marker.VersionId,
			Modified: *marker.LastModified, IsLatest: true})

		old := s3api.Object{Bucket: bucket, Key: key, Version: *version.VersionId}
		like(t, p.ours.CopyObject(ctx, old, o, nil), p.sdk.CopyObject, &s3.CopyObjectInput{Bucket: &bucket, Key: &key,
			CopySource: new(bucket + "/" + messages.URLEncode(key) + "?versionId=" + url.QueryEscape(old.Version))})
		like(t, p.ours.DeleteVersion(ctx, old), p.sdk.DeleteObject,
			&s3.DeleteObjectInput{Bucket: &bucket, Key: &key, VersionId: &old.Version})
		_, err = p.ours.DeleteObjects(ctx, bucket, []s3api.Object{o, old})
		like(t, err, p.sdk.DeleteObjects, &s3.DeleteObjectsInput{Bucket: &bucket, Delete: &types.Delete{
			Quiet: new(true), Objects: []types.ObjectIdentifier{{Key: &key}, {Key: &key, VersionId: &old.Version}}}})
	}
}

// compareProperties sets and reads the headers, tags, retention, legal hold and ACL of an object,
// with both clients.
func compareProperties(t *testing.T, p *pair, bucket string) {
	// like takes the error of our client's call, and makes the same call with Amazon's SDK.
	ctx := t.Context()
	o := s3api.Object{Bucket: bucket, Key: "a"}
	h := s3api.Headers("Content-Type", "a/b", "Content-Encoding", "gzip", s3api.MetadataPrefix+"my_Name", "Zoë  x",
		s3api.EncryptionHeader, "AES256", s3api.RedirectHeader, "/b", s3api.StorageClassHeader, "STANDARD")
	like(t, p.ours.PutObject(ctx, o, []byte("x"), h), p.sdk.PutObject, &s3.PutObjectInput{Bucket: &bucket, Key: &o.Key,
		Body: strings.NewReader("x"), ContentType: new("a/b"), ContentEncoding: new("gzip"), StorageClass: "STANDARD",
		Metadata: map[string]string{"my_Name": "Zoë  x"}, ServerSideEncryption: "AES256",
		WebsiteRedirectLocation: new("/b")})
	like(t, p.ours.PutObjectTagging(ctx, o, nil), p.sdk.PutObjectTagging,
		&s3.PutObjectTaggingInput{Bucket: &bucket, Key: &o.Key, Tagging: &types.Tagging{TagSet: []types.Tag{}}})
	like(t, p.ours.PutObjectTagging(ctx, o, []messages.Tag{{Key: " ä+"}}), p.sdk.PutObjectTagging,
		&s3.PutObjectTaggingInput{Bucket: &bucket, Key: &o.Key,
			Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new(" ä+"), Value: new("")}}}})
	tags, err := p.ours.GetObjectTagging(ctx, o)
	tag := like(t, err, p.sdk.GetObjectTagging, &s3.GetObjectTaggingInput{Bucket: &bucket, Key: &o.Key}).TagSet[0]
	same(t, "tag", tags[0], messages.Tag{Key: *tag.Key, Value: *tag.Value})

	retention := s3api.Retention{Mode: "GOVERNANCE", Until: time.Date(2200, 1, 2, 0, 0, 0, 0, time.UTC)}
	like(t, p.ours.PutObjectRetention(ctx, o, retention), p.sdk.PutObjectRetention,
		&s3.PutObjectRetentionInput{Bucket: &bucket, Key: &o.Key,
			Retention: &types.ObjectLockRetention{Mode: "GOVERNANCE", RetainUntilDate: &retention.Until}})
	const holdOn = true
	like(t, p.ours.PutObjectLegalHold(ctx, o, holdOn), p.sdk.PutObjectLegalHold,
		&s3.PutObjectLegalHoldInput{Bucket: &bucket, Key: &o.Key, LegalHold: &types.ObjectLockLegalHold{Status: "ON"}})

	got, err := p.ours.HeadObject(ctx, o)
	want := like(t, err, p.sdk.HeadObject, &s3.HeadObjectInput{Bucket: &bucket, Key: &o.Key})
	same(t, "retention", *got.Retention, retention)
	same(t, "head", fmt.Sprintf("%+v", *got), fmt.Sprintf("%+v", s3api.Head{Size: *want.ContentLength, ETag: *want.ETag,
		Modified: *want.LastModified, Version: *want.VersionId, Metadata: want.Metadata, HasTags: *want.TagCount > 0,
		Content:  s3api.Headers("Content-Type", *want.ContentType, "Content-Encoding", *want.ContentEncoding),
		Redirect: *want.WebsiteRedirectLocation, Encryption: string(want.ServerSideEncryption),
		Retention: got.Retention, LegalHold: string(want.ObjectLockLegalHoldStatus)}))

	acl, err := p.ours.GetObjectACL(ctx, o)
	grant := like(t, err, p.sdk.GetObjectAcl, &s3.GetObjectAclInput{Bucket: &bucket, Key: &o.Key}).Grants[0]
	same(t, "grant", acl.Grants[0], s3api.Grant{Permission: string(grant.Permission),
		Grantee: s3api.Grantee{ID: *grant.Grantee.ID, DisplayName: aws.ToString(grant.Grantee.DisplayName)}})

	// The version is locked, so both clients must report that it was not deleted.
	locked := s3api.Object{Key: o.Key, Version: got.Version}
	left, err := p.ours.DeleteObjects(ctx, bucket, []s3api.Object{locked})
	why := like(t, err, p.sdk.DeleteObjects, &s3.DeleteObjectsInput{Bucket: &bucket, Delete: &types.Delete{
		Quiet: new(true), Objects: []types.ObjectIdentifier{{Key: &o.Key, VersionId: &got.Version}}}}).Errors[0]
	same(t, "undeleted", left[0], s3api.Undeleted{Object: locked, Code: *why.Code, Message: *why.Message})
}

// compareUploads starts, lists, aborts and completes multipart uploads with both clients.
func compareUploads(t *testing.T, p *pair, bucket string) {
	ctx := t.Context()
	source := p.put(bucket, "source", "text")
	o := s3api.Object{Bucket: bucket, Key: "a b+\r"}
	begin := func() s3api.Upload {
		u, err := p.ours.CreateMultipartUpload(ctx, o, nil)
		like(t, err, p.sdk.CreateMultipartUpload, &s3.CreateMultipartUploadInput{Bucket: &bucket, Key: &o.Key})
		return u
	}

	// Start two uploads, so that a page of one upload is truncated.
	u := begin()
	other := begin()
	page, err := p.ours.ListMultipartUploads(ctx, s3api.Upload{Bucket: bucket, Key: "0"}, 1)
	want := like(t, err, p.sdk.ListMultipartUploads, &s3.ListMultipartUploadsInput{Bucket: &bucket,
		KeyMarker: new("0"), MaxUploads: aws.Int32(1), EncodingType: "url"})
	same(t, "truncated", page.IsTruncated, *want.IsTruncated)
	same(t, "next key", string(page.NextKey), o.Key)
	same(t, "next id", page.NextID, *want.NextUploadIdMarker)
	same(t, "id", page.Uploads[0].ID, *want.Uploads[0].UploadId)
	same(t, "time", page.Uploads[0].Initiated, *want.Uploads[0].Initiated)
	like(t, p.ours.AbortMultipartUpload(ctx, other), p.sdk.AbortMultipartUpload,
		&s3.AbortMultipartUploadInput{Bucket: &bucket, Key: &o.Key, UploadId: &other.ID})

	like(t, p.ours.UploadPartCopy(ctx, source, u, 1, nil), p.sdk.UploadPartCopy, &s3.UploadPartCopyInput{
		Bucket: &bucket, Key: &o.Key, UploadId: &u.ID, PartNumber: aws.Int32(1), CopySource: new(bucket + "/source")})
	parts, err := p.ours.ListParts(ctx, u)
	part := like(t, err, p.sdk.ListParts, &s3.ListPartsInput{Bucket: &bucket, Key: &o.Key, UploadId: &u.ID}).Parts[0]
	same(t, "part", parts[0], s3api.Part{Number: *part.PartNumber, ETag: *part.ETag, Size: *part.Size})
	list := &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{PartNumber: aws.Int32(1), ETag: part.ETag}}}
	like(t, p.ours.CompleteMultipartUpload(ctx, u, parts, nil), p.sdk.CompleteMultipartUpload,
		&s3.CompleteMultipartUploadInput{Bucket: &bucket, Key: &o.Key, UploadId: &u.ID, MultipartUpload: list})

	// The completed object has no part 2.
	_, err = p.ours.HeadPart(ctx, o, 2, nil)
	failsLike(t, err, p.sdk.HeadObject, &s3.HeadObjectInput{Bucket: &bucket, Key: &o.Key, PartNumber: aws.Int32(2)})
}

// compareBuckets creates, lists and deletes a bucket, and uses bucket policies and ACLs, with both
// clients.
func compareBuckets(t *testing.T, p *pair, bucket string) {
	ctx := t.Context()
	second := bucket + ".2"
	const withObjectLock, fromStart, pageSize = false, "", 1
	like(t, p.ours.CreateBucket(ctx, second, withObjectLock), p.sdk.CreateBucket,
		&s3.CreateBucketInput{Bucket: &second})
	like(t, p.ours.HeadBucket(ctx, second), p.sdk.HeadBucket, &s3.HeadBucketInput{Bucket: &second})
	page, err := p.ours.ListBuckets(ctx, bucket, fromStart, pageSize)
	want := like(t, err, p.sdk.ListBuckets, &s3.ListBucketsInput{Prefix: &bucket, MaxBuckets: aws.Int32(1)})
	same(t, "name", page.Buckets[0].Name, *want.Buckets[0].Name)
	same(t, "time", page.Buckets[0].Created, *want.Buckets[0].CreationDate)
	same(t, "token", page.Next, *want.ContinuationToken)
	like(t, p.ours.DeleteBucket(ctx, second), p.sdk.DeleteBucket, &s3.DeleteBucketInput{Bucket: &second})

	policy := `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::` + bucket + `/<Error>*"}]}`
	like(t, p.ours.PutBucketPolicy(ctx, bucket, policy), p.sdk.PutBucketPolicy,
		&s3.PutBucketPolicyInput{Bucket: &bucket, Policy: &policy})
	public, err := p.ours.GetBucketPolicyStatus(ctx, bucket)
	status := like(t, err, p.sdk.GetBucketPolicyStatus, &s3.GetBucketPolicyStatusInput{Bucket: &bucket})
	same(t, "public", public, *status.PolicyStatus.IsPublic)
	got, err := p.ours.GetBucketPolicy(ctx, bucket)
	same(t, "policy", got, *like(t, err, p.sdk.GetBucketPolicy, &s3.GetBucketPolicyInput{Bucket: &bucket}).Policy)
	like(t, p.ours.DeleteBucketPolicy(ctx, bucket), p.sdk.DeleteBucketPolicy,
		&s3.DeleteBucketPolicyInput{Bucket: &bucket})
	acl, err := p.ours.GetBucketACL(ctx, bucket)
	same(t, "owner", acl.Owner.ID, *like(t, err, p.sdk.GetBucketAcl, &s3.GetBucketAclInput{Bucket: &bucket}).Owner.ID)
}

// compareRefusals checks that both clients report the same errors. It also checks that an empty or
// odd name does not turn a call into another operation.
func compareRefusals(t *testing.T, p *pair, bucket string) {
	ctx := t.Context()
	o := p.put(bucket, "a", "text")
	for _, name := range []string{bucket, "missing", bucket + "/a", "A b?c", ".."} {
		failsLike(t, p.ours.DeleteBucket(ctx, name), p.sdk.DeleteBucket, &s3.DeleteBucketInput{Bucket: &name})
	}

	// An empty version id, upload id or key must not make the call delete something else.
	failsLike(t, p.ours.DeleteVersion(ctx, o), p.sdk.DeleteObject,
		&s3.DeleteObjectInput{Bucket: &bucket, Key: &o.Key, VersionId: new("")})
	failsLike(t, p.ours.AbortMultipartUpload(ctx, s3api.Upload{Bucket: bucket, Key: o.Key}), p.sdk.AbortMultipartUpload,
		&s3.AbortMultipartUploadInput{Bucket: &bucket, Key: &o.Key, UploadId: new("")})
	if err := p.ours.DeleteObject(ctx, bucket, "", nil); err == nil || len(p.recorded) > 0 {
		t.Errorf("without a key: got %v after %d requests, want an error and no request", err, len(p.recorded))
	}
	o.Key = "missing"
	_, err := p.ours.HeadObject(ctx, o)
	failsLike(t, err, p.sdk.HeadObject, &s3.HeadObjectInput{Bucket: &bucket, Key: &o.Key})
	_, err = p.ours.GetObject(ctx, o, nil)
	failsLike(t, err, p.sdk.GetObject, &s3.GetObjectInput{Bucket: &bucket, Key: &o.Key})
}

// answering returns a client without a server. Each of its requests gets the status 200 and the
// next of the documents. Once they are used up, the replies are empty.
func answering(documents ...string) s3api.Client {
	return s3api.Client{Endpoint: "http://localhost", Region: "eu-1",
		Keys: s3client.Keys{AccessKey: "id", SecretKey: "secret", SessionToken: "to+ken/="},
		Send: func(*http.Request) (*http.Response, error) {
			reply := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody}
			if len(documents) > 0 {
				reply.Body = io.NopCloser(strings.NewReader(documents[0]))
				documents = documents[1:]
			}
			return reply, nil
		}}
}

// TestFailureAfterStatus200 checks that our client notices an error in the body of a reply with the
// status 200. A caller that moves an object relies on this, because it deletes the source once the
// copy has succeeded.
func TestFailureAfterStatus200(t *testing.T) {
	t.Parallel()
	const begun = `<?xml version="1.0" encoding="UTF-8"?>` + "\n   "
	const failed = begun + "<Error><Code>SlowDown</Code><Message>Too busy.</Message></Error>"
	ctx := t.Context()
	p := newPair(t, answering(failed, failed, failed))
	o := s3api.Object{Bucket: "box", Key: "a"}
	u := s3api.Upload{Bucket: "box", Key: "a", ID: "1"}
	failsLike(t, p.ours.CopyObject(ctx, o, o, nil), p.sdk.CopyObject,
		&s3.CopyObjectInput{Bucket: &o.Bucket, Key: &o.Key, CopySource: new("box/a")})
	failsLike(t, p.ours.UploadPartCopy(ctx, o, u, 1, nil), p.sdk.UploadPartCopy, &s3.UploadPartCopyInput{
		Bucket: &u.Bucket, Key: &u.Key, UploadId: &u.ID, PartNumber: aws.Int32(1), CopySource: new("box/a")})
	failsLike(t, p.ours.CompleteMultipartUpload(ctx, u, nil, nil), p.sdk.CompleteMultipartUpload,
		&s3.CompleteMultipartUploadInput{Bucket: &u.Bucket, Key: &u.Key, UploadId: &u.ID,
			MultipartUpload: &types.CompletedMultipartUpload{}})

	// A reply that breaks off is a failure too.
	for _, cut := range []string{"", begun, begun + "<CopyObjectResult>"} {
		c := answering(cut)
		if c.CopyObject(ctx, o, o, nil) == nil {
			t.Errorf("a copy with the reply %q succeeds, want an error", cut)
		}
	}
}

// TestPagesOfParts checks that our ListParts fetches all pages in one call, with the same requests
// that the SDK sends page by page.
func TestPagesOfParts(t *testing.T) {
	t.Parallel()
	const page = "<ListPartsResult><IsTruncated>%t</IsTruncated><NextPartNumberMarker>%d</NextPartNumberMarker>" +
		"<Part><PartNumber>%[2]d</PartNumber></Part></ListPartsResult>"
	p := newPair(t, answering(fmt.Sprintf(page, true, 3), fmt.Sprintf(page, false, 7)))
	parts, err := p.ours.ListParts(t.Context(), s3api.Upload{Bucket: "box", Key: "a", ID: "1"})
	in := &s3.ListPartsInput{Bucket: new("box"), Key: new("a"), UploadId: new("1")}
	for i := range 2 {
		want := like(t, err, p.sdk.ListParts, in)
		same(t, "number", parts[i].Number, *want.Parts[0].PartNumber)
		in.PartNumberMarker = want.NextPartNumberMarker
	}
}
