package sdk

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"ostor/gateway/replication"
	messages "ostor/gateway/s3"
	"ostor/internal/s3client/s3api"
)

// compareSettings checks that our client and the SDK send the same requests to set a bucket's
// versioning, object lock, encryption, public access block and tags. It then checks that the two
// clients report the same errors when they read or delete settings of a missing bucket.
func compareSettings(t *testing.T, p *pair, bucket string) {
	ctx := t.Context()
	err := p.ours.Versioning(bucket).Put(ctx, messages.VersioningConfiguration{Status: s3api.Enabled})
	like(t, err, p.sdk.PutBucketVersioning, &s3.PutBucketVersioningInput{Bucket: &bucket,
		VersioningConfiguration: &types.VersioningConfiguration{Status: "Enabled"}})

	lock := &types.ObjectLockConfiguration{ObjectLockEnabled: "Enabled"}
	putLock := &s3.PutObjectLockConfigurationInput{Bucket: &bucket, ObjectLockConfiguration: lock}
	like(t, p.ours.Lock(bucket).Put(ctx, s3api.Lock{Status: s3api.Enabled}), p.sdk.PutObjectLockConfiguration, putLock)
	lock.Rule = &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{Mode: "GOVERNANCE", Days: aws.Int32(3)}}
	err = p.ours.Lock(bucket).Put(ctx,
		s3api.Lock{Status: s3api.Enabled, Default: &messages.DefaultRetention{Mode: "GOVERNANCE", Days: aws.Int64(3)}})
	like(t, err, p.sdk.PutObjectLockConfiguration, putLock)
	locked, err := p.ours.Lock(bucket).Get(ctx)
	like(t, err, p.sdk.GetObjectLockConfiguration, &s3.GetObjectLockConfigurationInput{Bucket: &bucket})
	same(t, "days", *locked.Default.Days, 3)

	err = p.ours.Encryption(bucket).Put(ctx, s3api.Encryption{Algorithm: "AES256"})
	rules := []types.ServerSideEncryptionRule{
		{ApplyServerSideEncryptionByDefault: &types.ServerSideEncryptionByDefault{SSEAlgorithm: "AES256"}}}
	like(t, err, p.sdk.PutBucketEncryption, &s3.PutBucketEncryptionInput{Bucket: &bucket,
		ServerSideEncryptionConfiguration: &types.ServerSideEncryptionConfiguration{Rules: rules}})

	err = p.ours.PublicAccessBlock(bucket).Put(ctx, messages.PublicAccessBlock{IgnorePublicACLs: true})
	like(t, err, p.sdk.PutPublicAccessBlock, &s3.PutPublicAccessBlockInput{Bucket: &bucket,
		PublicAccessBlockConfiguration: &types.PublicAccessBlockConfiguration{IgnorePublicAcls: new(true),
			BlockPublicAcls: new(false), BlockPublicPolicy: new(false), RestrictPublicBuckets: new(false)}})

	err = p.ours.Tags(bucket).Put(ctx, s3api.TagSet{Tags: []messages.Tag{{Key: "a", Value: "b"}}})
	like(t, err, p.sdk.PutBucketTagging, &s3.PutBucketTaggingInput{Bucket: &bucket,
		Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new("a"), Value: new("b")}}}})

	// The errors of our client must name the same operations as the errors of the SDK, because the
	// console derives the name of a missing permission from the operation.
	none := "missing"
	_, err = p.ours.Versioning(none).Get(ctx)
	failsLike(t, err, p.sdk.GetBucketVersioning, &s3.GetBucketVersioningInput{Bucket: &none})
	_, err = p.ours.Lock(none).Get(ctx)
	failsLike(t, err, p.sdk.GetObjectLockConfiguration, &s3.GetObjectLockConfigurationInput{Bucket: &none})
	_, err = p.ours.Notifications(none).Get(ctx)
	failsLike(t, err, p.sdk.GetBucketNotificationConfiguration,
		&s3.GetBucketNotificationConfigurationInput{Bucket: &none})
	err = p.ours.Encryption(none).Delete(ctx)
	failsLike(t, err, p.sdk.DeleteBucketEncryption, &s3.DeleteBucketEncryptionInput{Bucket: &none})
	err = p.ours.PublicAccessBlock(none).Delete(ctx)
	failsLike(t, err, p.sdk.DeletePublicAccessBlock, &s3.DeletePublicAccessBlockInput{Bucket: &none})
	err = p.ours.Tags(none).Delete(ctx)
	failsLike(t, err, p.sdk.DeleteBucketTagging, &s3.DeleteBucketTaggingInput{Bucket: &none})
	err = p.ours.Lifecycle(none).Delete(ctx)
	failsLike(t, err, p.sdk.DeleteBucketLifecycle, &s3.DeleteBucketLifecycleInput{Bucket: &none})
	err = p.ours.CORS(none).Delete(ctx)
	failsLike(t, err, p.sdk.DeleteBucketCors, &s3.DeleteBucketCorsInput{Bucket: &none})
	err = p.ours.DeleteBucketReplication(ctx, none)
	failsLike(t, err, p.sdk.DeleteBucketReplication, &s3.DeleteBucketReplicationInput{Bucket: &none})
}

// TestRulesStayWhole checks that our client loses no element when it reads a bucket's configuration
// and writes it back, as the console does to add or remove a rule. A lifecycle rule that lost its
// filter would delete too much.
func TestRulesStayWhole(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	bucket := "box"

	// Each of the following blocks lets our client and the SDK read one kind of configuration, and
	// write it back. The function like repeats our client's call with the SDK.
	p := newPair(t, answering(lifecycleRules))
	lifecycle, err := p.ours.Lifecycle(bucket).Get(ctx)
	rules := like(t, err, p.sdk.GetBucketLifecycleConfiguration,
		&s3.GetBucketLifecycleConfigurationInput{Bucket: &bucket}).Rules
	like(t, p.ours.Lifecycle(bucket).Put(ctx, lifecycle), p.sdk.PutBucketLifecycleConfiguration,
		&s3.PutBucketLifecycleConfigurationInput{Bucket: &bucket,
			LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: rules}})

	p = newPair(t, answering(corsRules))
	cors, err := p.ours.CORS(bucket).Get(ctx)
	origins := like(t, err, p.sdk.GetBucketCors, &s3.GetBucketCorsInput{Bucket: &bucket}).CORSRules
	like(t, p.ours.CORS(bucket).Put(ctx, cors), p.sdk.PutBucketCors,
		&s3.PutBucketCorsInput{Bucket: &bucket, CORSConfiguration: &types.CORSConfiguration{CORSRules: origins}})

	p = newPair(t, answering(eventRules))
	notifications, err := p.ours.Notifications(bucket).Get(ctx)
	events := like(t, err, p.sdk.GetBucketNotificationConfiguration,
		&s3.GetBucketNotificationConfigurationInput{Bucket: &bucket})
	like(t, p.ours.Notifications(bucket).Put(ctx, notifications), p.sdk.PutBucketNotificationConfiguration,
		&s3.PutBucketNotificationConfigurationInput{Bucket: &bucket,
			NotificationConfiguration: &types.NotificationConfiguration{
				TopicConfigurations:          events.TopicConfigurations,
				QueueConfigurations:          events.QueueConfigurations,
				LambdaFunctionConfigurations: events.LambdaFunctionConfigurations,
			}})

	p = newPair(t, answering(replicationRules))
	copies, err := p.ours.GetBucketReplication(ctx, bucket)
	// Our client always sends a header that asks for the server of each replication destination, so
	// the SDK must send that header too.
	conf := like(t, err, p.sdk.GetBucketReplication, &s3.GetBucketReplicationInput{Bucket: &bucket},
		s3.WithAPIOptions(smithyhttp.SetHeaderValue(replication.ServersHeader, "true"))).ReplicationConfiguration
	like(t, p.ours.PutBucketReplication(ctx, bucket, copies, nil), p.sdk.PutBucketReplication,
		&s3.PutBucketReplicationInput{Bucket: &bucket, ReplicationConfiguration: conf})

	p = newPair(t, answering(encryptionRule))
	encryption, err := p.ours.Encryption(bucket).Get(ctx)
	kms := like(t, err, p.sdk.GetBucketEncryption, &s3.GetBucketEncryptionInput{Bucket: &bucket})
	like(t, p.ours.Encryption(bucket).Put(ctx, encryption), p.sdk.PutBucketEncryption, &s3.PutBucketEncryptionInput{
		Bucket: &bucket, ServerSideEncryptionConfiguration: kms.ServerSideEncryptionConfiguration})
}

const (
	on        = `<Status>Enabled</Status>`
	oneTag    = `<Tag><Key>k</Key><Value></Value></Tag>`
	oddPrefix = `<Prefix> a&amp;&#xd;&#xa;ä </Prefix>`
	keyFilter = `<Filter><S3Key><FilterRule><Name>Prefix</Name><Value> &lt;</Value></FilterRule></S3Key></Filter>`

	lifecycleRules = `<LifecycleConfiguration>
<Rule><ID>1</ID>` + on + oddPrefix + `<Expiration><Date>2200-01-01T00:00:00.000Z</Date></Expiration></Rule>
<Rule><ID>2</ID><Status>Disabled</Status><Filter></Filter>
  <Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>
  <AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>
<Rule><ID>3</ID>` + on + `<Filter>` + oneTag + `</Filter><Expiration><Days>3</Days></Expiration></Rule>
<Rule><ID>4</ID>` + on + `<Filter><And>` + oddPrefix + oneTag + oneTag + `
    <ObjectSizeGreaterThan>0</ObjectSizeGreaterThan><ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter>
  <Transition><Days>0</Days><StorageClass>COLD</StorageClass></Transition>
  <NoncurrentVersionTransition><NoncurrentDays>1</NoncurrentDays><StorageClass>COLD</StorageClass>
    <NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionTransition>
  <NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays>
    <NewerNoncurrentVersions>6</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>
</LifecycleConfiguration>`

	corsRules = `<CORSConfiguration>
<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule>
<CORSRule><ID>2</ID><AllowedMethod>PUT</AllowedMethod><AllowedOrigin>a</AllowedOrigin><AllowedOrigin>b</AllowedOrigin>
  <AllowedHeader>*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>0</MaxAgeSeconds></CORSRule>
</CORSConfiguration>`

	eventRules = `<NotificationConfiguration>
<TopicConfiguration><Id>1</Id><Topic>t</Topic><Event>a</Event><Event>b</Event></TopicConfiguration>
<QueueConfiguration><Id>2</Id><Queue>q</Queue><Event>a</Event>` + keyFilter + `</QueueConfiguration>
<CloudFunctionConfiguration><Id>3</Id><CloudFunction>f</CloudFunction><Event>a</Event></CloudFunctionConfiguration>
<TopicConfiguration><Id>4</Id><Topic>t</Topic><Event>a</Event>` + keyFilter + `</TopicConfiguration>
</NotificationConfiguration>`

	replicationRules = `<ReplicationConfiguration><Role>r</Role>
<Rule><ID>1</ID>` + on + oddPrefix + `<Destination><Bucket>b</Bucket><Metrics>` + on + `</Metrics></Destination></Rule>
<Rule><ID>2</ID>` + on + `<Filter>` + oneTag + `</Filter><Destination><Bucket>b</Bucket></Destination></Rule>
<Rule><ID>3</ID>` + on + `<Priority>0</Priority><Filter><And>` + oddPrefix + oneTag + `</And></Filter>
  <DeleteMarkerReplication>` + on + `</DeleteMarkerReplication>
  <ExistingObjectReplication>` + on + `</ExistingObjectReplication>
  <SourceSelectionCriteria><SseKmsEncryptedObjects>` + on + `</SseKmsEncryptedObjects>
    <ReplicaModifications>` + on + `</ReplicaModifications></SourceSelectionCriteria>
  <Destination><Bucket>b</Bucket><Account>1</Account><StorageClass>COLD</StorageClass>
    <AccessControlTranslation><Owner>Destination</Owner></AccessControlTranslation>
    <EncryptionConfiguration><ReplicaKmsKeyID>k</ReplicaKmsKeyID></EncryptionConfiguration>
    <ReplicationTime>` + on + `<Time><Minutes>15</Minutes></Time></ReplicationTime>
    <Metrics>` + on + `<EventThreshold><Minutes>15</Minutes></EventThreshold></Metrics></Destination></Rule>
</ReplicationConfiguration>`

	encryptionRule = `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>k</KMSMasterKeyID>
</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`
)
