package s3

import (
	"crypto/md5"
	"crypto/tls"
	"encoding/base64"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// iamUserWith creates an IAM user in alice's account, with a policy of the given statements.
func (s *site) iamUserWith(name, statements string) *account.User {
	s.t.Helper()
	return s.newUser(name+"@example.com", `,"owner":"`+s.alice.ID.String()+`","policy":{"Statement":[`+statements+`]}`)
}

const (
	allOfS3   = `{"Effect":"Allow","Action":"s3:*","Resource":"*"}`
	putEvents = "?events=s3%3AObjectCreated%3APut"
)

// TestListenShowsNoMoreThanListing checks that a stream of events reveals no key that its user
// could not list, and no metadata that the user could not read.
func TestListenShowsNoMoreThanListing(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	// userWithCondition returns an IAM user who may do everything in S3, but only if the condition
	// key has this value.
	userWithCondition := func(key, value string) *account.User {
		return s.iamUserWith(key, `{"Effect":"Allow","Action":"s3:*","Resource":"*",
			"Condition":{"StringEquals":{"s3:`+key+`":"`+value+`"}}}`)
	}
	// A request for events ignores these parameters, so they must not satisfy a condition of the
	// policy.
	for key, value := range map[string]string{"delimiter": "x", "max-keys": "1"} {
		s.want(403, "AccessDenied", ask{method: "GET", target: "/box" + allEvents + "&" + key + "=" + value,
			who: userWithCondition(key, value)})
	}

	// The lister may list only the prefix "a". The reader may do everything but read the object
	// "b".
	m := userWithCondition("prefix", "a")
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box" + allEvents, who: m})
	lister := s.listenTo("/box"+allEvents+"&prefix=a&delimiter=x", m)
	reader := s.listenTo("/"+allEvents, s.iamUserWith("reader", allOfS3+`,{"Effect":"Deny","Action":"s3:GetObject",
		"Resource":"*","Condition":{"StringEquals":{"s3:ExistingObjectTag/name":"b"}}}`))
	for _, key := range []string{"b", "a"} {
		s.want(200, "", ask{method: "PUT", target: "/box/" + key,
			header: []string{"X-Amz-Meta-Color: red", "X-Amz-Tagging: name=" + key}})
	}
	// The lister's event has no metadata, because metadata needs the right to read the object. The
	// lister lacks that right: their policy demands an s3:prefix, and the read of an object has
	// none.
	lister.want("Put box/a map[]")
	reader.want("Put box/b map[]", "Put box/a map[X-Amz-Meta-Color:red")

	// The open stream ends when the policy no longer allows it. Its parameter delimiter=x does not
	// satisfy the new condition.
	manage[any](s, 200, "PATCH", "/users/"+m.ID.String(), `{"policy":{"Statement":[{"Effect":"Allow",
		"Action":"s3:*","Resource":"*","Condition":{"StringEquals":{"s3:delimiter":"x"}}}]}}`)
	lister.want("AccessDenied")

	// A request for events must be signed in its header. A presigned URL is refused.
	for _, w := range ways {
		got := s.send(w.sign(s, ask{method: "GET", target: "/box" + putEvents}, &s.alice, time.Now()))
		// The request must succeed if and only if it is not presigned.
		if (got.status == 200) == w.presigned {
			t.Errorf("%s: got %d", w.name, got.status)
		}
	}
}

// TestListenEndsWithSecretOrBucket checks that a stream of events ends with an error in three
// cases: its bucket is deleted, the access key that has opened it gets another secret, or that
// access key passes to another user.
func TestListenEndsWithSecretOrBucket(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	// keyOf gives a user the key pair that they have chosen. It returns a copy of the user that
	// signs with this key pair.
	keyOf := func(u account.User, accessKey, secret string) *account.User {
		err := s.accounts.SetChosenKey(t.Context(), u.ID, account.NewKey{AccessKey: accessKey, Secret: secret})
		must.Succeed(t, err)
		u.Keys = []account.KeyPair{{AccessKey: accessKey, Secret: secret}}
		return &u
	}
	owners := s.listenTo("/box"+allEvents, nil)
	changed := s.listenTo("/"+putEvents, keyOf(s.bob, "changed", "the-secret"))
	moved := s.listenTo("/"+putEvents, keyOf(s.carol, "moved", "the-secret"))

	// Bob's key gets another secret. Carol's key is replaced, and alice takes it over with the same
	// secret. The bucket is replaced by a new one with the same name.
	keyOf(s.bob, "changed", "another-secret")
	keyOf(s.carol, "other", "the-secret")
	keyOf(s.alice, "moved", "the-secret")
	s.want(204, "", ask{method: "DELETE", target: "/box"})
	s.bucket("box")
	owners.want("NoSuchBucket")
	changed.want("revoked")
	moved.want("key")
}

// TestListenToAccountHidesBuckets listens to all buckets of an account as an IAM user. The user
// must hear nothing of a bucket that they may not list, or whose policy denies listening.
func TestListenToAccountHidesBuckets(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box-unheard")
	s.want(204, "", ask{method: "PUT", target: "/box-unheard?policy", body: `{"Statement":{"Effect":"Deny",
		"Principal":"*","Action":"s3:ListenBucketNotification","Resource":"arn:aws:s3:::box-unheard",
		"Condition":{"Bool":{"aws:SecureTransport":"false"}}}}`})
	events := s.listenTo("/"+allEvents, s.iamUserWith("member", `
		{"Effect":"Allow","Action":"s3:ListenNotification","Resource":"*"},
		{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::box*"}`))
	s.bucket("unlisted")
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box-unheard/a"})
	s.want(200, "", ask{method: "PUT", target: "/box/a"})
	events.want("BucketCreated:* box/", "Put box/a")
}

// hookedReply calls a function before each write.
type hookedReply struct {
	*httptest.ResponseRecorder
	before func(text string)
}

func (h hookedReply) Write(b []byte) (int, error) {
	h.before(string(b))
	return h.ResponseRecorder.Write(b)
}

// TestListenOfSlowClient revokes a key between two events that the gateway has fetched together.
// The client must not get the second event.
func TestListenOfSlowClient(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	m := s.iamUserWith("member", allOfS3)
	reply := httptest.NewRecorder()
	defer func() {
		_ = recover() // the gateway aborts the connection with a panic
		if got := reply.Body.String(); !strings.Contains(got, "first") || strings.Contains(got, "second") {
			t.Errorf("want only the first event: %s", got)
		}
	}()

	// The first write to the client is a keep-alive line. Two objects are stored during it, so that
	// the gateway fetches both events at once. The key is revoked while the first event is written.
	s.gateway.ServeHTTP(hookedReply{reply, func(text string) {
		if reply.Body.Len() == 0 {
			s.want(200, "", ask{method: "PUT", target: "/box/first"})
			s.want(200, "", ask{method: "PUT", target: "/box/second"})
		} else if strings.Contains(text, "first") {
			must.Succeed(t, s.accounts.RevokeKey(t.Context(), m.ID, m.Keys[0].AccessKey))
			time.Sleep(time.Second) // the gateway reuses a check of rights for one second
		}
	}}, s.direct(&ask{method: "GET", target: "/box" + putEvents, who: m}))
}

// TestListenAfterRemoval deletes buckets whose policy has hidden their object keys from an IAM
// user. The user must get no events with these keys, even after the policy has been deleted with
// its bucket.
func TestListenAfterRemoval(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	hidden := []string{"gone", "reborn"}
	for _, b := range hidden {
		s.bucket(b)
		s.want(204, "", ask{method: "PUT", target: "/" + b + "?policy", body: `{"Statement":{"Effect":"Deny",
			"Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::` + b + `"}}`})
	}
	events := s.listenTo("/"+putEvents, s.iamUserWith("member", allOfS3))
	for _, b := range hidden {
		s.want(200, "", ask{method: "PUT", target: "/" + b + "/secret"})
		s.want(204, "", ask{method: "DELETE", target: "/" + b + "/secret"})
		s.want(204, "", ask{method: "DELETE", target: "/" + b})
	}
	s.bucket("reborn")
	s.want(200, "", ask{method: "PUT", target: "/reborn/plain"})
	events.want("Put reborn/plain")
}

// TestListedDetailsOfStrangers lists a bucket with MinIO's parameter metadata=true, where ACLs
// control the access. The listing may show only the details of objects that the caller could read.
func TestListedDetailsOfStrangers(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	const public = "X-Amz-Acl: public-read"
	s.want(200, "", ask{method: "PUT", target: "/box",
		header: []string{public, "X-Amz-Object-Ownership: ObjectWriter", "X-Amz-Bucket-Object-Lock-Enabled: true"}})
	key := make([]byte, 32)
	encode := base64.StdEncoding.EncodeToString
	sum := md5.Sum(key)
	empty := md5.Sum(nil)
	const customer = "X-Amz-Server-Side-Encryption-Customer-"
	for name, header := range map[string][]string{
		"private": nil,
		"public":  {public, "X-Amz-Object-Lock-Legal-Hold: ON", "Content-MD5: " + encode(empty[:])},
		"sse-s3":  {public, "X-Amz-Server-Side-Encryption: AES256"},
		"sse-c": {public, customer + "Algorithm: AES256", customer + "Key: " + encode(key),
			customer + "Key-MD5: " + encode(sum[:])},
	} {
		// The request is passed to the gateway directly, and marked as TLS, which SSE-C needs.
		r := s.direct(&ask{method: "PUT", target: "/box/" + name, header: append(header, "X-Amz-Meta-A: of-"+name)})
		r.Header.Set("Content-Length", "0")
		r.TLS = &tls.ConnectionState{}
		reply := httptest.NewRecorder()
		s.gateway.ServeHTTP(reply, r)
		if reply.Code != 200 {
			t.Fatalf("%s: %s", name, reply.Body)
		}
	}

	// check checks that the reply has the texts that are named in want, and none of the others.
	// "of-NAME" is the metadata of an object, and ">ON<" is the legal hold.
	check := func(got answer, want string) {
		t.Helper()
		for _, text := range []string{"of-private", "of-public", "of-sse-s3", "of-sse-c", ">ON<", "InvalidRequest"} {
			if strings.Contains(got.body, text) != strings.Contains(want, text) {
				t.Errorf("want only %q: %s", want, got.body)
			}
		}
	}
	check(s.do(ask{method: "GET", target: "/box?metadata=true"}), "of-private of-public of-sse-s3 >ON<")
	check(s.do(ask{method: "GET", target: "/box?metadata=true", anonymous: true}), "of-public of-sse-s3")
	check(s.want(200, "", ask{method: "GET", target: "/box"}), "")
	// A version 2 signature does not cover the parameter "metadata", so anybody could add it to a
	// presigned URL.
	link := way{version: 2, presigned: true}.sign(s, ask{method: "GET", target: "/box/"}, &s.alice, time.Now())
	addQuery(link, "metadata=true")
	check(s.send(link), "InvalidRequest")

	// If the gateway cannot decode an object's ACL or encryption, the listing must fail.
	b, err := s.cluster.Names[0].GetBucket(t.Context(), "box")
	must.Succeed(t, err)
	for name, unreadable := range map[string]cluster.Attribute{"private": {ID: cluster.AttrACL, Value: []byte("?")},
		"sse-c": {ID: cluster.AttrSSE, Value: []byte("?")}} {
		_, err := s.cluster.Names[0].UpdateEntry(t.Context(), cluster.UpdateEntryRequest{
			LookupRequest: cluster.LookupRequest{Bucket: b.ID, Key: name}, Set: []cluster.Attribute{unreadable}})
		must.Succeed(t, err)
		s.want(503, "ServiceUnavailable",
			ask{method: "GET", target: "/box?metadata=true&prefix=" + name, anonymous: true})
	}
}
