package s3

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/notification"

	"ostor/gateway/account"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
)

const allEvents = "?events=s3%3ABucketCreated%3A%2A&events=s3%3ABucketRemoved%3A%2A" +
	"&events=s3%3AObjectCreated%3A%2A&events=s3%3AObjectRemoved%3A%2A"

// bodyOf reads the body of a reply. If the reply is an endless stream of events, it reads only the
// first line.
func bodyOf(reply *http.Response) ([]byte, error) {
	if reply.Header.Get("X-Ostor-Events") != "" {
		return bufio.NewReader(reply.Body).ReadBytes('\n')
	}
	return io.ReadAll(reply.Body)
}

// eventStream is the reply to a request that listens for events.
type eventStream struct {
	t     testing.TB
	lines *json.Decoder
	close func()
}

// listenTo opens a stream of events, signed by who, or by alice if who is nil. The stream ends with
// the test, or after two minutes.
func (s *site) listenTo(target string, who *account.User) eventStream {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	s.t.Cleanup(cancel)
	reply, err := transport.RoundTrip(s.signed(ask{method: "GET", target: target, who: who}).WithContext(ctx))
	must.Succeed(s.t, err)
	s.t.Cleanup(func() { _ = reply.Body.Close() })
	if reply.StatusCode != 200 {
		s.t.Fatalf("%s: %s", target, reply.Status)
	}
	return eventStream{s.t, json.NewDecoder(reply.Body), cancel}
}

// want reads one event or error for each text, and checks that it contains that text. An event is
// described as "<event name> <bucket>/<key> map[<metadata>]".
func (e eventStream) want(texts ...string) {
	e.t.Helper()
	for len(texts) > 0 {
		var line struct {
			Records []notification.Event
			Error   string
		}
		err := e.lines.Decode(&line)
		got := line.Error
		if err != nil {
			got = err.Error()
		}
		for _, r := range line.Records {
			got = fmt.Sprintf("%s %s/%s %v", r.EventName, r.S3.Bucket.Name, r.S3.Object.Key, r.S3.Object.UserMetadata)
		}
		if got == "" {
			continue // The line only keeps the connection alive.
		}
		if !strings.Contains(got, texts[0]) {
			e.t.Fatalf("got %q, want %q", got, texts[0])
		}
		texts = texts[1:]
	}
}

// TestListenInCluster listens at one gateway and writes through another, while the key moves
// between name servers. All matching events must arrive in order.
func TestListenInCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.bucket("box")
	events := s.listenTo("/box"+allEvents+"&prefix=in%2F&suffix=.txt", nil)
	other := s.another(fake.ClockAt(time.Now()))

	// These requests produce no event: two keys do not match the filter, and one upload fails.
	other.want(200, "", ask{method: "PUT", target: "/box/out.txt"})
	other.want(200, "", ask{method: "PUT", target: "/box/in/a.png"})
	other.want(404, "NoSuchKey", ask{method: "PUT", target: "/box/in/no.txt", header: []string{"If-Match: x"}})

	var want []string
	volume := s.topology.Volume()
	for round := range 3 {
		for range 70 { // more events than fit on one page
			other.want(200, "", ask{method: "PUT", target: "/box/in/a.txt"})
			other.want(204, "", ask{method: "DELETE", target: "/box/in/a.txt"})
			want = append(want, "Put box/in/a.txt", "Delete box/in/a.txt")
		}
		other.want(200, "", ask{method: "PUT", target: "/box/in/a.txt"})
		want = append(want, "Put box/in/a.txt")
		// Move the original slots of one name server to the other. After two rounds the servers
		// have swapped their slots.
		if round < 2 {
			slots := volume.KeySlotsOf(volume.Names[round])
			err := s.cluster.Names[round].MoveSlots(t.Context(), slots, volume.Names[1-round])
			must.Succeed(t, err)
		}
	}
	events.want(want...)
}

// TestListenToAccount checks that a stream of events for the path "/" covers all buckets of the
// caller's account, and no others.
func TestListenToAccount(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	alices := s.listenTo("/"+allEvents, nil)
	bobs := s.listenTo("/"+allEvents, &s.bob)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a"})
	alices.want("BucketCreated:* box/", "Put box/a")
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box" + allEvents, who: &s.bob})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/" + allEvents, anonymous: true})

	// When bob creates a bucket with the name of alice's deleted one, only he gets its events.
	s.want(204, "", ask{method: "DELETE", target: "/box/a"})
	s.want(204, "", ask{method: "DELETE", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box", who: &s.bob})
	s.want(200, "", ask{method: "PUT", target: "/box/b", who: &s.bob})
	bobs.want("BucketCreated:* box/", "Put box/b")
	s.bucket("last")
	alices.want("Delete box/a", "BucketRemoved:* box/", "BucketCreated:* last/")
}

// TestListenFollowsRights checks that an IAM user gets the events of a bucket only with the rights
// both to list it and to listen to it. An open stream must end when a right or the key is taken
// away.
func TestListenFollowsRights(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	m := s.newUser("member@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	path := "/users/" + m.ID.String()
	buckets := []string{"unlisted", "unheard", "denied", "box"}
	for _, b := range buckets {
		s.bucket(b)
	}
	// One of the two rights is not enough.
	for _, half := range []string{`"s3:ListBucket"`, `"s3:ListenBucketNotification"`} {
		s.allow(path, half, "*")
		s.want(403, "AccessDenied", ask{method: "GET", target: "/box" + allEvents, who: m})
		s.want(403, "AccessDenied", ask{method: "GET", target: "/" + allEvents, who: m})
	}

	// Give the user both rights, but deny one of them in each bucket except "box".
	for b, action := range map[string]string{"unlisted": "ListBucket", "unheard": "ListenBucketNotification"} {
		s.want(204, "", ask{method: "PUT", target: "/" + b + "?policy", body: `{"Statement":{"Effect":"Deny",
			"Principal":"*","Action":"s3:` + action + `","Resource":"arn:aws:s3:::` + b + `"}}`})
	}
	manage[any](s, 200, "PATCH", path, `{"policy":{"Statement":[
		{"Effect":"Allow","Action":["s3:ListBucket","s3:Listen*"],"Resource":"arn:aws:s3:::*"},
		{"Effect":"Deny","Action":"s3:ListenBucketNotification","Resource":"arn:aws:s3:::denied"}]}}`)
	all := s.listenTo("/"+allEvents, m)
	one := s.listenTo("/box"+allEvents, m)
	owners := s.listenTo("/box"+allEvents, nil)
	for _, b := range buckets {
		s.want(200, "", ask{method: "PUT", target: "/" + b + "/a", header: []string{"X-Amz-Meta-Color: red"}})
	}
	// The user may not read objects, so only the owner's event has the metadata.
	all.want("Put box/a map[]")
	owners.want("Put box/a map[X-Amz-Meta-Color:red")

	// The stream of one bucket ends when s3:ListenBucketNotification is taken away. The stream of
	// the account goes on until the key is revoked.
	s.allow(path, `["s3:ListBucket","s3:ListenNotification"]`, "*")
	one.want("Put box/a map[]", "AccessDenied", "unexpected EOF")
	must.Succeed(t, s.accounts.RevokeKey(t.Context(), m.ID, m.Keys[0].AccessKey))
	all.want("key", "unexpected EOF")
}

// TestListenIsBounded checks that an account can have only 32 streams of events at a gateway, and
// that all streams end when the gateway stops.
func TestListenIsBounded(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	stop := s.withJobs().gateway.Stop
	// A request for events that could never arrive is refused.
	for _, never := range []string{"s3%3AObjectAccessed%3A%2A", "s3%3AObjectCreated%3ACopy", "typo"} {
		s.want(400, "InvalidArgument", ask{method: "GET", target: "/?events=" + never})
	}

	// Alice uses up her streams, which does not affect bob. Closing one lets her open another.
	var last eventStream
	for range 32 {
		last = s.listenTo("/"+allEvents, nil)
	}
	s.want(503, "SlowDown", ask{method: "GET", target: "/" + allEvents})
	bobs := s.listenTo("/"+allEvents, &s.bob)
	last.close()
	s.eventually("a free seat", func() bool {
		reply, err := transport.RoundTrip(s.signed(ask{method: "GET", target: "/" + allEvents}))
		must.Succeed(t, err)
		defer reply.Body.Close()
		return reply.StatusCode == 200
	})
	stop()
	bobs.want("shutting down", "unexpected EOF")
}

// TestListedDetailsFollowRights lists with MinIO's parameter metadata=true. The listing must show
// the metadata or tags of a version only to a user who may read them.
func TestListedDetailsFollowRights(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.bucket("box")
	s.versioning("box", "Enabled")
	for _, age := range []string{"old", "new"} {
		s.want(200, "", ask{method: "PUT", target: "/box/a",
			header: []string{"X-Amz-Meta-A: meta-" + age, "X-Amz-Meta-B&c: x", "X-Amz-Tagging: a=tag-" + age}})
	}
	m := s.newUser("member@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	// check checks that the listing shows the detail want, and no other. The metadata name with "&"
	// must never appear, because it is no valid name for an XML element.
	check := func(want string) {
		t.Helper()
		got := s.want(200, "", ask{method: "GET", target: "/box?metadata=true&prefix=a&versions=", who: m}).body
		for _, text := range []string{"meta-old", "meta-new", "tag-old", "tag-new", "&c"} {
			if strings.Contains(got, text) != (text == want) {
				t.Errorf("want only %q: %s", want, got)
			}
		}
	}
	for action, want := range map[string]string{"PutObject": "", "GetObject": "meta-new", "GetObjectTagging": "tag-new",
		"GetObjectVersion": "meta-old", "GetObjectVersionTagging": "tag-old"} {
		s.allow("/users/"+m.ID.String(), `["s3:ListBucketVersions","s3:`+action+`"]`, "*")
		check(want)
	}
	// The next policy allows the listing but no details. It requires an s3:prefix, which the read
	// of an object does not have.
	manage[any](s, 200, "PATCH", "/users/"+m.ID.String(), `{"policy":{"Statement":[{"Effect":"Allow","Action":"s3:*",
		"Resource":"*","Condition":{"StringEquals":{"s3:prefix":"a"}}}]}}`)
	check("")
}
