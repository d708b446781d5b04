package s3

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// expensive returns the requests of TestCosts, and creates the buckets and objects that they need.
func (s *site) expensive() []expensive {
	for _, name := range []string{"box", "deleted", "ruled"} {
		s.bucket(name)
	}
	return slices.Concat(s.expensiveListings(), s.expensiveDocuments(), s.expensivePolicies(), s.expensiveHeaders())
}

func expensiveGet(name, target string, header ...string) expensive {
	return expensive{name: name, method: "GET", target: target, header: header, status: 200}
}

const emptyMD5 = "d41d8cd98f00b204e9800998ecf8427e"

// expensiveListings returns the most expensive listings, and fills the buckets that they list. It
// also returns the completion of an upload with the largest number of parts.
func (s *site) expensiveListings() []expensive {
	ctx := s.t.Context()
	now := time.Now()
	createObject := func(keys cluster.Keys, b cluster.BucketID, key string) error {
		_, err := keys.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: b,
			Entry: cluster.Entry{Key: key, Owner: s.alice.ID, ETag: emptyMD5, Modified: now}})
		return err
	}
	const markers = 60_000
	s.fill("deleted", markers, func(i int) string { return fmt.Sprintf("%05d", i) }, s.deleteKey)
	s.fill("box", 2000, func(i int) string { return fmt.Sprintf("%04d/%s", i, strings.Repeat("a", 1000)) },
		createObject)

	// The keys of "long" are on one name server, and those of "spread" on two.
	s.bucketOn(1, "long")
	s.bucketOn(2, "spread")
	// XML escapes each "&" in these keys with five characters.
	s.fill("long", 2000, func(i int) string { return fmt.Sprintf("%04d", i) + strings.Repeat("&", 1020) }, createObject)
	inDirectories := func(i int) string { return fmt.Sprintf("%04d/", i) + strings.Repeat("&", 1000) }
	s.fill("long", 2000, inDirectories, s.startUpload)
	s.fill("spread", 2000, inDirectories, createObject)
	s.fill("spread", 2000, inDirectories, s.startUpload)
	s.want(200, "", ask{method: "PUT", target: "/long?acl", header: []string{"X-Amz-Acl: public-read"}})

	// This upload gets all possible parts. A channel hands their numbers to fill's goroutines.
	upload := s.want(200, "", ask{method: "POST", target: "/box/parts?uploads"}).between("UploadId")
	id, err := cluster.ParseUploadID(upload)
	must.Succeed(s.t, err)
	numbers := make(chan int32, cluster.MaxParts)
	for i := range cluster.MaxParts {
		numbers <- int32(i) + 1
	}
	s.fill("box", cluster.MaxParts, func(int) string { return "parts" },
		func(keys cluster.Keys, b cluster.BucketID, key string) error {
			return keys.PutPart(ctx, b, key, id, cluster.Part{Number: <-numbers, Modified: now, ETag: emptyMD5})
		})
	etags := append(slices.Repeat([]string{emptyMD5}, cluster.MaxParts-1), "wrong")

	page := expensiveGet("page for a browser: the longest keys", "/long", "Accept: text/html")
	page.anonymous = true
	merged := func(name, query string) expensive {
		e := expensiveGet(name+": long keys on two name servers", "/spread"+query)
		e.merges = true
		return e
	}
	allDeleted := func(name, query string) expensive {
		e := expensiveGet(name, "/deleted"+query)
		e.markers = markers
		e.shows = "<IsTruncated>false</IsTruncated>"
		return e
	}
	return []expensive{
		allDeleted("ListObjects: all keys are deleted", ""),
		allDeleted("ListObjectsV2: all keys are deleted, with a delimiter", "?list-type=2&delimiter=0"),
		expensiveGet("ListObjectVersions: delete markers", "/deleted?versions"),
		expensiveGet("ListObjects: the longest keys", "/long"),
		expensiveGet("ListObjectsV2: the longest keys, URL-encoded", "/long?list-type=2&encoding-type=url"),
		expensiveGet("ListObjects: common prefixes of long keys", "/box?delimiter=/"),
		expensiveGet("ListObjectVersions: the longest keys", "/long?versions"),
		expensiveGet("ListMultipartUploads: the longest keys", "/long?uploads"),
		merged("ListObjects", ""),
		merged("ListObjectVersions", "?versions"),
		merged("ListMultipartUploads", "?uploads"),
		expensiveGet("ListParts: 1,000 of 10,000", "/box/parts?uploadId="+upload),
		page,
		{name: "CompleteMultipartUpload: the last of 10,000 parts is wrong", status: 400, code: "InvalidPart",
			ask: ask{method: "POST", target: "/box/parts?uploadId=" + upload, body: completeXML(etags...)}},
	}
}

// expensiveDocuments returns requests with the XML documents that cost the most to parse. All of
// them fail, so they store nothing.
func (s *site) expensiveDocuments() []expensive {
	// send returns a case whose document must be refused with status 400 and this error code.
	send := func(name, method, target, body, code string) expensive {
		return expensive{name: name, status: 400, code: code,
			ask: ask{method: method, target: target, body: body, header: []string{md5Header(body)}}}
	}
	const malformed = "MalformedXML"
	// full returns a document whose root contains about size bytes of copies of one element.
	full := func(root, element string, size int) string {
		return "<" + root + ">" + strings.Repeat(element, size/len(element)) + "</" + root + ">"
	}
	// The variable "parts" completes an upload with the most parts, each with an ETag and a
	// checksum.
	etags := slices.Repeat([]string{"&quot;" + emptyMD5 + "&quot;"}, cluster.MaxParts)
	parts := strings.ReplaceAll(completeXML(etags...), "</ETag>",
		"</ETag><ChecksumSHA256>47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=</ChecksumSHA256>")
	tags := ""
	for i := range 10 {
		tags += fmt.Sprintf("<Tag><Key>%d</Key><Value>b</Value></Tag>", i)
	}
	rule := "<Rule><Filter><And><Prefix>" + strings.Repeat("x", 400) + "</Prefix>" + tags + "</And></Filter>" +
		"<Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>"
	manyTags := "<Rule><Filter><And>" + strings.Repeat("<Tag/>", 1000) + "</And></Filter></Rule>"
	// The variable "unknown" is the target of an upload that does not exist.
	unknown := "/box/none?uploadId=" + strings.Repeat("0", 32)
	return []expensive{
		send("DeleteObjects: 150,000 keys", "POST", "/ruled?delete", full("Delete", "<Object><a/></Object>", 3_100_000),
			malformed),
		send("DeleteObjects: attributes", "POST", "/ruled?delete",
			full("Delete", "<a "+strings.Repeat(`b="" `, 10_000)+"/>", 3_100_000), malformed),
		send("DeleteObjects: comments", "POST", "/ruled?delete", full("Delete", "<!---->", 3_100_000), malformed),
		{name: "CompleteMultipartUpload: 10,000 parts with checksums",
			ask: ask{method: "POST", target: unknown, body: parts}, status: 404, code: "NoSuchUpload"},
		send("CompleteMultipartUpload: empty parts", "POST", unknown,
			full("CompleteMultipartUpload", "<Part/>", 4_100_000), malformed),
		// The 1,000 rules are allowed. The element after the root makes the document malformed.
		send("PutBucketLifecycleConfiguration: 1,000 rules with 10 tags", "PUT", "/ruled?lifecycle",
			full("LifecycleConfiguration", rule, 1000*len(rule))+"<End/>", malformed),
		send("PutBucketLifecycleConfiguration: 160,000 tags", "PUT", "/ruled?lifecycle",
			full("LifecycleConfiguration", manyTags, 1_000_000), malformed),
		send("PutBucketCors: empty rules", "PUT", "/ruled?cors", full("CORSConfiguration", "<CORSRule/>", 65_000),
			malformed),
		send("PutBucketReplication: empty rules", "PUT", "/ruled?replication",
			full("ReplicationConfiguration", "<Rule/>", 65_000), malformed),
	}
}

// longPolicy returns a Deny policy that repeats value between before and after, as often as fits
// into the 20 KiB that a policy may have. A "#" in value is replaced with the number of the
// repetition.
func longPolicy(before, value, after string) string {
	var b strings.Builder
	b.WriteString(`{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*",` + before)
	// The 3 bytes leave room for the comma, and for the three digits that replace one "#".
	for i := 0; b.Len()+len(value)+len(after)+3 < 20<<10; i++ {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(strings.ReplaceAll(value, "#", fmt.Sprintf("%03d", i)))
	}
	return b.String() + after
}

// expensivePolicies returns the requests and bucket policies that cost the most to evaluate. It
// fills the bucket "ruled" with 1,000 objects that have the longest keys and ten tags each.
func (s *site) expensivePolicies() []expensive {
	long := strings.Repeat("a", 1020)
	for i := range 1000 {
		s.want(200, "", ask{method: "PUT", target: fmt.Sprintf("/ruled/%04d", i) + long,
			header: []string{"X-Amz-Tagging: a=1&b=2&c=3&d=4&e=5&f=6&g=7&h=8&i=9&j=0"}})
	}
	// deletes returns a case that sends DeleteObjects for 1,000 keys under the policy. Each key is
	// a number, followed by the argument key. The argument shows is a text that the reply must
	// contain.
	deletes := func(name, key, policy, shows string) expensive {
		var b strings.Builder
		for i := range 1000 {
			fmt.Fprintf(&b, "<Object><Key>%04d%s</Key></Object>", i, key)
		}
		body := "<Delete>" + b.String() + "</Delete>"
		return expensive{name: "DeleteObjects: " + name, policy: policy, status: 200, shows: shows,
			ask: ask{method: "POST", target: "/ruled?delete", body: body, header: []string{md5Header(body)}}}
	}
	// The constants keys, tags, readers and writers are the beginnings of statements. Each ends
	// where longPolicy inserts its list.
	const (
		denied  = "<Code>AccessDenied</Code>"
		keys    = `"Action":"s3:DeleteObject","Resource":[`
		tags    = `"Action":"s3:DeleteObject","Resource":"*","Condition":{"StringNotEquals":{`
		readers = `"Action":"s3:GetObject","Resource":"*","Condition":{"StringLike":{"aws:UserAgent":[`
		writers = `"Action":"s3:PutObject*","Resource":"*","Condition":{"StringLike":{"aws:UserAgent":[`
	)
	agent := "User-Agent: " + strings.Repeat("a", 30_000)
	return []expensive{
		deletes("1,000 escaped keys", strings.Repeat("&#x26;", 510), longPolicy(keys, `"*"`, "]}]}"), denied),
		deletes("1,000 keys and 600 patterns", long, longPolicy(keys, `"arn:aws:s3:::ruled/*aaaaab#*"`, "]}]}"),
			"<Code>SlowDown</Code>"),
		deletes("1,000 keys and 400 variables", long,
			longPolicy(keys, `"arn:aws:s3:::ruled/*${aws:UserAgent,'#'}*"`, "]}]}"), ""),
		deletes("1,000 keys and conditions for 600 tags", long,
			longPolicy(tags, `"s3:ExistingObjectTag/#":"a"`, "}}}]}"), denied),
		{name: "GetObject: 1,000 patterns for a header", status: 404, code: "NoSuchKey",
			policy: longPolicy(readers, `"*aaaaaaab#*"`, "]}}}]}"),
			ask:    ask{method: "GET", target: "/ruled/none", header: []string{agent}}},
		{name: "PutObject: 1,000 patterns for a header, with tags, ACL and lock", status: 503, code: "SlowDown",
			policy: longPolicy(writers, `"*aaaaaaab#*"`, "]}}}]}"),
			ask: ask{method: "PUT", target: "/ruled/none", header: []string{agent, "X-Amz-Tagging: a=b",
				"X-Amz-Acl: private", "X-Amz-Object-Lock-Mode: GOVERNANCE", "X-Amz-Object-Lock-Legal-Hold: ON"}}},
	}
}

// expensiveHeaders returns requests that are expensive because of their headers, their form fields,
// or the many rules of their bucket. It creates those buckets and rules.
func (s *site) expensiveHeaders() []expensive {
	// The bucket "box" gets 100 CORS rules with 15 patterns each.
	cors := "<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
	for i := range 15 {
		cors += fmt.Sprintf("<AllowedHeader>*%x</AllowedHeader>", i)
	}
	s.want(200, "", ask{method: "PUT", target: "/box?cors",
		body: "<CORSConfiguration>" + strings.Repeat(cors+"</CORSRule>", 100) + "</CORSConfiguration>"})

	// Fifty more buckets get 400 lifecycle rules each.
	var rules strings.Builder
	for i := range 400 {
		fmt.Fprintf(&rules, "<Rule><ID>%d</ID><Filter><Tag><Key>a</Key><Value>%d</Value></Tag></Filter>"+
			"<Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>", i, i)
	}
	for i := range 50 {
		s.bucket(fmt.Sprintf("bucket-%d", i))
		s.want(200, "", ask{method: "PUT", target: fmt.Sprintf("/bucket-%d?lifecycle", i),
			body: "<LifecycleConfiguration>" + rules.String() + "</LifecycleConfiguration>"})
	}
	s.want(200, "", ask{method: "PUT", target: "/bucket-0/key", body: "x"})

	var signed []string
	for i := range 90 {
		signed = append(signed, fmt.Sprintf("X-Amz-Meta-%d: %s", i, strings.Repeat("a ", 150)))
	}
	// In this preflight, each header but the last matches a pattern of every rule.
	asked := strings.Repeat(strings.Repeat("a", 200)+"e,", 127) + "x"
	// These are the fields of two forms: one with many conditions, and one with a key that repeats
	// the file's name.
	conditions := append(signV2(&s.alice, policy(time.Hour, inBox, anyKey,
		strings.Repeat(`["starts-with","$a",""],`, 500)+`{"b":"c"}`)), "key", "form")
	names := append(signV2(&s.alice, policy(time.Hour, inBox, anyKey)), "key", strings.Repeat("${filename}", 800))
	return []expensive{
		{name: "OPTIONS: 128 headers, 100 rules with 15 patterns", status: 403, code: "AccessForbidden",
			ask: ask{method: "OPTIONS", target: "/box/key", anonymous: true, header: []string{
				"Origin: https://a.example",
				"Access-Control-Request-Method: GET", "Access-Control-Request-Headers: " + asked}}},
		expensiveGet("ListBuckets: 50 buckets with 400 lifecycle rules", "/"),
		expensiveGet("GetObject: 400 lifecycle rules", "/bucket-0/key"),
		expensiveGet("GetObject: 8,000 ETags in If-Match", "/bucket-0/key",
			"If-Match: "+strings.Repeat(`"a",`, 8000)+"*"),
		expensiveGet("GetObject: 8,000 ranges", "/bucket-0/key", "Range: bytes="+strings.Repeat("0-0,", 8000)+"0-0"),
		expensiveGet("GetObject: 90 long signed headers", "/bucket-0/key", signed...),
		{name: "PostObject: 500 conditions", status: 403, code: "AccessDenied",
			ask: form{fields: conditions, file: "x"}.ask("/box")},
		{name: "PostObject: a long file name 800 times", status: 400, code: "MaxPostPreDataLengthExceededError",
			ask: form{fields: names, file: "x", filename: strings.Repeat("a", 8000)}.ask("/box")},
	}
}
