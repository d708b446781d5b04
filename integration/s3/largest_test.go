package s3

import (
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/gateway"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
)

// limit is a test case for one of the limits of Amazon S3. The limit is a number of things or a
// size.
type limit struct {
	name string
	most int // the largest number or size that is allowed

	// send sends a request of size n for the bucket "big". All other parts of the request are as
	// large as they can be.
	send func(s *site, n int) answer

	// has returns the number or size that the store has kept. Its argument taken is the reply to
	// the request that send has made.
	has func(s *site, taken answer) int

	beyond string // the error code for a request of size most+1; "" skips that check
	slow   bool   // the case runs only with the long tests
}

// TestLargestRequests sends the largest request that Amazon allows for each limit, and reads it
// back. A request just above the limit must be refused, and change nothing.
func TestLargestRequests(t *testing.T) {
	t.Parallel()
	for _, l := range slices.Concat(settingLimits(), configurationLimits(), objectLimits) {
		t.Run(l.name, func(t *testing.T) {
			if l.slow {
				longtest.Only(t, "sends thousands of requests, or many megabytes")
			}
			t.Parallel()
			s := newLargeSite(t)
			taken := l.reach(s)
			if l.beyond != "" {
				if got := l.send(s, l.most+1); got.status/100 != 4 || got.code() != l.beyond {
					t.Errorf("one more: %d %.300s, want %s", got.status, got.body, l.beyond)
				}
			}
			l.check(s, taken)
		})
	}
}

// TestAllSettingsAtTheirLimits gives one bucket the largest value of each setting. A new gateway,
// which has nothing in its caches, must then return all settings and serve objects.
func TestAllSettingsAtTheirLimits(t *testing.T) {
	longtest.Only(t, "stores tens of megabytes of settings")
	t.Parallel()
	s := newLargeSite(t)
	all := slices.DeleteFunc(slices.Concat(configurationLimits(), settingLimits()), func(l limit) bool {
		return l.name == "CORS bytes" // This case would overwrite the setting of the case "CORS rules".
	})
	for _, l := range all {
		l.reach(s)
	}
	other := s.with(gateway.Options{})
	for _, l := range all {
		l.check(other, answer{})
	}
	other.want(200, "", ask{method: "PUT", target: "/big/key", body: "c0ntent"})
	other.want(204, "", ask{method: "DELETE", target: "/big/key"})
	for _, n := range s.cluster.Names {
		must.Succeed(t, n.Check(t.Context()))
	}
}

// newLargeSite returns a site with the versioned buckets "big" and "copies". Its gateway accepts
// every storage class.
func newLargeSite(t *testing.T) *site {
	s := newSiteWithoutGateway(t, testcluster.Options{Names: 2, FullSize: true}).
		with(gateway.Options{AnyClass: func() bool { return true }})
	for _, name := range []string{"big", "copies"} {
		s.bucket(name)
		s.versioning(name, "Enabled")
	}
	return s
}

// reach sends the largest request that the limit allows. That request must succeed.
func (l *limit) reach(s *site) answer {
	s.t.Helper()
	got := l.send(s, l.most)
	if got.status/100 != 2 || got.code() != "" {
		s.t.Fatalf("%s, %d: %d %.300s", l.name, l.most, got.status, got.body)
	}
	return got
}

// check checks that the store has kept everything that reach has sent. taken is the reply that
// reach has returned.
func (l *limit) check(s *site, taken answer) {
	s.t.Helper()
	if got := l.has(s, taken); got != l.most {
		s.t.Errorf("%s: the store has %d, want %d", l.name, got, l.most)
	}
}

// times returns text(0) + text(1) + ... + text(n-1).
func times(n int, text func(i int) string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(text(i))
	}
	return b.String()
}

// filled returns a distinct text of the given length for each i: i as four digits, followed by
// copies of character. character counts as one, even if it is an escape such as "&amp;".
func filled(i int, character string, length int) string {
	return fmt.Sprintf("%04d", i) + strings.Repeat(character, length-4)
}

// longestTags returns n <Tag> elements whose keys and values have the greatest allowed length. They
// are padded with letter.
func longestTags(n int, letter string) string {
	return times(n, func(i int) string {
		return "<Tag><Key>" + filled(i, letter, 128) + "</Key><Value>" + filled(i, letter, 256) + "</Value></Tag>"
	})
}

func element(name, content string) string { return "<" + name + ">" + content + "</" + name + ">" }

// repeated returns the test case for a bucket setting with at most `most` repeated elements. The
// case PUTs to target a document of start, part(0) to part(n-1), and end. When the document is read
// back, it must contain each part as it was sent. beyond is the error code for one part too many.
func repeated(name string, most int, beyond, target, start, end string, part func(i int) string) limit {
	return limit{name: name, most: most, beyond: beyond,
		send: func(s *site, n int) answer {
			return s.do(ask{method: "PUT", target: target, body: start + times(n, part) + end,
				header: []string{"X-Amz-Skip-Destination-Validation: true"}})
		},
		has: func(s *site, _ answer) int {
			return countParts(s.want(200, "", ask{method: "GET", target: target}).body, part)
		}}
}

// countParts returns how many of part(0), part(1) and so on occur in text, in that order.
func countParts(text string, part func(i int) string) int {
	for i := 0; ; i++ {
		_, rest, found := strings.Cut(text, part(i))
		if !found {
			return i
		}
		text = rest
	}
}

// slowly returns a copy of the case that runs only with the long tests.
func (l limit) slowly() limit {
	l.slow = true
	return l
}

// longestLifecycleRule returns the ith of many distinct lifecycle rules. It has the longest id and
// prefix, ten tags, and a transition to each storage class for both current and noncurrent
// versions.
func longestLifecycleRule(i int) string {
	// moves returns one element named action for each storage class, 100 days apart. days is the
	// name of the child that has the days, and more is further XML for each element.
	moves := func(action, days, more string) string {
		classes := []string{"STANDARD_IA", "INTELLIGENT_TIERING", "ONEZONE_IA", "GLACIER_IR", "GLACIER", "DEEP_ARCHIVE"}
		return times(len(classes), func(k int) string {
			return element(action, element(days, strconv.Itoa(100*k+100))+more+element("StorageClass", classes[k]))
		})
	}
	const newer = "<NewerNoncurrentVersions>100</NewerNoncurrentVersions>"
	return "<Rule><ID>" + filled(i, "i", 255) + "</ID><Filter><And><Prefix>" + filled(i, "&amp;", 1024) + "</Prefix>" +
		longestTags(10, "t") + "<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan><ObjectSizeLessThan>53687091200000" +
		"</ObjectSizeLessThan></And></Filter><Status>Enabled</Status>" + moves("Transition", "Days", "") +
		"<Expiration><Days>9999</Days></Expiration>" + moves("NoncurrentVersionTransition", "NoncurrentDays", newer) +
		"<NoncurrentVersionExpiration><NoncurrentDays>9999</NoncurrentDays>" + newer +
		"</NoncurrentVersionExpiration></Rule>"
}

// settingLimits returns the limits of the settings that exist once for each bucket, such as its
// lifecycle rules.
func settingLimits() []limit {
	const cors = "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
	const corsEnd = "</CORSRule></CORSConfiguration>"
	const exposed = "<ExposeHeader>a</ExposeHeader>"
	return []limit{
		// The first arguments of repeated are the name of the case, the most elements allowed, the
		// error code for one more, and the target of the request.
		repeated("lifecycle rules", 1000, "MalformedXML", "/big?lifecycle",
			"<LifecycleConfiguration>", "</LifecycleConfiguration>", longestLifecycleRule).slowly(),
		repeated("replication rules", 1000, "MalformedXML", "/big?replication",
			"<ReplicationConfiguration><Role>r</Role>", "</ReplicationConfiguration>", func(i int) string {
				return "<Rule><ID>" + filled(i, "i", 255) + "</ID><Priority>" + strconv.Itoa(i) + "</Priority>" +
					"<Filter><And><Prefix>" + filled(i, "p", 1024) + "</Prefix>" + longestTags(1, "t") +
					"</And></Filter><Status>Enabled</Status>" +
					"<Destination><Bucket>arn:aws:s3:::copies</Bucket></Destination>" +
					"<DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication></Rule>"
			}),
		repeated("CORS rules", 100, "MalformedXML", "/big?cors", "<CORSConfiguration>", "</CORSConfiguration>",
			func(i int) string {
				return "<CORSRule><ID>" + filled(i, "i", 255) + "</ID><AllowedMethod>GET</AllowedMethod>" +
					"<AllowedOrigin>https://" + filled(i, "o", 290) + "</AllowedOrigin></CORSRule>"
			}),
		repeated("CORS bytes", (64<<10-len(cors+corsEnd))/len(exposed), "MaxMessageLengthExceeded", "/big?cors",
			cors, corsEnd, func(int) string { return exposed }),
		repeated("bucket tags", 50, "InvalidTag", "/big?tagging", "<Tagging><TagSet>", "</TagSet></Tagging>",
			func(i int) string {
				return element("Tag", element("Key", filled(i, "鍵", 128))+element("Value", filled(i, "値", 256)))
			}),
		repeated("routing rules", 50, "InvalidRequest", "/big?website",
			"<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument><RoutingRules>",
			"</RoutingRules></WebsiteConfiguration>", func(i int) string {
				return "<RoutingRule><Condition><KeyPrefixEquals>" + filled(i, "p", 1024) + "</KeyPrefixEquals>" +
					"</Condition><Redirect><ReplaceKeyWith>" + filled(i, "k", 1024) + "</ReplaceKeyWith></Redirect>" +
					"</RoutingRule>"
			}),
		repeated("notifications", 100, "InvalidArgument", "/big?notification",
			"<NotificationConfiguration>", "</NotificationConfiguration>", func(i int) string {
				return "<QueueConfiguration><Id>" + filled(i, "i", 255) + "</Id><Queue>arn:aws:sqs:::" +
					filled(i, "q", 80) + "</Queue><Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>" +
					"<Filter><S3Key><FilterRule><Name>Prefix</Name><Value>" + filled(i, "p", 1024) + "</Value>" +
					"</FilterRule><FilterRule><Name>Suffix</Name><Value>" + filled(i, "s", 1024) + "</Value>" +
					"</FilterRule></S3Key></Filter></QueueConfiguration>"
			}),
		{name: "grants", most: 100, beyond: "MalformedACLError",
			send: func(s *site, n int) answer {
				grant := `<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ` +
					`xsi:type="CanonicalUser"><ID>` + s.alice.ID.String() + "</ID></Grantee>" +
					"<Permission>FULL_CONTROL</Permission></Grant>"
				return s.do(ask{method: "PUT", target: "/big?acl", body: element("AccessControlPolicy",
					element("Owner", element("ID", s.alice.ID.String()))+
						element("AccessControlList", strings.Repeat(grant, n)))})
			},
			has: func(s *site, _ answer) int { return s.count("/big?acl", "<Grant>") }},
		{name: "policy bytes without space", most: 20 << 10, beyond: "MalformedPolicy",
			send: func(s *site, n int) answer {
				// Build a policy of exactly n bytes, and then indent it. White space must not count
				// towards the limit.
				const start = `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":[`
				const resource = `"arn:aws:s3:::big/a",`
				// The 950 resources nearly reach the limit. The length of a last resource makes up
				// the rest.
				doc := start + strings.Repeat(resource, 950) + `"arn:aws:s3:::big/`
				doc += strings.Repeat("a", n-len(doc)-len(`"]}}`)) + `"]}}`
				indented := must.Get(json.MarshalIndent(json.RawMessage(doc), "", "    "))
				return s.do(ask{method: "PUT", target: "/big?policy", body: string(indented)})
			},
			has: func(s *site, _ answer) int { return len(s.do(ask{method: "GET", target: "/big?policy"}).body) }},
	}
}

// count sends a GET for target, and returns how often text occurs in the reply.
func (s *site) count(target, text string) int {
	s.t.Helper()
	return strings.Count(s.want(200, "", ask{method: "GET", target: target}).body, text)
}

// configurationLimits returns the limits of the kinds of configuration of which a bucket can have
// many, each with its own id, such as inventories.
func configurationLimits() (limits []limit) {
	const to = "<Bucket>arn:aws:s3:::copies</Bucket>"
	for _, kind := range []struct{ query, root, content string }{
		{"metrics", "MetricsConfiguration", ""},
		{"analytics", "AnalyticsConfiguration", "<StorageClassAnalysis/>"},
		{"intelligent-tiering", "IntelligentTieringConfiguration",
			"<Status>Enabled</Status><Tiering><Days>90</Days><AccessTier>ARCHIVE_ACCESS</AccessTier></Tiering>"},
		{"inventory", "InventoryConfiguration", "<IsEnabled>true</IsEnabled><Destination><S3BucketDestination>" + to +
			"<Format>CSV</Format></S3BucketDestination></Destination><IncludedObjectVersions>All" +
			"</IncludedObjectVersions><Schedule><Frequency>Daily</Frequency></Schedule>"},
	} {
		put := func(s *site, i int) answer {
			id := filled(i, "i", 64)
			return s.do(ask{method: "PUT", target: "/big?" + kind.query + "&id=" + id, body: element(kind.root,
				element("Id", id)+element("Filter", element("Prefix", filled(i, "p", 1024)))+kind.content)})
		}
		limits = append(limits, limit{name: kind.query + " configurations", most: 1000,
			beyond: "TooManyConfigurations", slow: true,
			send: func(s *site, n int) (got answer) {
				// Add configurations to those that exist, until there are n.
				existingIDs := s.pages("/big?"+kind.query, "NextContinuationToken", "<Id>")
				for i := len(existingIDs); i < n; i++ {
					got = put(s, i)
				}
				return got
			},
			has: func(s *site, _ answer) int {
				all := strings.Join(s.pages("/big?"+kind.query, "NextContinuationToken", "<Id>"), "")
				return countParts(all, func(i int) string { return element("Prefix", filled(i, "p", 1024)) })
			}})
	}
	return limits
}

// pages reads all pages of the list at target, and returns its items. The argument start is the
// text that comes before each item. An item reaches from one occurrence of it to the next.
// tokenElement names the XML element that has the token for the next page.
func (s *site) pages(target, tokenElement, start string) (items []string) {
	s.t.Helper()
	for query := ""; ; {
		page := s.want(200, "", ask{method: "GET", target: target + query})
		items = append(items, strings.Split(page.body, start)[1:]...)
		token := page.between(tokenElement)
		if token == "" {
			return items
		}
		query = "&continuation-token=" + url.QueryEscape(token)
	}
}

// inParallel calls do for the numbers from 0 to n-1.
func inParallel(t testing.TB, n int, do func(i int) error) {
	var workers errgroup.Group
	workers.SetLimit(32)
	for i := range n {
		workers.Go(func() error { return do(i) })
	}
	must.Succeed(t, workers.Wait())
}

// metadataBytes returns the size of the user metadata of the object big/key. As in S3, it counts
// the values, and the names without their prefix.
func metadataBytes(s *site, _ answer) (n int) {
	for name, values := range s.want(200, "", ask{method: "HEAD", target: "/big/key"}).header {
		if name, ok := strings.CutPrefix(name, "X-Amz-Meta-"); ok {
			n += len(name) + len(values[0])
		}
	}
	return n
}

// objectLimits are the limits of objects and of requests, as opposed to those of bucket settings.
var objectLimits = []limit{
	{name: "key bytes, in each name of a listing", most: 1024, beyond: "KeyTooLongError",
		send: func(s *site, n int) answer {
			key := strings.Repeat("%22", n-1)
			s.do(ask{method: "PUT", target: "/big/" + key + "a"})
			return s.do(ask{method: "PUT", target: "/big/" + key + "b"})
		},
		has: func(s *site, _ answer) int {
			prefix := strings.Repeat("%22", 1023)
			keys := s.pages("/big?list-type=2&max-keys=1&encoding-type=url&prefix="+prefix+"&start-after="+prefix+
				"0&delimiter="+strings.Repeat("%3C", 1024), "NextContinuationToken", "<Key>")
			// The last key ends in "b", which Cut removes, so one byte is added to the length.
			last, _, _ := strings.Cut(keys[len(keys)-1], "b</Key>")
			return len(must.Get(url.PathUnescape(last))) + 1
		}},
	{name: "metadata bytes", most: 2 << 10, beyond: "MetadataTooLarge", has: metadataBytes,
		send: func(s *site, n int) answer {
			return s.do(ask{method: "PUT", target: "/big/key",
				header: []string{"X-Amz-Meta-A: " + strings.Repeat("v", n-1)}})
		}},
	// Amazon limits a request's headers to 8 KB, which is room for fewer than 400 signed headers.
	// So a gateway that accepts 400 accepts whatever Amazon does.
	{name: "signed headers", most: 400,
		send: func(s *site, n int) answer {
			return s.do(ask{method: "PUT", target: "/big/key", header: strings.Fields(times(n, func(i int) string {
				return fmt.Sprintf("X-Amz-Meta-%03d ", i)
			}))})
		},
		has: func(s *site, a answer) int { return metadataBytes(s, a) / len("000") }},
	{name: "metadata in the parameters of a presigned URL", most: 400,
		send: func(s *site, n int) answer {
			r := s.request(ask{method: "PUT", target: "/big/key?X-Amz-Expires=604800" + times(n, func(i int) string {
				return fmt.Sprintf("&x-amz-meta-%03d=v", i)
			})})
			signed, _, err := signer().PresignHTTP(s.t.Context(), credentials(&s.alice), r, "UNSIGNED-PAYLOAD", "s3",
				"us-east-1", time.Now())
			must.Succeed(s.t, err)
			_, r.URL.RawQuery, _ = strings.Cut(signed, "?")
			return s.send(r)
		},
		has: func(s *site, a answer) int { return metadataBytes(s, a) / len("000v") }},
	{name: "redirect bytes", most: 2 << 10, beyond: "InvalidRedirectLocation",
		send: func(s *site, n int) answer {
			return s.do(ask{method: "PUT", target: "/big/key",
				header: []string{"X-Amz-Website-Redirect-Location: " + strings.Repeat("/", n)}})
		},
		has: func(s *site, _ answer) int {
			return len(s.do(ask{method: "HEAD", target: "/big/key"}).header.Get("X-Amz-Website-Redirect-Location"))
		}},
	{name: "object tags in a header", most: 10, beyond: "InvalidTag",
		send: func(s *site, n int) answer {
			return s.do(ask{method: "PUT", target: "/big/key", header: []string{"X-Amz-Tagging: " +
				times(n, func(i int) string { return filled(i, "t", 128) + "=" + filled(i, "%2F", 256) + "&" })}})
		},
		has: func(s *site, _ answer) int { return s.count("/big/key?tagging", strings.Repeat("/", 252)) }},
	{name: "object tags in a document", most: 10, beyond: "InvalidTag",
		send: func(s *site, n int) answer {
			// Create a version. The condition If-None-Match always holds, because all versions are
			// empty, and so never have the ETag of "x".
			s.want(200, "", ask{method: "PUT", target: "/big/key", header: []string{"If-None-Match: " + etagOf("x")}})
			got := s.do(ask{method: "PUT", target: "/big/key?tagging",
				body: element("Tagging", element("TagSet", longestTags(n, "鍵")))})
			// If the tags were refused, delete the new version, so that the version with the
			// accepted tags is current again.
			if got.status != 200 {
				id := s.do(ask{method: "HEAD", target: "/big/key"}).header.Get("X-Amz-Version-Id")
				s.want(204, "", ask{method: "DELETE", target: "/big/key?versionId=" + id})
			}
			return got
		},
		has: func(s *site, _ answer) int { return s.count("/big/key?tagging", strings.Repeat("鍵", 252)) }},
	{name: "bytes of a form before its file", most: 20_000,
		send: func(s *site, n int) answer {
			s.want(200, "", ask{method: "PUT", target: "/big?acl", header: []string{"X-Amz-Acl: public-read-write"}})
			const start = "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nkey\r\n" +
				"--b\r\nContent-Disposition: form-data; name=\"x-ignore-a\"\r\n\r\n"
			const file = "\r\n--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\n"
			return s.do(ask{method: "POST", target: "/big", anonymous: true,
				body:   start + strings.Repeat("v", n-len(start+file)) + file + strconv.Itoa(n) + "\r\n--b--\r\n",
				header: []string{"Content-Type: multipart/form-data; boundary=b"}})
		},
		has: func(s *site, _ answer) int {
			return must.Get(strconv.Atoi(s.want(200, "", ask{method: "GET", target: "/big/key"}).body))
		}},
	{name: "keys of DeleteObjects", most: 1000, beyond: "MalformedXML", send: deleteLongestKeys,
		has: func(s *site, taken answer) int {
			return strings.Count(taken.body, "<Deleted>") - s.count("/big?versions", "<Version>")
		}},
	{name: "parts with the longest checksums", most: cluster.MaxParts, beyond: "MalformedXML", slow: true,
		send: completeLargestObject,
		has: func(s *site, _ answer) int {
			last := s.want(206, "", ask{method: "HEAD", target: "/big/key?partNumber=10000"})
			_, size, _ := strings.Cut(last.header.Get("Content-Range"), "/")
			return must.Get(strconv.Atoi(size)) / cluster.MaxPutBytes
		}},
	{name: "buckets on a page", most: 10_000, beyond: "InvalidArgument", slow: true,
		send: func(s *site, n int) answer {
			if n == 10_000 {
				inParallel(s.t, n+1, func(i int) error {
					b := cluster.Bucket{Name: fmt.Sprintf("l%062d", i), ID: cluster.BucketID(i + 1), Owner: s.alice.ID}
					_, err := must.Get(s.topology.NameServerOfBucket(b.Name)).CreateBucket(s.t.Context(), b)
					return err
				})
			}
			return s.do(ask{method: "GET", target: "/?prefix=l&max-buckets=" + strconv.Itoa(n)})
		},
		has: func(_ *site, taken answer) int { return strings.Count(taken.body, "<BucketArn>arn:aws:s3:::l") }},
}

// deleteLongestKeys sends a DeleteObjects for n versions, with every possible condition. The keys
// have the greatest length, and consist of quotes, which take 6 bytes each in XML. It creates the
// versions only if n is within the limit of 1,000 keys.
func deleteLongestKeys(s *site, n int) answer {
	objects := make([]string, n)
	inParallel(s.t, n, func(i int) error {
		key := filled(i, `"`, 1024)
		conditions := ""
		if n <= 1000 {
			target := "/big/" + url.PathEscape(key)
			s.want(200, "", ask{method: "PUT", target: target, body: "x"})
			h := s.want(200, "", ask{method: "HEAD", target: target}).header
			conditions = element("VersionId", h.Get("X-Amz-Version-Id")) + element("ETag", escaped(h.Get("ETag"))) +
				element("LastModifiedTime", h.Get("Last-Modified")) + element("Size", "1")
		}
		objects[i] = element("Object", element("Key", strings.ReplaceAll(key, `"`, "&quot;"))+conditions)
		return nil
	})
	body := element("Delete", strings.Join(objects, "\n"))
	return s.do(ask{method: "POST", target: "/big?delete", body: body, header: []string{md5Header(body)}})
}

func escaped(text string) string {
	var b strings.Builder
	must.Do(xml.EscapeText(&b, []byte(text)))
	return b.String()
}

// completeLargestObject completes a multipart upload of n parts with 5 GiB each. It writes the
// records of the parts directly to the name server, so their bytes do not exist.
func completeLargestObject(s *site, n int) answer {
	ctx := s.t.Context()
	id := s.want(200, "", ask{method: "POST", target: "/big/key?uploads",
		header: []string{"X-Amz-Checksum-Algorithm: SHA512"}}).between("UploadId")
	b := must.Get(must.Get(s.topology.NameServerOfBucket("big")).GetBucket(ctx, "big"))
	keys := must.Get(s.topology.KeysFor(b.ID, "key"))
	upload := must.Get(cluster.ParseUploadID(id))
	sum := sha512.Sum512(nil)
	// For too many parts, store none, and only send the request that lists them.
	if n <= cluster.MaxParts {
		inParallel(s.t, n, func(i int) error {
			// The link names an object that does not exist. A name server accepts a link only if a
			// guard protects it.
			link := cluster.Link{Server: s.cluster.Volume.Objects()[0], Object: cluster.NewObjectID()}
			guard := cluster.Guard{Bucket: b.ID, Key: "key", Content: link, Timeout: time.Hour}
			if err := keys.Guard(ctx, guard); err != nil {
				return err
			}
			return keys.PutPart(ctx, b.ID, "key", upload, cluster.Part{Number: int32(i + 1), Size: cluster.MaxPutBytes,
				Content: link, ETag: emptyMD5, Modified: time.Now(),
				Checksum: cluster.Checksum{Algorithm: cluster.ChecksumSHA512, Value: sum[:]}})
		})
	}
	return s.do(ask{method: "POST", target: "/big/key?uploadId=" + id, body: element("CompleteMultipartUpload",
		times(n, func(i int) string {
			return element("Part", element("ChecksumSHA512", base64.StdEncoding.EncodeToString(sum[:]))+
				element("ETag", "&quot;"+emptyMD5+"&quot;")+element("PartNumber", strconv.Itoa(i+1)))
		}))})
}
