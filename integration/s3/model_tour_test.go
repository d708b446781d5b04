package s3

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/http/httptest"
	"reflect"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"

	"ostor/gateway/account"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/must"
)

// modelTour calls the operations of the AWS SDK with enough different inputs that every member
// (field) of their outputs is filled at least once. TestRepliesOfModel runs it.
type modelTour struct {
	*site
	owner, payer *awss3.Client // the clients of alice, and of bob, who pays for his requests
}

// newModelTour returns a tour of the site s, with SDK clients for alice and bob. Both clients get
// option as a further API option, which can add middleware to each call.
func newModelTour(s *site, option func(*middleware.Stack) error) *modelTour {
	secure := httptest.NewTLSServer(s.gateway) // SSE-C needs TLS
	cleanup.Register(s.t, secure.Close)
	client := func(u *account.User) *awss3.Client {
		return s.aws(func(o *awss3.Options) {
			o.BaseEndpoint = aws.String(secure.URL)
			o.HTTPClient = secure.Client()
			o.Credentials = awscredentials.NewStaticCredentialsProvider(u.Keys[0].AccessKey, u.Keys[0].Secret, "")
			o.APIOptions = append(o.APIOptions, option)
			o.DisableLogOutputChecksumValidationSkipped = true
		})
	}
	return &modelTour{site: s, owner: client(&s.alice), payer: client(&s.bob)}
}

// members are values for the input of an operation, by the names of its fields.
type members map[string]any

// call calls the SDK's operation with this name, and returns its output struct. It builds the input
// from the maps in the argument all, and ignores the members that the operation's input does not
// have. A later value for a member replaces an earlier one.
func (m *modelTour) call(client *awss3.Client, operation string, all ...members) reflect.Value {
	m.t.Helper()
	method := reflect.ValueOf(client).MethodByName(operation)
	// The method takes a context and a pointer to its input. It returns its output and an error.
	in := reflect.New(method.Type().In(1).Elem())
	for _, some := range all {
		for name, value := range some {
			setMember(in.Elem().FieldByName(name), value)
		}
	}
	results := method.Call([]reflect.Value{reflect.ValueOf(m.t.Context()), in})
	if !results[1].IsNil() {
		m.t.Fatalf("%s %v: %v", operation, all, results[1])
	}
	out := results[0].Elem()
	if body := out.FieldByName("Body"); body.IsValid() {
		must.Succeed(m.t, body.Interface().(io.Closer).Close())
	}
	return out
}

// setMember stores value in a field of an SDK input, and converts it as needed: a string to a
// reader, or a plain value to a pointer.
func setMember(field reflect.Value, value any) {
	v := reflect.ValueOf(value)
	switch {
	case !field.IsValid(): // The input has no such field.
	case field.Type() == reflect.TypeFor[io.Reader]():
		field.Set(reflect.ValueOf(strings.NewReader(v.String())))
	case field.Kind() == reflect.Pointer && v.Kind() != reflect.Pointer:
		field.Set(reflect.New(field.Type().Elem()))
		setMember(field.Elem(), value)
	default:
		field.Set(v.Convert(field.Type()))
	}
}

// each calls several operations as alice, with the same members as input. operations has their
// names, separated by white space.
func (m *modelTour) each(operations string, all ...members) {
	m.t.Helper()
	for operation := range strings.FieldsSeq(operations) {
		m.call(m.owner, operation, all...)
	}
}

// configure stores a configuration document of the bucket "model", under the subresource in query.
func (m *modelTour) configure(query, doc string, header ...string) {
	m.t.Helper()
	if got := m.do(ask{method: "PUT", target: "/model?" + query, body: doc, header: header}); got.status/100 != 2 {
		m.t.Fatalf("PUT ?%s: %d %s", query, got.status, got.body)
	}
}

// inModel names the bucket and the key that most calls of the tour use.
var inModel = members{"Bucket": "model", "Key": "a/key"}

// run creates the tour's buckets, and calls all operations.
func (m *modelTour) run() {
	m.each("CreateBucket HeadBucket", inModel, members{"ObjectLockEnabledForBucket": true,
		"CreateBucketConfiguration": &types.CreateBucketConfiguration{LocationConstraint: "eu-west-1"}})
	m.each("CreateBucket", members{"Bucket": "more", "ObjectLockEnabledForBucket": true, "ACL": "log-delivery-write"})
	m.each("ListBuckets", members{"Prefix": "mo", "MaxBuckets": 1})
	m.rules()
	m.objects()
	m.listings()
	m.settings()
	m.configurations()
}

// These are pieces of the configuration documents that the tour stores.
const (
	modelTag     = "<Tag><Key>k</Key><Value>v</Value></Tag>"
	modelAnd     = "<And><Prefix>p</Prefix>" + modelTag + "</And>"
	modelSizes   = "<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan><ObjectSizeLessThan>9</ObjectSizeLessThan>"
	modelEnabled = "<Status>Enabled</Status>"
	modelKMSKey  = "arn:aws:kms:us-east-1:000000000000:key/s3"
)

var modelFilters = []string{"<Prefix>p</Prefix>", modelTag, modelAnd}

// rules stores and reads lifecycle and replication rules of each form. The last rule of each kind
// stays, and applies to the objects that the tour writes next.
func (m *modelTour) rules() {
	// lifecycle stores a configuration with these contents of <Rule> elements, and reads it.
	lifecycle := func(rules ...string) {
		m.configure("lifecycle", "<LifecycleConfiguration><Rule>"+modelEnabled+
			strings.Join(rules, "</Rule><Rule>"+modelEnabled)+"</Rule></LifecycleConfiguration>")
		m.each("GetBucketLifecycleConfiguration", inModel)
	}
	const date = "<Date>2100-01-01T00:00:00Z</Date>"
	const class = "<StorageClass>STANDARD_IA</StorageClass>"
	const noncurrent = "<NoncurrentDays>40</NoncurrentDays><NewerNoncurrentVersions>1</NewerNoncurrentVersions>"
	lifecycle("<Filter><And><Prefix>p</Prefix>"+modelTag+modelSizes+"</And></Filter><Expiration>"+date+"</Expiration>",
		"<Filter>"+modelTag+"</Filter><Transition>"+date+class+"</Transition>",
		"<Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter><Transition><Days>40</Days>"+class+"</Transition>",
		"<Filter><ObjectSizeGreaterThan>1</ObjectSizeGreaterThan></Filter><NoncurrentVersionTransition>"+noncurrent+
			class+"</NoncurrentVersionTransition>",
		"<Filter><Prefix>p</Prefix></Filter><NoncurrentVersionExpiration>"+noncurrent+"</NoncurrentVersionExpiration>"+
			"<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>")
	m.each("PutBucketLifecycleConfiguration GetBucketLifecycleConfiguration", inModel, members{
		"LifecycleConfiguration": &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
			Status: "Enabled", Prefix: aws.String("a"), //nolint:staticcheck // the model still has it
			Expiration:                     &types.LifecycleExpiration{Days: aws.Int32(9)},
			AbortIncompleteMultipartUpload: &types.AbortIncompleteMultipartUpload{DaysAfterInitiation: aws.Int32(9)},
		}}}})

	// replication stores a configuration with one rule, and reads it. Its arguments are further XML
	// for <Rule> and for <Destination>.
	replication := func(rule, destination string) {
		m.configure("replication", "<ReplicationConfiguration><Role>r</Role><Rule>"+modelEnabled+rule+
			"<Destination><Bucket>arn:aws:s3:::more</Bucket>"+destination+"</Destination></Rule>"+
			"</ReplicationConfiguration>")
		m.each("GetBucketReplication", inModel)
	}
	const minutes = "<Minutes>15</Minutes>"
	for _, filter := range modelFilters {
		replication("<Priority>1</Priority><Filter>"+filter+"</Filter><DeleteMarkerReplication><Status>Disabled"+
			"</Status></DeleteMarkerReplication><ExistingObjectReplication>"+modelEnabled+
			"</ExistingObjectReplication>"+
			"<SourceSelectionCriteria><SseKmsEncryptedObjects>"+modelEnabled+"</SseKmsEncryptedObjects>"+
			"<ReplicaModifications>"+modelEnabled+"</ReplicaModifications></SourceSelectionCriteria>",
			"<Account>"+m.alice.ID.String()+"</Account><StorageClass>STANDARD</StorageClass><AccessControlTranslation>"+
				"<Owner>Destination</Owner></AccessControlTranslation><EncryptionConfiguration><ReplicaKmsKeyID>"+
				modelKMSKey+"</ReplicaKmsKeyID></EncryptionConfiguration><ReplicationTime>"+modelEnabled+"<Time>"+
				minutes+"</Time></ReplicationTime><Metrics>"+modelEnabled+"<EventThreshold>"+minutes+
				"</EventThreshold></Metrics>")
	}
	replication("<Prefix>a</Prefix>", "")
}

// objects writes and reads objects with each checksum and each kind of encryption, and as the payer
// in a Requester Pays bucket.
func (m *modelTour) objects() {
	// A copy makes the gateway compute each kind of checksum. The writes then send that checksum.
	for _, algorithm := range types.ChecksumAlgorithm("").Values() {
		m.each("PutObject", inModel, members{"Body": "c0ntent"})
		copied := m.call(m.owner, "CopyObject", inModel,
			members{"Key": "a/copy", "CopySource": "model/a/key", "ChecksumAlgorithm": algorithm})
		name := "Checksum" + string(algorithm)
		sum := copied.FieldByName("CopyObjectResult").Elem().FieldByName(name).Interface()
		m.writeAndRead(m.owner, members{name: sum}, members{"ChecksumAlgorithm": algorithm})
	}

	// With SSE-C, the source of a copy needs the same key, in members that begin with "CopySource".
	key := strings.Repeat("k", 32)
	digest := md5.Sum([]byte(key))
	customer := members{"SSECustomerAlgorithm": "AES256",
		"SSECustomerKey":    base64.StdEncoding.EncodeToString([]byte(key)),
		"SSECustomerKeyMD5": base64.StdEncoding.EncodeToString(digest[:])}
	for name, value := range maps.Clone(customer) {
		customer["CopySource"+name] = value
	}
	m.writeAndRead(m.owner, customer, nil)

	// Bob gets access to the bucket, and pays for his requests. His objects use SSE-KMS.
	m.configure("requestPayment", "<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>")
	m.configure("policy", fmt.Sprintf(`{"Statement":{"Effect":"Allow","Principal":{"AWS":%q},"Action":"s3:*",
		"Resource":["arn:aws:s3:::model","arn:aws:s3:::model/*"]}}`, m.bob.ID))
	paying := members{"RequestPayer": "requester"}
	m.writeAndRead(m.payer, paying, members{"ServerSideEncryption": "aws:kms", "BucketKeyEnabled": true,
		"SSEKMSEncryptionContext": base64.StdEncoding.EncodeToString([]byte(`{"a":"b"}`))})
	m.call(m.payer, "UpdateObjectEncryption", inModel, paying, members{"ObjectEncryption": &types.
		ObjectEncryptionMemberSSEKMS{Value: types.SSEKMSEncryption{KMSKeyArn: aws.String(modelKMSKey)}}})

	// This object has all standard headers, metadata, tags and locks.
	until := time.Now().Add(time.Hour)
	described := members{"CacheControl": "no-cache", "ContentDisposition": "inline", "ContentEncoding": "br",
		"ContentLanguage": "de", "Expires": until, "Metadata": map[string]string{"a": "b"},
		"WebsiteRedirectLocation": "/other", "ACL": "public-read",
		"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until, "ObjectLockLegalHoldStatus": "ON"}
	m.each("PutObject GetObject HeadObject", inModel, described, members{"Tagging": "k=v"})
	m.each("GetObjectTagging DeleteObjectTagging GetObjectAcl GetObjectRetention GetObjectLegalHold", inModel)
	m.each("PutObjectTagging", inModel, members{"Tagging": &types.Tagging{TagSet: []types.Tag{}}})

	// The replies of these operations say that the requester was charged.
	for operation := range strings.FieldsSeq(`PutObjectAcl GetObjectAcl PutObjectLegalHold PutObjectRetention
		PutObjectLockConfiguration ListObjectAnnotations GetBucketAccelerateConfiguration ListObjects ListObjectsV2
		ListObjectVersions ListMultipartUploads DeleteObject`) {
		m.call(m.payer, operation, inModel, paying, members{"ACL": "private", "AnnotationPrefix": "a",
			"LegalHold":               &types.ObjectLockLegalHold{Status: "OFF"},
			"Retention":               &types.ObjectLockRetention{Mode: "GOVERNANCE", RetainUntilDate: &until},
			"ObjectLockConfiguration": &types.ObjectLockConfiguration{ObjectLockEnabled: "Enabled"}})
	}
	// These three entries produce a delete marker, a deleted version and an error.
	m.call(m.payer, "DeleteObjects", inModel, paying, members{"Delete": &types.Delete{Objects: []types.ObjectIdentifier{
		{Key: aws.String("a/gone")}, {Key: aws.String("a/gone"), VersionId: aws.String("null")},
		{Key: aws.String("a/gone"), VersionId: aws.String("no version")}}}})
}

// writeAndRead creates an object with a PUT, a copy and a multipart upload, and reads it. The input
// of every request has the members in the argument "always". PutObject, CopyObject and
// CreateMultipartUpload also get those in the argument "creating".
func (m *modelTour) writeAndRead(client *awss3.Client, always, creating members) {
	m.t.Helper()
	call := func(operation string, more ...members) reflect.Value {
		m.t.Helper()
		return m.call(client, operation, append([]members{inModel, always}, more...)...)
	}
	read := func(more members) {
		for _, operation := range []string{"GetObject", "HeadObject", "GetObjectAttributes"} {
			call(operation, more, members{"ChecksumMode": "ENABLED",
				"ObjectAttributes": types.ObjectAttributes("").Values()})
		}
	}
	body := members{"Body": "c0ntent"}
	source := members{"CopySource": "model/a/key"}
	call("PutObject", body, creating)
	read(nil)
	call("CopyObject", source, creating, members{"Key": "a/copy"})

	// Begin an upload, copy a part into it, and abort it.
	aborted := members{"UploadId": call("CreateMultipartUpload", creating).FieldByName("UploadId").Interface()}
	call("UploadPartCopy", aborted, source, members{"PartNumber": 1})
	call("AbortMultipartUpload", aborted)

	// Take a second upload through to its completion.
	upload := members{"UploadId": call("CreateMultipartUpload", creating).FieldByName("UploadId").Interface()}
	uploaded := call("UploadPart", upload, body, members{"PartNumber": 1})
	call("ListParts", upload)
	call("ListMultipartUploads")
	// The completion repeats the ETag and the checksums from the reply to UploadPart.
	part := types.CompletedPart{PartNumber: aws.Int32(1)}
	for f, field := range reflect.ValueOf(&part).Elem().Fields() {
		if from := uploaded.FieldByName(f.Name); f.IsExported() && from.IsValid() {
			field.Set(from)
		}
	}
	completion := members{"MultipartUpload": &types.CompletedMultipartUpload{Parts: []types.CompletedPart{part}}}
	for name := range always {
		// Leave the checksums out of the completion: they describe the part, and not the whole
		// object.
		if strings.HasPrefix(name, "Checksum") {
			completion[name] = (*string)(nil)
		}
	}
	call("CompleteMultipartUpload", upload, completion)
	read(members{"PartNumber": 1})
}

// listings reads truncated pages of each kind of listing, so that the replies have markers, common
// prefixes and delete markers.
func (m *modelTour) listings() {
	for _, key := range []string{"l/1", "l/2", "l/3/a", "l/4", "l/5"} {
		m.each("PutObject CreateMultipartUpload", inModel, members{"Key": key})
	}
	m.each("DeleteObject", inModel, members{"Key": "l/2"})
	page := members{"Prefix": "l/", "Delimiter": "/", "EncodingType": "url", "MaxKeys": 3, "MaxUploads": 3,
		"StartAfter": "l/0", "FetchOwner": true}
	first := m.call(m.owner, "ListObjectsV2", inModel, page)
	m.each("ListObjectsV2", inModel, page,
		members{"ContinuationToken": first.FieldByName("NextContinuationToken").Interface()})
	m.each("ListObjects ListObjectVersions ListMultipartUploads", inModel, page)
	m.each("ListObjectVersions ListMultipartUploads", inModel, page, members{"KeyMarker": "l/2"})
}

// settings stores and reads each setting that exists once for a bucket, such as its CORS rules.
func (m *modelTour) settings() {
	const everybody = `<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group">` +
		"<URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee>"
	owner := `<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>` +
		m.alice.ID.String() + "</ID></Grantee>"
	m.configure("acl", "", "X-Amz-Acl: public-read")
	m.configure("tagging", tagXML("k", "v"))
	m.configure("abac", "<AbacStatus>"+modelEnabled+"</AbacStatus>")
	m.configure("accelerate", "<AccelerateConfiguration>"+modelEnabled+"</AccelerateConfiguration>")
	m.configure("ownershipControls", ownershipXML)
	m.configure("publicAccessBlock", blockXML)
	m.configure("cors", "<CORSConfiguration><CORSRule><ID>a</ID><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET"+
		"</AllowedMethod><AllowedHeader>a</AllowedHeader><ExposeHeader>a</ExposeHeader><MaxAgeSeconds>1"+
		"</MaxAgeSeconds></CORSRule></CORSConfiguration>")
	m.configure("encryption", "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>"+
		"<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>s3</KMSMasterKeyID></ApplyServerSideEncryptionByDefault>"+
		"<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule>"+
		"</ServerSideEncryptionConfiguration>")
	// The notifications have one rule for each kind of target. The kind is also the rule's prefix.
	notifications := ""
	for element, arn := range map[string]string{"Topic": "sns:::t", "Queue": "sqs:::t", "CloudFunction": "lambda:::t"} {
		notifications += fmt.Sprintf("<%sConfiguration><%[1]s>arn:aws:%s</%[1]s><Event>s3:ObjectCreated:*</Event>"+
			"<Filter><S3Key><FilterRule><Name>prefix</Name><Value>%[1]s</Value></FilterRule></S3Key></Filter>"+
			"</%[1]sConfiguration>", element, arn)
	}
	m.configure("notification", "<NotificationConfiguration>"+notifications+"</NotificationConfiguration>",
		"X-Amz-Skip-Destination-Validation: true")
	m.each(`GetBucketAcl GetBucketTagging GetBucketAbac GetBucketAccelerateConfiguration GetBucketOwnershipControls
		GetPublicAccessBlock GetBucketCors GetBucketEncryption GetBucketNotificationConfiguration GetBucketLocation
		GetBucketPolicy GetBucketPolicyStatus GetBucketRequestPayment GetBucketVersioning`, inModel)

	// Store and read each form of the settings that have several: the format of log keys, the unit
	// of a default retention, and a website that either redirects or has documents.
	for _, format := range []string{"<SimplePrefix/>",
		"<PartitionedPrefix><PartitionDateSource>EventTime</PartitionDateSource></PartitionedPrefix>"} {
		m.configure("logging", "<BucketLoggingStatus><LoggingEnabled><TargetBucket>more</TargetBucket><TargetPrefix>p"+
			"</TargetPrefix><TargetGrants><Grant>"+everybody+"<Permission>READ</Permission></Grant><Grant>"+owner+
			"<Permission>READ</Permission></Grant></TargetGrants><TargetObjectKeyFormat>"+format+
			"</TargetObjectKeyFormat></LoggingEnabled></BucketLoggingStatus>")
		m.each("GetBucketLogging", inModel)
	}
	for _, period := range []string{"<Days>1</Days>", "<Years>1</Years>"} {
		m.configure("object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"+
			"<DefaultRetention><Mode>GOVERNANCE</Mode>"+period+"</DefaultRetention></Rule></ObjectLockConfiguration>")
		m.each("GetObjectLockConfiguration", inModel)
	}
	const host = "<HostName>example.com</HostName><Protocol>https</Protocol>"
	for _, website := range []string{"<RedirectAllRequestsTo>" + host + "</RedirectAllRequestsTo>",
		"<IndexDocument><Suffix>i</Suffix></IndexDocument><ErrorDocument><Key>e</Key></ErrorDocument><RoutingRules>" +
			"<RoutingRule><Condition><KeyPrefixEquals>p</KeyPrefixEquals><HttpErrorCodeReturnedEquals>404" +
			"</HttpErrorCodeReturnedEquals></Condition><Redirect>" + host + "<HttpRedirectCode>302</HttpRedirectCode>" +
			"<ReplaceKeyPrefixWith>q</ReplaceKeyPrefixWith></Redirect></RoutingRule><RoutingRule><Redirect>" +
			"<ReplaceKeyWith>q</ReplaceKeyWith></Redirect></RoutingRule></RoutingRules>"} {
		m.configure("website", "<WebsiteConfiguration>"+website+"</WebsiteConfiguration>")
		m.each("GetBucketWebsite", inModel)
	}
}

// configurations stores and reads the kinds of configuration that have an id, such as inventories.
// It stores 101 of each kind, which is one more than fits on a page, and reads both pages of the
// list.
func (m *modelTour) configurations() {
	const to = "<Format>CSV</Format><Bucket>arn:aws:s3:::more</Bucket><Prefix>p</Prefix>"
	encryptions := []string{"<SSE-S3/>", "<SSE-KMS><KeyId>" + modelKMSKey + "</KeyId></SSE-KMS>"}
	for i := range 101 {
		id := fmt.Sprint(i)
		filter := "<Filter>" + modelFilters[i%len(modelFilters)] + "</Filter>"
		for _, kind := range []struct{ name, query, content string }{
			{"Metrics", "metrics", filter},
			{"IntelligentTiering", "intelligent-tiering", filter + modelEnabled +
				"<Tiering><Days>90</Days><AccessTier>ARCHIVE_ACCESS</AccessTier></Tiering>"},
			{"Analytics", "analytics", filter + "<StorageClassAnalysis><DataExport><OutputSchemaVersion>V_1" +
				"</OutputSchemaVersion><Destination><S3BucketDestination><BucketAccountId>1</BucketAccountId>" + to +
				"</S3BucketDestination></Destination></DataExport></StorageClassAnalysis>"},
			{"Inventory", "inventory", "<Filter><Prefix>p</Prefix></Filter><IsEnabled>false</IsEnabled><Destination>" +
				"<S3BucketDestination><AccountId>1</AccountId>" + to + "<Encryption>" + encryptions[i%2] +
				"</Encryption></S3BucketDestination></Destination><IncludedObjectVersions>All" +
				"</IncludedObjectVersions><Schedule><Frequency>Daily</Frequency></Schedule><OptionalFields><Field>" +
				"Size</Field></OptionalFields>"},
		} {
			m.configure(kind.query+"&id="+id,
				fmt.Sprintf("<%sConfiguration><Id>%s</Id>%s</%[1]sConfiguration>", kind.name, id, kind.content))
			m.each("GetBucket"+kind.name+"Configuration", inModel, members{"Id": id})
			if i == 100 {
				list := "ListBucket" + kind.name + "Configurations"
				token := m.call(m.owner, list, inModel).FieldByName("NextContinuationToken").Interface()
				m.each(list, inModel, members{"ContinuationToken": token})
			}
		}
	}
}
