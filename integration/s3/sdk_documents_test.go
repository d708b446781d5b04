package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/internal/testkit/must"
)

// recordedDocuments is the file that gateway.TestDocumentsOfSDK reads, so that it need not import
// the SDK. Each line has the name of an operation and a document.
const recordedDocuments = "../../gateway/testdata/sdk-documents.txt"

// TestRecordedDocuments lets the AWS SDK write the XML document of each request, with every field
// set. It compares the result with the file recordedDocuments. UPDATE_DOCS=1 writes that file
// again.
func TestRecordedDocuments(t *testing.T) {
	t.Parallel()
	var catcher bodyCatcher
	client := awss3.New(awss3.Options{Region: "us-east-1", HTTPClient: &catcher, RetryMaxAttempts: 1})
	var written bytes.Buffer
	for _, d := range []struct {
		operation string
		// variants is the number of documents to write. If a field is a union of several types,
		// each of them needs a document.
		variants int
		send     sender
	}{
		{"CompleteMultipartUpload", 1, senderOf(client.CompleteMultipartUpload)},
		{"CreateBucket", 1, senderOf(client.CreateBucket)},
		{"DeleteObjects", 1, senderOf(client.DeleteObjects)},
		{"PutBucketAbac", 1, senderOf(client.PutBucketAbac)},
		{"PutBucketAccelerateConfiguration", 1, senderOf(client.PutBucketAccelerateConfiguration)},
		{"PutBucketAcl", 1, senderOf(client.PutBucketAcl)},
		{"PutBucketAnalyticsConfiguration", 3, senderOf(client.PutBucketAnalyticsConfiguration)},
		{"PutBucketCors", 1, senderOf(client.PutBucketCors)},
		{"PutBucketEncryption", 1, senderOf(client.PutBucketEncryption)},
		{"PutBucketIntelligentTieringConfiguration", 1, senderOf(client.PutBucketIntelligentTieringConfiguration)},
		{"PutBucketInventoryConfiguration", 1, senderOf(client.PutBucketInventoryConfiguration)},
		{"PutBucketLifecycleConfiguration", 1, senderOf(client.PutBucketLifecycleConfiguration)},
		{"PutBucketLogging", 1, senderOf(client.PutBucketLogging)},
		{"PutBucketMetricsConfiguration", 3, senderOf(client.PutBucketMetricsConfiguration)},
		{"PutBucketNotificationConfiguration", 1, senderOf(client.PutBucketNotificationConfiguration)},
		{"PutBucketOwnershipControls", 1, senderOf(client.PutBucketOwnershipControls)},
		{"PutBucketReplication", 1, senderOf(client.PutBucketReplication)},
		{"PutBucketRequestPayment", 1, senderOf(client.PutBucketRequestPayment)},
		{"PutBucketTagging", 1, senderOf(client.PutBucketTagging)},
		{"PutBucketVersioning", 1, senderOf(client.PutBucketVersioning)},
		{"PutBucketWebsite", 1, senderOf(client.PutBucketWebsite)},
		{"PutObjectLegalHold", 1, senderOf(client.PutObjectLegalHold)},
		{"PutObjectLockConfiguration", 1, senderOf(client.PutObjectLockConfiguration)},
		{"PutObjectRetention", 1, senderOf(client.PutObjectRetention)},
		{"PutPublicAccessBlock", 1, senderOf(client.PutPublicAccessBlock)},
		{"RestoreObject", 1, senderOf(client.RestoreObject)},
		{"UpdateObjectEncryption", 1, senderOf(client.UpdateObjectEncryption)},
	} {
		for member := range d.variants {
			catcher.body = nil
			// The call always fails, because the catcher does not send the request.
			err := d.send(t.Context(), member)
			if len(catcher.body) == 0 {
				t.Fatalf("the SDK wrote no document for %s: %v", d.operation, err)
			}
			fmt.Fprintf(&written, "%s %s\n", d.operation, catcher.body)
		}
	}
	if os.Getenv("UPDATE_DOCS") != "" {
		must.Succeed(t, os.WriteFile(recordedDocuments, written.Bytes(), 0o644))
	}
	recorded, err := os.ReadFile(recordedDocuments)
	must.Succeed(t, err)
	if !bytes.Equal(written.Bytes(), recorded) {
		t.Errorf("the SDK writes other documents than %s has: run this test with UPDATE_DOCS=1, and then "+
			"gateway.TestDocumentsOfSDK", recordedDocuments)
	}
}

// sender calls an operation of the SDK with a document in which every field is set. The argument
// member is the index of the member to choose in each union.
type sender func(ctx context.Context, member int) error

// senderOf returns a sender for a method of the SDK's client. The sender fills the input's
// document, which is a struct or a union, and the fields without which the SDK refuses the call.
func senderOf[In, Out any](operation func(context.Context, *In, ...func(*awss3.Options)) (Out, error)) sender {
	return func(ctx context.Context, member int) error {
		in := new(In)
		for f, v := range reflect.ValueOf(in).Elem().Fields() {
			isUnion := f.Type.Kind() == reflect.Interface
			isStruct := f.Type.Kind() == reflect.Pointer && f.Type.Elem().Kind() == reflect.Struct
			isRequired := slices.Contains([]string{"Bucket", "Key", "Id", "UploadId"}, f.Name)
			if isUnion || isStruct || isRequired {
				fill(v, member)
			}
		}
		_, err := operation(ctx, in)
		return err
	}
}

// unionsOfSDK lists the member types of each union in the SDK's documents. A union is an interface,
// so reflection cannot find its members.
var unionsOfSDK = map[reflect.Type][]any{
	reflect.TypeFor[types.MetricsFilter](): {types.MetricsFilterMemberPrefix{}, types.MetricsFilterMemberTag{},
		types.MetricsFilterMemberAnd{}},
	reflect.TypeFor[types.AnalyticsFilter](): {types.AnalyticsFilterMemberPrefix{},
		types.AnalyticsFilterMemberTag{}, types.AnalyticsFilterMemberAnd{}},
	reflect.TypeFor[types.ObjectEncryption](): {types.ObjectEncryptionMemberSSEKMS{}},
}

// fill sets every field in v, recursively. A list gets two items, an enumeration gets all its
// values joined with "|", and a union gets the member with the given index.
func fill(v reflect.Value, member int) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), member)
	case reflect.Interface:
		chosen := reflect.New(reflect.TypeOf(unionsOfSDK[v.Type()][member]))
		fill(chosen.Elem(), member)
		v.Set(chosen)
	case reflect.Struct:
		if t, ok := v.Addr().Interface().(*time.Time); ok {
			*t = time.Date(2030, 1, 31, 0, 0, 0, 0, time.UTC)
		}
		for f, field := range v.Fields() {
			if f.IsExported() {
				fill(field, member)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0), member)
		fill(v.Index(1), member)
	case reflect.String:
		v.SetString("text")
		// An enumeration has a method Values. Its result prints as "[a b]", which becomes "a|b".
		if values := v.MethodByName("Values"); values.IsValid() {
			v.SetString(strings.ReplaceAll(strings.Trim(fmt.Sprint(values.Call(nil)[0]), "[]"), " ", "|"))
		}
	case reflect.Bool:
		v.SetBool(true)
	default:
		// All remaining fields are integers. The value is arbitrary.
		v.SetInt(7)
	}
}

// bodyCatcher is an HTTP client that keeps the body of a request instead of sending it.
type bodyCatcher struct{ body []byte }

// Do stores the request's body. It always returns an error, so that the SDK ends the call.
func (c *bodyCatcher) Do(r *http.Request) (_ *http.Response, err error) {
	c.body, err = io.ReadAll(r.Body)
	return nil, errors.Join(err, context.Canceled)
}
