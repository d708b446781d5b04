package s3

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway"
	"ostor/gateway/changes"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// heardEvents is a changes.Handler that sends the events to a channel. It declines the events of
// keys that begin with "quiet".
type heardEvents chan heardEvent

type heardEvent struct {
	changes.Note
	cluster.Change
	bucket string
}

func (heardEvents) Wants(_ *cluster.Bucket, _, key string) bool {
	return !strings.HasPrefix(key, "quiet")
}
func (heardEvents) Active() bool { return true }

// Deliver sends each change to the channel. It returns a nil note for each, which means that the
// change needs no retry.
func (h heardEvents) Deliver(_ context.Context, b *cluster.Bucket, all []cluster.Change) ([][]byte, error) {
	for i := range all {
		n, err := changes.NoteOf(&all[i])
		if err != nil {
			return nil, err
		}
		h <- heardEvent{n, all[i], b.Name}
	}
	return make([][]byte, len(all)), nil
}

// notify stores a dummy notification configuration in a bucket, so that the gateway offers all
// events of that bucket to its changes.Handler.
func (s *site) notify(bucket string) {
	s.t.Helper()
	ns, err := s.topology.NameServerOfBucket(bucket)
	must.Succeed(s.t, err)
	b, err := ns.GetBucket(s.t.Context(), bucket)
	must.Succeed(s.t, err)
	b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrNotification, []byte("all"))
	_, err = ns.UpdateBucket(s.t.Context(), b)
	must.Succeed(s.t, err)
}

// TestEvents makes every kind of change through S3. The gateway's handler must get an event for
// each change, with the request's id, source address and principal. Buckets without
// AttrNotification produce no events.
func TestEvents(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.bucket("silent")
	s.bucket("box")
	s.notify("box")
	heard := make(heardEvents, 100)
	s = s.with(gateway.Options{Events: heard})

	// next receives one event. It must have this type and key, and come from the request whose
	// reply is a.
	next := func(a answer, event, key string) heardEvent {
		t.Helper()
		select {
		case e := <-heard:
			rightChange := e.Event == event && e.Key == key && e.bucket == "box"
			rightRequest := e.SourceIP == "127.0.0.1" && e.RequestID == a.header.Get("X-Amz-Request-Id") &&
				strings.Contains(e.Principal, s.alice.ID.String())
			if !rightChange || !rightRequest {
				t.Errorf("got %+v, want %s of %s", e, event, key)
			}
			return e
		case <-time.After(time.Minute):
			t.Fatalf("nobody has heard of %s of %s", event, key)
		}
		return heardEvent{}
	}
	const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
	const versions = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

	// None of these four requests may produce an event.
	s.want(200, "", ask{method: "PUT", target: "/silent/k", body: "x"})
	s.want(200, "", ask{method: "PUT", target: "/box/quiet", body: "x"})
	s.want(204, "", ask{method: "DELETE", target: "/box/missing"})
	s.want(404, "NoSuchKey", ask{method: "PUT", target: "/box/missing?tagging", body: tags})

	// Each change of an object, its tags or its ACL produces one event.
	a := s.want(200, "", ask{method: "PUT", target: "/box/k", body: "small"})
	if e := next(a, changes.ObjectPut, "k"); e.Size != 5 || `"`+e.ETag+`"` != etagOf("small") {
		t.Errorf("%+v", e)
	}
	a = s.want(200, "", ask{method: "PUT", target: "/box/large", body: strings.Repeat("x", 100_000)})
	next(a, changes.ObjectPut, "large")
	a = s.want(200, "", ask{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: /box/k"}})
	next(a, changes.ObjectCopy, "copy")
	a = s.want(200, "", ask{method: "PUT", target: "/box/k?tagging", body: tags})
	next(a, changes.TagsPut, "k")
	a = s.want(204, "", ask{method: "DELETE", target: "/box/k?tagging"})
	next(a, changes.TagsDeleted, "k")
	// Enable ACLs in the bucket, which the next request needs. That produces no event.
	s.want(200, "", ask{method: "PUT", target: "/box?ownershipControls", header: []string{md5Header(ownedByWriter)},
		body: ownedByWriter})
	a = s.want(200, "", ask{method: "PUT", target: "/box/k?acl", header: []string{"X-Amz-Acl: private"}})
	next(a, changes.ACLPut, "k")
	a = s.want(204, "", ask{method: "DELETE", target: "/box/k"})
	next(a, changes.ObjectDeleted, "k")

	// A multipart upload produces an event only when it is completed.
	a = s.want(200, "", ask{method: "POST", target: "/box/parts?uploads"})
	upload := a.between("UploadId")
	a = s.want(200, "", ask{method: "PUT", target: "/box/parts?partNumber=1&uploadId=" + upload, body: "part"})
	a = s.want(200, "", ask{method: "POST", target: "/box/parts?uploadId=" + upload,
		body: "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + a.header.Get("ETag") +
			"</ETag></Part></CompleteMultipartUpload>"})
	if e := next(a, changes.ObjectCompleted, "parts"); e.Size != 4 || !strings.HasSuffix(e.ETag, "-1") {
		t.Errorf("%+v", e)
	}

	// This is an upload with a browser's form.
	fields := signV2(&s.alice, policy(time.Minute, `{"bucket":"box"}`, `["eq","$key","form"]`))
	a = s.want(204, "", form{fields: append([]string{"key", "form"}, fields...), file: "f"}.ask("/box"))
	next(a, changes.ObjectPost, "form")

	// With versioning, a delete marker has an event of its own type, which names the marker.
	s.want(200, "", ask{method: "PUT", target: "/box?versioning", body: versions})
	a = s.want(204, "", ask{method: "DELETE", target: "/box/copy"})
	e := next(a, changes.ObjectHidden, "copy")
	if id := a.header.Get("X-Amz-Version-Id"); id != e.Version.String() {
		t.Errorf("the delete marker is %s, the event has %s", id, e.Version)
	}
	a = s.want(204, "", ask{method: "DELETE", target: "/box/copy?versionId=" + e.Version.String()})
	next(a, changes.ObjectDeleted, "copy")

	// DeleteObjects produces an event for each key, in any order. The "true" in the expected lines
	// says that the event has the id of that request.
	doc := "<Delete><Object><Key>large</Key></Object><Object><Key>form</Key></Object></Delete>"
	a = s.want(200, "", ask{method: "POST", target: "/box?delete", body: doc, header: []string{md5Header(doc)}})
	keys := []string{}
	for range 2 {
		e := <-heard
		keys = append(keys, fmt.Sprint(e.Event, " ", e.Key, " ", e.RequestID == a.header.Get("X-Amz-Request-Id")))
	}
	slices.Sort(keys)
	want := []string{changes.ObjectHidden + " form true", changes.ObjectHidden + " large true"}
	if !slices.Equal(keys, want) {
		t.Errorf("got %q, want %q", keys, want)
	}
	if len(heard) > 0 {
		t.Errorf("there is another event: %+v", <-heard)
	}
}

const ownedByWriter = "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule>" +
	"</OwnershipControls>"
