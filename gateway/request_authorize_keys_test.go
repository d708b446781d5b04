package gateway

import (
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // signature version 2
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"ostor/internal/testkit/longtest"
)

// keyInputs maps each condition key that only some actions have to the header or query parameter
// that gives the key a value. It maps to "" if the value comes from the object, the operation or
// the request's body.
var keyInputs = map[string]string{
	"s3:prefix":    "?prefix=a",
	"s3:delimiter": "?delimiter=-",
	"s3:max-keys":  "?max-keys=1",
	"s3:versionid": "?versionId=null",
	"aws:TagKeys":  "?tagKeys=a",

	"s3:x-amz-acl":                       "X-Amz-Acl: private",
	"s3:x-amz-grant-read":                "X-Amz-Grant-Read: id=00000000000a11ce",
	"s3:x-amz-grant-write":               "X-Amz-Grant-Write: id=00000000000a11ce",
	"s3:x-amz-grant-read-acp":            "X-Amz-Grant-Read-Acp: id=00000000000a11ce",
	"s3:x-amz-grant-write-acp":           "X-Amz-Grant-Write-Acp: id=00000000000a11ce",
	"s3:x-amz-grant-full-control":        "X-Amz-Grant-Full-Control: id=00000000000a11ce",
	"s3:x-amz-object-ownership":          "X-Amz-Object-Ownership: ObjectWriter",
	"s3:x-amz-storage-class":             "X-Amz-Storage-Class: STANDARD",
	"s3:x-amz-copy-source":               "X-Amz-Copy-Source: /box/key",
	"s3:x-amz-metadata-directive":        "X-Amz-Metadata-Directive: COPY",
	"s3:x-amz-website-redirect-location": "X-Amz-Website-Redirect-Location: /a",
	"s3:if-match":                        "If-Match: *",
	"s3:if-none-match":                   "If-None-Match: *",
	"s3:RequestObjectTag/a":              "X-Amz-Tagging: a=b",
	"s3:RequestObjectTagKeys":            "X-Amz-Tagging: a=b",

	keyEncryption: "X-Amz-Server-Side-Encryption: AES256",
	keyKMSKey:     "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id: k",
	keyCustomer:   "X-Amz-Server-Side-Encryption-Customer-Algorithm: AES256",
	keyLockMode:   "X-Amz-Object-Lock-Mode: GOVERNANCE",
	keyLockUntil:  "X-Amz-Object-Lock-Retain-Until-Date: 2099-01-01T00:00:00Z",
	keyLockDays:   "X-Amz-Object-Lock-Retain-Until-Date: 2099-01-01T00:00:00Z",
	keyLegalHold:  "X-Amz-Object-Lock-Legal-Hold: ON",

	"s3:ExistingObjectTag/a": "", "s3:ObjectCreationOperation": "", "s3:locationconstraint": "",
	"s3:InventoryAccessibleOptionalFields": "", "aws:RequestTag/a": "",
}

// documents has, by operation, the request bodies that give values to condition keys.
var documents = map[string]string{
	"CreateBucket":       "<CreateBucketConfiguration>" + tagList("a=b") + "</CreateBucketConfiguration>",
	"TagResource":        tagBox("a=b").body,
	"DeleteObjects":      "<Delete><Object><Key>key</Key><ETag>*</ETag></Object></Delete>",
	"PutObjectTagging":   "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>",
	"PutObjectLegalHold": "<LegalHold><Status>ON</Status></LegalHold>",
	"PutObjectRetention": "<Retention><Mode>GOVERNANCE</Mode>" +
		"<RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>",
	"PutBucketInventoryConfiguration": "<InventoryConfiguration><OptionalFields><Field>Size</Field>" +
		"</OptionalFields><Id>a</Id><IsEnabled>true</IsEnabled><Schedule><Frequency>Daily</Frequency></Schedule>" +
		"<IncludedObjectVersions>All</IncludedObjectVersions><Destination><S3BucketDestination><Format>CSV</Format>" +
		"<Bucket>arn:aws:s3:::box</Bucket></S3BucketDestination></Destination></InventoryConfiguration>",
}

// keysOfOperation returns the condition keys in keyInputs that an operation must have, separated by
// spaces. A name that ends in a star stands for all keys with that prefix.
func keysOfOperation(name string) string {
	const (
		grants = "s3:x-amz-acl s3:x-amz-grant-* "
		// existingObject has the keys that describe a stored object.
		existingObject = "s3:ExistingObjectTag/a s3:versionid "
		// anyUpload has the keys that all requests for uploading an object or a part have.
		anyUpload = grants + "s3:x-amz-storage-class s3:x-amz-copy-source s3:x-amz-metadata-directive s3:if-* " +
			"s3:x-amz-website-redirect-location s3:RequestObjectTag* s3:object-lock-* s3:ObjectCreationOperation "
	)
	switch name {
	case "ListObjects", "ListObjectsV2", "ListObjectVersions":
		return "s3:prefix s3:delimiter s3:max-keys"
	case "ListenNotification", "ListenBucketNotification":
		return "s3:prefix"
	case "CreateBucket":
		return grants + "s3:x-amz-object-ownership s3:locationconstraint aws:*"
	case "PutBucketAcl":
		return grants
	case "PutBucketInventoryConfiguration":
		return "s3:InventoryAccessibleOptionalFields"
	case "TagResource":
		return "aws:*"
	case "UntagResource":
		return "aws:TagKeys"
	case "GetObject", "HeadObject", "GetObjectAcl", "GetObjectAttributes", "GetObjectTagging", "DeleteObjectTagging":
		return existingObject
	case "PutObjectAcl":
		return existingObject + grants + "s3:x-amz-storage-class"
	case "PutObjectTagging":
		return existingObject + "s3:RequestObjectTag*"
	case "PutObjectRetention":
		return keyLockMode + " " + keyLockUntil + " " + keyLockDays
	case "PutObjectLegalHold":
		return keyLegalHold
	case "UpdateObjectEncryption":
		return "s3:ExistingObjectTag/a " + keyEncryption + " " + keyKMSKey
	case "DeleteObject":
		return "s3:if-match s3:versionid"
	case "DeleteObjects":
		return "s3:if-match"
	case "PutObject", "PostObject", "CopyObject", "CreateMultipartUpload":
		return anyUpload + keyEncryption + "*"
	case "UploadPart", "UploadPartCopy", "CompleteMultipartUpload":
		// These requests cannot set the encryption method or the KMS key, which were fixed when the
		// upload began.
		return anyUpload + keyCustomer
	}
	return ""
}

// TestKeysOfOperations checks which condition keys each operation has. It sends the operation with
// each header and parameter that can give a value to a key.
func TestKeysOfOperations(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	try := longtest.Sample(t, 8) // A quick run tests only one operation in eight.
	for i := range operations {
		op := &operations[i]
		if op.handle == nil || op.needs.Name == "" {
			continue
		}
		if !try() {
			continue
		}
		listed := strings.Fields(keysOfOperation(op.name))
		for _, key := range slices.Sorted(maps.Keys(keyInputs)) {
			want := slices.ContainsFunc(listed, func(pattern string) bool {
				if prefix, isWildcard := strings.CutSuffix(pattern, "*"); isWildcard {
					return strings.HasPrefix(key, prefix)
				}
				return pattern == key
			})
			if got := s.hasKey(op, key, keyInputs[key]); got != want {
				t.Errorf("%s has %s: %t, want %t", op.name, key, got, want)
			}
		}

		// Every operation has the global keys. An empty input means that the key needs no further
		// header.
		for key, input := range map[string]string{
			"aws:Referer": "Referer: https://shop.example/", "aws:UserAgent": "", "aws:SourceIp": "",
			"aws:SecureTransport": "", "aws:CurrentTime": "", "aws:userid": "", "aws:PrincipalArn": "",
			"aws:RequestedRegion": "", "s3:ResourceAccount": "", "s3:authType": "", "s3:signatureversion": "",
		} {
			if !s.hasKey(op, key, input) {
				t.Errorf("%s lacks %s", op.name, key)
			}
		}
	}
}

// hasKey reports whether the condition key has a value in a request for op. input is a header or
// query parameter to send with the request. To find out, hasKey gives alice a Deny that applies
// only if the key has a value, and sees whether her request is refused.
func (s *site) hasKey(op *operation, key, input string) bool {
	const all = `{"Effect":"Allow","Action":"*","Resource":"*"}`
	// Store the object anew, with a tag, because an earlier request may have changed or deleted it.
	s.setIdentity(alice, all)
	s.want(200, "", ask{method: "PUT", target: "/box/key", header: []string{"X-Amz-Tagging: a=b"}})

	// Append a wildcard to the action. Without one, a statement for s3:ListBucketMultipartUploads
	// would see s3:prefix as a special case: see policy.UploadsPrefix.
	actions := op.needs.Name + "*"
	// A request for a version needs another action, such as s3:GetObjectVersion.
	if key == "s3:versionid" && op.needs.VersionName != "" {
		actions = op.needs.VersionName
	}
	s.setIdentity(alice, all+`,{"Effect":"Deny","Action":"`+actions+`","Resource":"*",`+
		`"Condition":{"Null":{"`+key+`":false}}}`)
	if op.keysInBody && key == "s3:if-match" {
		input = "" // DeleteObjects would refuse If-Match before it reads the ETags in its body.
	}
	got := s.do(askFor(op, input))
	// DeleteObjects answers with the status 200, and reports a refused object in the reply's body.
	return got.status == 403 || strings.Contains(got.body, "AccessDenied")
}

// askFor returns a request for an operation, with input as an additional header. If input begins
// with "?", it is a query parameter.
func askFor(op *operation, input string) ask {
	method, target, _ := strings.Cut(op.request, " ")
	target = strings.NewReplacer("bucket", "box", "/v20180820/tags/arn", tagsOfBox).Replace(target)
	a := ask{method: method, target: target, header: []string{accountHeader}, body: documents[op.name]}

	// op.given names the header or parameter that selects the operation. Give it a value. The value
	// for events is wrong on purpose, so that the gateway does not stream events for ever.
	given := strings.NewReplacer("X-Amz-Copy-Source", keyInputs["s3:x-amz-copy-source"], "list-type", "list-type=2",
		eventsParam, eventsParam+"=wrong").Replace(op.given)

	// Add the header or parameter that selects the operation, and the input, to the request. If the
	// two are equal, add only one.
	for _, more := range slices.Compact([]string{given, input}) {
		switch {
		case more == "":
		case more[0] != '?':
			a.header = append(a.header, more)
		case strings.Contains(a.target, "?"):
			a.target += "&" + more[1:]
		default:
			a.target += more
		}
	}
	if op.auth == signedForm {
		return asForm(a)
	}

	// Some operations require a checksum of their body.
	sum := sha256.Sum256([]byte(a.body))
	a.header = append(a.header, "X-Amz-Checksum-Sha256: "+base64.StdEncoding.EncodeToString(sum[:]))
	return a
}

// asForm turns a request from askFor into a POST form that alice has signed with signature
// version 2. All headers become fields of the form, except the first, which is X-Amz-Account-Id.
func asForm(a ask) ask {
	// Each field also needs a condition in the form's policy. The variable "rules" collects these
	// conditions.
	fields := formField("key", "key")
	rules := `{"bucket":"box"},{"key":"key"}`
	for _, h := range a.header[1:] {
		name, value, _ := strings.Cut(strings.Replace(h, "X-Amz-Acl", "acl", 1), ": ")
		if name == "X-Amz-Tagging" {
			name = "tagging"
			value = documents["PutObjectTagging"]
		}
		fields += formField(name, value)
		rules += fmt.Sprintf(",{%q:%q}", name, value)
	}

	// The signature of a form covers only its encoded policy.
	rules = `{"expiration":"2099-01-01T00:00:00Z","conditions":[` + rules + "]}"
	rules = base64.StdEncoding.EncodeToString([]byte(rules))
	mac := hmac.New(sha1.New, []byte("alice's secret"))
	mac.Write([]byte(rules))
	a.body = fields + formField("AWSAccessKeyId", alice) + formField("policy", rules) +
		formField("signature", base64.StdEncoding.EncodeToString(mac.Sum(nil))) + formField("file", "x") + "--b--\r\n"
	a.key = nobody // Keep s.do from signing the request a second time.
	a.header = append(a.header, "Content-Type: multipart/form-data; boundary=b")
	return a
}

// TestPrefixOfUploads checks that an access key which is limited to a folder can list the uploads
// in that folder.
func TestPrefixOfUploads(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	const inFolder = `","Resource":"*","Condition":{"StringLike":{"s3:prefix":"al/*"}}}`
	s.setIdentity(alice, `{"Effect":"Allow","Action":"s3:ListBucketMultipartUploads`+inFolder)
	s.want(200, "", ask{method: "GET", target: "/box?uploads&prefix=al/x"})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box?uploads&prefix=bo/"})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box?uploads"})

	// For this operation, only a statement that names the action without a wildcard sees s3:prefix.
	s.setIdentity(alice, `{"Effect":"Allow","Action":"s3:*`+inFolder)
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box?uploads&prefix=al/x"})
}

// TestTagInTwoSpellings sends two tags whose keys differ only in case. A policy's condition on that
// key must see both values, whichever comes first.
func TestTagInTwoSpellings(t *testing.T) {
	t.Parallel()
	const all = `{"Effect":"Allow","Action":"s3:*","Resource":"*"},`
	rule := func(effect, operator, key, value string) string {
		return fmt.Sprintf(`{"Effect":%q,"Action":"s3:*","Resource":"*","Condition":{%q:{%q:%q}}}`,
			effect, operator, key, value)
	}

	// In the statements, KEY stands for the name of the condition key.
	for _, tc := range []struct {
		statements, tags string
		want             int
	}{
		{all + rule("Deny", "StringEquals", "KEY/public", "yes"), "Public=no&public=yes", 403},
		{all + rule("Deny", "StringEquals", "KEY/public", "yes"), "Public=yes&public=no", 403},
		{all + rule("Deny", "StringEquals", "KEY/public", "yes"), "Public=no&public=never", 200},
		{all + rule("Deny", "ForAllValues:StringEquals", "KEY/public", "yes"), "Public=no&public=yes", 403},
		{all + rule("Deny", "StringNotEquals", "KEY/team", "red"), "Team=red&team=blue", 403},
		{all + rule("Deny", "StringEquals", "KEY/İl", "yes"), "%C4%B0l=yes", 403},
		{rule("Allow", "StringEquals", "KEY/team", "red"), "Team=red&team=blue", 403},
		{rule("Allow", "StringEquals", "KEY/team", "red"), "Team=red&team=red", 200},
		{rule("Allow", "StringNotEquals", "KEY/team", "red"), "Team=blue&team=red", 403},
	} {
		s := newSite(t, 1)
		put := ask{method: "PUT", target: "/box/key", header: []string{"X-Amz-Tagging: " + tc.tags}}
		s.want(200, "", ask{method: "PUT", target: "/box"})
		s.want(200, "", put)

		// Try the condition on the tags of an upload, and on the tags of the stored object.
		for key, a := range map[string]ask{"s3:RequestObjectTag": put,
			"s3:ExistingObjectTag": {method: "GET", target: "/box/key"}} {
			s.setIdentity(alice, strings.ReplaceAll(tc.statements, "KEY", key))
			if got := s.do(a).status; got != tc.want {
				t.Errorf("%s %s with %s: %d, want %d", key, tc.tags, tc.statements, got, tc.want)
			}
		}
	}
}

// TestTagsOfCopy checks that conditions on a request's tags also apply to the tags that a copy
// takes from its source.
func TestTagsOfCopy(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})

	// Store the objects "yes" and "no". Each has its name as the value of the tag "public".
	for _, public := range []string{"yes", "no"} {
		s.want(200, "",
			ask{method: "PUT", target: "/box/" + public, header: []string{"X-Amz-Tagging: public=" + public}})
	}
	for _, action := range []string{"s3:PutObject", "s3:PutObjectTagging"} {
		s.setIdentity(alice, `{"Effect":"Allow","Action":"s3:*","Resource":"*"},{"Effect":"Deny","Action":"`+action+
			`","Resource":"*","Condition":{"StringEquals":{"s3:RequestObjectTag/public":"yes"}}}`)
		s.want(403, "AccessDenied",
			ask{method: "PUT", target: "/box/to", header: []string{"X-Amz-Copy-Source: box/yes"}})
		s.want(200, "", ask{method: "PUT", target: "/box/to", header: []string{"X-Amz-Copy-Source: box/no"}})
	}
}
