package s3

import (
	"context"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"ostor/gateway"
)

// leftOut lists the members of Amazon's replies that ostor never sends. Each pattern matches a
// member's operation and its path in the types of the SDK.
var leftOut = []struct{ members, reason string }{
	{`\.(Restore|RestoreStatus\..*|ArchiveStatus)$`, "no object is archived"},
	{`\.ObjectLockEventHold|\.(Default)?EventHold`, "ostor has no event holds"},
	{`^HeadBucket\.BucketLocation(Name|Type)$|^PutObject\.Size$`, "Amazon sends it only for directory buckets"},
	{`^(Get|Head)Object\.StorageClass$`, "as at Amazon, the header is missing for STANDARD, the only class here"},
	{`^(Create|Abort)MultipartUpload\.VersionId$|^(UploadPart(Copy)?|ListParts|.*\.Uploads)\.VersionId$`,
		"an upload gets its version only when it is completed"},
	{`\.Filter\.(And\.)?Not\.|\.UseSourceMultiRegionKey\.`, "rules of replication with these are refused"},
	{`\.MissingMeta$`, "it counts metadata that only the SOAP API could store"},
	{`^GetBucketVersioning\.MFADelete$`, "Amazon sends it only if MFA delete was configured, which ostor lacks"},
	{`\.EventBridgeConfiguration$`, "ostor has no EventBridge"},
	{`^ListObjectAnnotations\.(Annotations\.|(Next)?ContinuationToken$)`, "no object has annotations"},
	{`\.Grantee\.EmailAddress$`, "Amazon too shows a grant to an address with the id of the account"},
	{`^(Get|Head)Object\.DeleteMarker$|^GetObjectAttributes\.DeleteMarker$`,
		"the header comes only with an error, for which the SDK has no output"},
}

// TestRepliesOfModel compares ostor's replies with Amazon's API model, as the types of the AWS SDK
// have it. It calls each operation in several ways, and records which members (fields) of its
// output the SDK has filled. Each member must have been filled at least once, or be in leftOut.
// After an update of the SDK, the test therefore shows what Amazon has added.
func TestRepliesOfModel(t *testing.T) {
	t.Parallel()
	s := newSiteWithoutGateway(t, serversOfSite(1, 1))
	s = s.with(gateway.Options{KMS: s.kms, AnyClass: func() bool { return true }})
	filled := filledMembers{}
	newModelTour(s, filled.note).run()

	var missing []string
	for _, output := range supportedOutputs(t) {
		for _, member := range membersOf(operationOf(output), output) {
			if !filled[member] {
				missing = append(missing, member)
			}
		}
	}

	// Remove the members that are known to be missing. Each pattern of leftOut must still be
	// needed.
	for _, l := range leftOut {
		before := len(missing)
		missing = slices.DeleteFunc(missing, regexp.MustCompile(l.members).MatchString)
		if len(missing) == before {
			t.Errorf("nothing like %s is left out any more (%s)", l.members, l.reason)
		}
	}
	for _, member := range missing {
		t.Errorf("no reply had %s: send it, use it in modelTour, or add it to leftOut", member)
	}
}

// supportedOutputs returns the output types of the SDK's operations that can succeed in ostor.
func supportedOutputs(t *testing.T) (outputs []reflect.Type) {
	for _, sm := range newSite(t, 1, 1).samples() {
		method, ok := reflect.TypeFor[*awss3.Client]().MethodByName(sm.op)
		// UpdateObjectEncryption can succeed. Its sample fails only because the object is not
		// encrypted.
		canSucceed := sm.status < 300 || sm.op == "UpdateObjectEncryption"
		if ok && canSucceed {
			outputs = append(outputs, method.Type.Out(0))
		}
	}
	if len(outputs) < 90 {
		t.Fatalf("found only %d operations", len(outputs))
	}
	return outputs
}

// operationOf returns the name of an operation from the type of its output: "GetObject" for
// *GetObjectOutput.
func operationOf(output reflect.Type) string {
	return strings.TrimSuffix(output.Elem().Name(), "Output")
}

// membersOf returns the paths of all leaf members of the SDK's type t, such as
// "ListObjects.Contents.Key". path is the path of t itself.
func membersOf(path string, t reflect.Type) (members []string) {
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		return membersOf(path, t.Elem())
	}
	fields := memberTypes(t)
	// A type without members is a leaf, unless it is the whole output of an operation.
	if len(fields) == 0 && strings.Contains(path, ".") {
		return []string{path}
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		members = append(members, membersOf(path+"."+name, fields[name])...)
	}
	return members
}

// memberTypes returns the types of the fields of an SDK struct that belong to Amazon's API model,
// by their names. It returns nil for other types, and for time.Time.
func memberTypes(t reflect.Type) map[string]reflect.Type {
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[time.Time]() {
		return nil
	}
	fields := map[string]reflect.Type{}
	for f := range t.Fields() {
		if f.IsExported() && f.Name != "ResultMetadata" {
			fields[f.Name] = f.Type
		}
	}
	return fields
}

// filledMembers has the paths of the members that some reply had.
type filledMembers map[string]bool

// note is an API option of the SDK. It records which members the output of each call has.
func (f filledMembers) note(stack *middleware.Stack) error {
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("note members",
		func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (
			middleware.InitializeOutput, middleware.Metadata, error) {
			out, metadata, err := next.HandleInitialize(ctx, in)
			if err == nil {
				f.add(operationOf(reflect.TypeOf(out.Result)), reflect.ValueOf(out.Result))
			}
			return out, metadata, err
		}), middleware.Before)
}

// add records that the member at path is filled, unless its value v is zero. It does the same for
// all members within v.
func (f filledMembers) add(path string, v reflect.Value) {
	if v.IsZero() {
		return
	}
	f[path] = true
	switch v.Kind() {
	case reflect.Pointer:
		f.add(path, v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			f.add(path, v.Index(i))
		}
	default:
		for name := range memberTypes(v.Type()) {
			f.add(path+"."+name, v.FieldByName(name))
		}
	}
}
