package gateway

import (
	"crypto/tls"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"ostor/gateway/changes"
	"ostor/internal/cluster"
)

// TestLogOperations checks the names of operations in a bucket's access log. Where Amazon's
// documentation or logs show a name, ostor must use it. All other names must have the same form.
func TestLogOperations(t *testing.T) {
	t.Parallel()
	known := map[string]string{
		"ListObjectsV2": "REST.GET.BUCKET", "CreateBucket": "REST.PUT.BUCKET", "GetBucketAcl": "REST.GET.ACL",
		"GetBucketPolicy": "REST.GET.BUCKETPOLICY", "GetBucketLogging": "REST.GET.LOGGING_STATUS",
		"GetBucketVersioning": "REST.GET.VERSIONING", "ListObjectVersions": "REST.GET.BUCKETVERSIONS",
		"GetBucketOwnershipControls": "REST.GET.OWNERSHIP_CONTROLS", "GetBucketTagging": "REST.GET.TAGGING",
		"GetBucketAccelerateConfiguration": "REST.GET.ACCELERATE", "OptionsObject": "REST.OPTIONS.PREFLIGHT",
		"HeadObject": "REST.HEAD.OBJECT", "PutObject": "REST.PUT.OBJECT", "CopyObject": "REST.COPY.OBJECT",
		"GetObjectTagging": "REST.GET.OBJECT_TAGGING", "DeleteObjects": "REST.POST.MULTI_OBJECT_DELETE",
		"CreateMultipartUpload": "REST.POST.UPLOADS", "UploadPart": "REST.PUT.PART",
		"UploadPartCopy": "REST.COPY.PART", "CompleteMultipartUpload": "REST.POST.UPLOAD",
		"AbortMultipartUpload": "REST.DELETE.UPLOAD", "ListParts": "REST.GET.UPLOAD",
		"RestoreObject": "REST.POST.RESTORE",
	}
	form := regexp.MustCompile(`^REST\.[A-Z]+\.[A-Z_]+$`)
	for i := range operations {
		op := &operations[i]
		if strings.HasSuffix(op.request, " /") { // An operation without a bucket is in no bucket's log.
			continue
		}
		got := op.logName()
		want, isKnown := known[op.name]
		differs := isKnown && got != want
		if differs || !form.MatchString(got) {
			t.Errorf("%s is %s, want %s", op.name, got, want)
		}
		delete(known, op.name)
	}

	// The loop above has deleted the name of each real operation from the map, so a remaining name
	// is wrong.
	for name := range known {
		t.Errorf("there is no %s", name)
	}
	page := &call{op: websiteRequest, r: &http.Request{Method: http.MethodGet}}
	if got := page.logOperation(); got != "WEBSITE.GET.OBJECT" {
		t.Errorf("a page of a website is %s", got)
	}
}

// TestCipherNames checks that the access log names TLS cipher suites as OpenSSL does.
func TestCipherNames(t *testing.T) {
	t.Parallel()
	for id, want := range map[uint16]string{
		tls.TLS_AES_128_GCM_SHA256:                        "TLS_AES_128_GCM_SHA256",
		tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256:         "ECDHE-RSA-AES128-GCM-SHA256",
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-ECDSA-CHACHA20-POLY1305",
		tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA:            "ECDHE-RSA-AES256-SHA",
		tls.TLS_RSA_WITH_AES_128_GCM_SHA256:               "AES128-GCM-SHA256",
	} {
		if got := cipherName(id); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// loggedBucket returns a gateway and a bucket that has access logging. The function closeLog makes
// the gateway store its buffered access log, and returns all lines of that log.
func loggedBucket(t *testing.T) (_ *Gateway, _ *cluster.Bucket, closeLog func() string) {
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/logs", header: []string{"X-Amz-Acl: log-delivery-write"}})
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box?logging",
		body: "<BucketLoggingStatus><LoggingEnabled><TargetBucket>logs</TargetBucket><TargetPrefix>x/</TargetPrefix>" +
			"</LoggingEnabled></BucketLoggingStatus>"})
	g := s.gateway
	g.jobs.logs.Start()
	b, err := g.freshBucket(t.Context(), "box")
	if err != nil {
		t.Fatal(err)
	}
	return g, b, func() string {
		g.jobs.logs.Close(t.Context())
		// The log files are the only objects in the cluster.
		var log strings.Builder
		for _, stored := range s.cluster.bytes {
			log.Write(stored)
		}
		return log.String()
	}
}

// TestLogExpiry passes each change that a lifecycle rule has made to logExpiry twice, as happens
// when a target for events is unreachable. The access log must have each change once.
func TestLogExpiry(t *testing.T) {
	t.Parallel()
	g, b, closeLog := loggedBucket(t)

	// The last kind, ChangeCreated, does not come from a lifecycle rule, and must not be logged.
	for i, kind := range []cluster.ChangeKind{cluster.ChangeExpired, cluster.ChangeExpiredHidden, cluster.ChangeMoved,
		cluster.ChangeCreated} {
		change := cluster.Change{ID: cluster.VersionID{Sequence: uint64(i + 1)}, Kind: kind, Key: "old",
			Time: time.Now(), Size: 77, StorageClass: 1}
		note, err := changes.NoteOf(&change)
		if err != nil {
			t.Fatal(err)
		}

		// logExpiry records in the change's note that it has logged the change. Store the note with
		// the change, so that the second attempt finds that record.
		g.logExpiry(b, &change, &note)
		change.Note = note.Encode()
		note, err = changes.NoteOf(&change)
		if err != nil {
			t.Fatal(err)
		}
		g.logExpiry(b, &change, &note)
	}

	// The lines of lifecycle rules have the requester AmazonS3, and the object's key and size.
	log := closeLog()
	for _, operation := range []string{"S3.EXPIRE.OBJECT", "S3.CREATE.DELETEMARKER", "S3.TRANSITION_SIA.OBJECT"} {
		allChanges := strings.Count(log, " - AmazonS3 ")
		ofOperation := strings.Count(log, operation+" old - - - - 77 ")
		if allChanges != 3 || ofOperation != 1 {
			t.Errorf("the log has %d changes and %d %s:\n%s", allChanges, ofOperation, operation, log)
		}
	}
}

// TestExpiryLoggedOnce lets the delivery of an expiry's event fail, and then delivers the same
// change again. The access log must still have the expiry only once.
func TestExpiryLoggedOnce(t *testing.T) {
	t.Parallel()
	g, b, closeLog := loggedBucket(t)

	// The first delivery fails, because its bucket has a notification setting that cannot be
	// decoded.
	unreadable := *b
	unreadable.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrNotification, []byte{0xff})
	for _, record := range []*cluster.Bucket{&unreadable, b} {
		_, err := g.jobs.events.handler.Deliver(t.Context(), record,
			[]cluster.Change{{Kind: cluster.ChangeExpired, Key: "old", Time: time.Now()}})
		wantFailure := record == &unreadable
		if (err != nil) != wantFailure {
			t.Fatalf("got %v", err)
		}
	}
	if lines := strings.Count(closeLog(), "S3.EXPIRE.OBJECT"); lines != 1 {
		t.Errorf("the log has the expiry %d times", lines)
	}
}
