//go:build linux

package upgrade

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync"
	"sync/atomic"
)

// receivers are the HTTP servers to which a store sends its events and replicas. They refuse writes
// until open is set after the upgrade, so that the release leaves undelivered work for today's
// programs.
type receivers struct {
	open atomic.Bool
	// webhook receives events. It accepts those for paths below /early even before the field "open"
	// is set.
	webhook  *httptest.Server
	replicas *httptest.Server // receives replication requests, and forwards them to the store that sent them

	mu     sync.Mutex
	events []string // the path, the Authorization header and the body of each event received
}

// newReceivers starts the HTTP servers to which the store sends its events and replicas.
func newReceivers(s *store) *receivers {
	r := &receivers{}
	// gate starts a server that refuses writes with 503 until r.open is set. Paths that begin with
	// /early are always allowed.
	gate := func(next http.Handler) *httptest.Server {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			writes := req.Method != "GET" && req.Method != "HEAD"
			if writes && !r.open.Load() && !strings.HasPrefix(req.URL.Path, "/early") {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			next.ServeHTTP(w, req)
		}))
		s.Cleanup(server.Close)
		return server
	}
	r.webhook = gate(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.events = append(r.events, fmt.Sprintf("%s %s %s", req.URL.Path, req.Header.Get("Authorization"), body))
	}))
	r.replicas = gate(&httputil.ReverseProxy{Transport: s.rig.Transport, Rewrite: func(p *httputil.ProxyRequest) {
		p.Out.URL.Scheme, p.Out.URL.Host, _ = strings.Cut(s.url(), "://")
	}})
	return r
}

// got returns an error unless the webhook has received an event that contains all these texts.
func (r *receivers) got(texts ...string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, event := range r.events {
		if containsAll(event, texts) {
			return nil
		}
	}
	return fmt.Errorf("none of %d events has %q", len(r.events), texts)
}

func containsAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

// events stores notification rules for two targets. The early target gets its events from the
// release. The late target refuses them until after the upgrade, so today's programs must deliver
// them.
func events(c client) checkAfterUpgrade {
	c.createBucket()
	var rules string
	for _, kind := range []string{"early", "late"} {
		target := kind + "-" + c.name()
		c.put(api+"/targets/"+target,
			fmt.Sprintf(`{"url":"%s/%s","secret":"token"}`, c.store.receivers.webhook.URL, target))
		rules += "<TopicConfiguration><Id>" + kind + "</Id><Topic>arn:aws:sns:::" + target + "</Topic>" +
			"<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event><Filter><S3Key><FilterRule>" +
			"<Name>prefix</Name><Value>" + kind + "</Value></FilterRule></S3Key></Filter></TopicConfiguration>"
	}
	// A gateway drops the events for a target that it has not loaded yet. Validating a notification
	// configuration makes it load all targets. Only the early target would pass the validation, so
	// validate a rule for that target first, and skip the validation for the real rules.
	c.put("?notification", "<NotificationConfiguration><TopicConfiguration><Topic>arn:aws:sns:::early-"+c.name()+
		"</Topic><Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>")
	c.put("?notification", "<NotificationConfiguration>"+rules+"</NotificationConfiguration>",
		"X-Amz-Skip-Destination-Validation: true")

	// arrives waits until the early or the late target has got an event for the key, with these
	// texts in it.
	arrives := func(kind, key string, texts ...string) {
		texts = append(texts, "/"+kind+"-"+c.name()+" Bearer token ", `"key":"`+key+`"`, `"name":"`+c.bucket+`"`)
		wait.For(c.T, "an answer", func() error { return c.store.receivers.got(texts...) })
	}
	c.put("early-old", "x")
	arrives("early", "early-old")
	etag := c.put("late-old", content("event", 4321)).header.Get("ETag")
	c.delete("late-old")
	c.askAll("?notification")
	return func() {
		// The release's undelivered events would be retried only after a minute. A new write to
		// their key sends them at once.
		c.put("late-old", "again")
		arrives("late", "late-old", "ObjectCreated:Put", `"size":4321`, strings.Trim(etag, `"`), `"127.0.0.1"`)
		arrives("late", "late-old", "ObjectRemoved:Delete")
		c.put("early-new", "x")
		arrives("early", "early-new")
	}
}

// minioEvents stores a notification rule with an ARN in MinIO's form, and an undelivered event for
// that rule.
func minioEvents(c client) checkAfterUpgrade {
	target := "late-" + c.name()
	c.createBucket().put(api+"/targets/"+target, fmt.Sprintf(`{"url":"%s/%s"}`, c.store.receivers.webhook.URL, target))
	c.put("?notification", "<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::"+target+
		":webhook</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>")
	c.put("key", content("event", 4321))
	c.askAll("?notification")
	return func() {
		// The release's undelivered event would be retried only after a minute. A new write to its
		// key sends it at once.
		c.put("key", "again")
		wait.For(c.T, "an event in MinIO's form", func() error {
			return c.store.receivers.got("/"+target+" ", `"Key":"`+c.bucket+`/key"`, `"size":4321`)
		})
	}
}

// replication stores two replicated buckets. The replicas of the near bucket are complete, in the
// same store. Those of the far bucket are pending, because their endpoint refuses writes until
// after the upgrade.
func replication(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner"))
	// replicate creates a bucket and its destination, sets up replication between them, and stores
	// an object.
	replicate := func(from client, header ...string) (to client) {
		to = from.versioned().in("copy").versioned()
		from.put("?replication", "<ReplicationConfiguration><Role>arn:aws:iam::1:role/copy</Role><Rule><ID>all</ID>"+
			"<Status>Enabled</Status><Priority>1</Priority><Filter/><DeleteMarkerReplication><Status>Enabled</Status>"+
			"</DeleteMarkerReplication><Destination><Bucket>arn:aws:s3:::"+to.bucket+"</Bucket></Destination></Rule>"+
			"</ReplicationConfiguration>", header...)
		from.put("key", content("replica", 9000), "X-Amz-Tagging: a=1", "X-Amz-Meta-Kind: old")
		from.askAll("?replication", "key")
		return to
	}
	near := c.in("near")
	far := c.in("far")
	nearCopy := replicate(near)
	farCopy := replicate(far, "X-Amz-Geo-Endpoint: "+c.store.receivers.replicas.URL,
		"X-Amz-Geo-Access-Key: "+c.user.accessKey, "X-Amz-Geo-Access-Secret: "+c.user.secretKey)
	far.put("marked", "x")
	far.delete("marked")
	near.await(200, "HEAD key", "COMPLETED")
	far.await(200, "HEAD key", "PENDING")
	nearCopy.askAll("key", "?versions")
	farCopy.askAll("?versions")
	return func() {
		// The release's pending replica would be retried only after a minute. A new write to its
		// key sends it at once.
		far.put("marked", "new")

		// Each destination must get a new version, and must have the release's version with its tag
		// as the second newest.
		for from, to := range map[client]client{near: nearCopy, far: farCopy} {
			from.put("key", "new")
			from.await(200, "HEAD key", "COMPLETED")
			to.wantContent("key", "new")
			versions := to.do(200, "GET ?versions&prefix=key", "").elements("VersionId")
			if len(versions) < 2 {
				c.Fatalf("%s lacks the version that the release has stored", to.bucket)
			}
			to.wantContent("key?versionId="+versions[1], content("replica", 9000))
			to.await(200, "GET key?tagging&versionId="+versions[1], "<Key>a</Key>")
		}
		far.await(200, "HEAD marked", "COMPLETED")
		farCopy.await(200, "GET ?versions", "<DeleteMarker>")
	}
}

// lifecycle stores a lifecycle rule that expires objects at once, and rules that do not come due
// during the test. In this store a lifecycle day lasts one second.
func lifecycle(c client) checkAfterUpgrade {
	c.createBucket().put("?lifecycle", "<LifecycleConfiguration><Rule><ID>soon</ID><Status>Enabled</Status><Filter>"+
		"<Tag><Key>life</Key><Value>short</Value></Tag></Filter><Expiration><Days>1</Days></Expiration></Rule>"+
		"<Rule><ID>late</ID><Status>Enabled</Status><Filter><And><Prefix>late</Prefix><ObjectSizeGreaterThan>1"+
		"</ObjectSizeGreaterThan></And></Filter><Expiration><Days>30000</Days></Expiration>"+
		"<NoncurrentVersionExpiration><NoncurrentDays>20000</NoncurrentDays><NewerNoncurrentVersions>3"+
		"</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule><Rule><ID>uploads</ID><Status>Enabled</Status>"+
		"<Filter/><AbortIncompleteMultipartUpload><DaysAfterInitiation>10000</DaysAfterInitiation>"+
		"</AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>")
	c.put("late", "stays")
	c.put("tagged-later", "x")
	c.put("expired", content("expired", 5000), "X-Amz-Tagging: life=short")
	c.await(404, "HEAD expired", "")
	c.askAll("?lifecycle", bucketListing, "late", c.begin("upload").target)
	return func() {
		// The release's rule must also expire an object that gets its tag after the upgrade.
		c.put("tagged-later?tagging", tagging("life", "short"))
		c.await(404, "HEAD tagged-later", "")
		c.wantContent("late", "stays")
	}
}

// awaitReport waits until the bucket has an object that contains text, such as an inventory or an
// access log, and returns its key. The object may be compressed.
func (c client) awaitReport(text string) (key string) {
	c.Helper()
	// searched has the objects that were already read, by key and ETag.
	searched := map[string]bool{}
	wait.For(c.T, "an answer", func() error {
		list := c.do(200, "GET ", "")
		etags := list.elements("ETag")
		for i, name := range list.elements("Key") {
			if searched[name+etags[i]] {
				continue
			}
			searched[name+etags[i]] = true
			key = name
			// Escape the "=" that the keys of reports can contain.
			body := c.do(200, "GET "+strings.ReplaceAll(key, "=", "%3D"), "").body
			if unzip, err := gzip.NewReader(strings.NewReader(body)); err == nil {
				b, _ := io.ReadAll(unzip)
				body = string(b)
			}
			if strings.Contains(body, text) {
				return nil
			}
		}
		return fmt.Errorf("no object in %s has %q", c.bucket, text)
	})
	return key
}

// reports creates a bucket whose policy lets an AWS service principal write to it, and returns a
// client for that bucket.
func (c client) reports(service string) client {
	target := c.in("reports").createBucket()
	target.setPolicy(`{"Effect":"Allow","Principal":{"Service":"` + service +
		`"},"Action":"s3:PutObject","Resource":"BUCKET/*"}`)
	return target
}

// inventory stores an inventory configuration, and waits for its first report. After the upgrade, a
// later report must list a new object.
func inventory(c client) checkAfterUpgrade {
	target := c.reports("s3.amazonaws.com")
	c.createBucket().put("of-the-release", "x")
	c.do(204, "PUT ?inventory&id=all", "<InventoryConfiguration><Id>all</Id><IsEnabled>true</IsEnabled><Destination>"+
		"<S3BucketDestination><Bucket>arn:aws:s3:::"+target.bucket+"</Bucket><Format>CSV</Format>"+
		"</S3BucketDestination></Destination><Schedule><Frequency>Daily</Frequency></Schedule><IncludedObjectVersions>"+
		"All</IncludedObjectVersions><OptionalFields><Field>Size</Field></OptionalFields></InventoryConfiguration>")
	target.awaitReport("of-the-release")
	c.askAll("?inventory&id=all")
	return func() {
		c.put("of-today", "x")
		target.awaitReport("of-today")
		c.delete("?inventory&id=all")
	}
}

// bucketLogs enables the access log of a bucket, and waits for its first log object. After the
// upgrade, that object must be unchanged, and new requests must be logged.
func bucketLogs(c client) checkAfterUpgrade {
	target := c.reports("logging.s3.amazonaws.com")
	c.createBucket().put("?logging", "<BucketLoggingStatus><LoggingEnabled><TargetBucket>"+target.bucket+
		"</TargetBucket><TargetPrefix>access/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>")
	c.put("of-the-release", "x")
	log := target.awaitReport("of-the-release")
	target.askAll(log, log+"?acl")
	c.askAll("?logging")
	return func() {
		c.put("of-today", "x")
		target.awaitReport("of-today")
	}
}
