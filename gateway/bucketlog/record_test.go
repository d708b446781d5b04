package bucketlog

import (
	"strings"
	"testing"
	"time"
)

// TestSamples writes the lines that Amazon publishes (S3 User Guide, "Amazon S3 server access log
// format"), except the ARN of an access point and the region of the caller.
func TestSamples(t *testing.T) {
	t.Parallel()
	const owner = "79a59df900b949e55d96a1e698fbacedfd6e09d98eacf8f8d5218e7cd47ef2be"
	sample := func(at time.Time, request, operation, hostID, cipher string, e Exchange) Record {
		e.UserAgent = "S3Console/0.4"
		return Record{Owner: owner, Bucket: "amzn-s3-demo-bucket1", Time: at, RemoteIP: "192.0.2.3",
			Requester: owner, RequestID: request, Operation: operation, Status: 200, Size: -1, HostID: hostID,
			Signature: "SigV4", Cipher: cipher, AuthType: "AuthHeader",
			Host: "amzn-s3-demo-bucket1.s3.us-west-1.amazonaws.com", TLS: "TLSV1.2", Exchange: &e}
	}
	const gcm = "ECDHE-RSA-AES128-GCM-SHA256"
	first := time.Date(2019, 2, 6, 0, 0, 38, 0, time.UTC)
	versioning := sample(first, "3E57427F3EXAMPLE", "REST.GET.VERSIONING",
		"s9lzHYrFp76ZVxRcpX9+5cjAnEH2ROuNkd2BHfIa6UkFVdtjf5mKR3/eTPFvsiP/XV/VLi31234=", gcm,
		Exchange{RequestURI: "GET /amzn-s3-demo-bucket1?versioning HTTP/1.1", Sent: 113, Total: 7 * time.Millisecond})
	versioning.ByACL = true
	logging := sample(first, "891CE47D2EXAMPLE", "REST.GET.LOGGING_STATUS",
		"9vKBE6vMhrNiWHZmb2L0mXOcqPGzQOI5XLnCtZNPxev+Hf+7tpT6sxDwDty4LHBUOZJG96N1234=", gcm,
		Exchange{RequestURI: "GET /amzn-s3-demo-bucket1?logging HTTP/1.1", Sent: 242, Total: 11 * time.Millisecond})
	policy := sample(first, "A1206F460EXAMPLE", "REST.GET.BUCKETPOLICY",
		"BNaBsXZQQDbssi6xMBdBU2sLt+Yf5kZDmeBUP35sFoKa3sLLeMC78iwEIWxs99CRUrbS4n11234=", gcm,
		Exchange{RequestURI: "GET /amzn-s3-demo-bucket1?policy HTTP/1.1", Sent: 297, Total: 38 * time.Millisecond})
	policy.Status = 404
	policy.Error = "NoSuchBucketPolicy"
	policy.ByACL = true
	put := sample(first.Add(79*time.Second), "DD6CC733AEXAMPLE", "REST.PUT.OBJECT",
		"10S62Zv81kBW7BB6SX4XJ48o6kpcl6LPwEoizZQQxJd5qDSCTLX0TgS37kYUBKQW3+bPdrg1234=", "ECDHE-RSA-AES128-SHA",
		Exchange{RequestURI: "PUT /amzn-s3-demo-bucket1/s3-dg.pdf HTTP/1.1", Total: 41754 * time.Millisecond,
			TurnAround: 28 * time.Millisecond})
	put.Key = "s3-dg.pdf"
	put.Size = 4406583
	var got []byte
	for _, r := range []Record{versioning, logging, policy, put} {
		got = r.Append(got)
	}
	want := strings.ReplaceAll(`OWNER amzn-s3-demo-bucket1 [06/Feb/2019:00:00:38 +0000] 192.0.2.3 OWNER 3E57427F3EXAMPLE REST.GET.VERSIONING - "GET /amzn-s3-demo-bucket1?versioning HTTP/1.1" 200 - 113 - 7 - "-" "S3Console/0.4" - s9lzHYrFp76ZVxRcpX9+5cjAnEH2ROuNkd2BHfIa6UkFVdtjf5mKR3/eTPFvsiP/XV/VLi31234= SigV4 ECDHE-RSA-AES128-GCM-SHA256 AuthHeader amzn-s3-demo-bucket1.s3.us-west-1.amazonaws.com TLSV1.2 - Yes -
OWNER amzn-s3-demo-bucket1 [06/Feb/2019:00:00:38 +0000] 192.0.2.3 OWNER 891CE47D2EXAMPLE REST.GET.LOGGING_STATUS - "GET /amzn-s3-demo-bucket1?logging HTTP/1.1" 200 - 242 - 11 - "-" "S3Console/0.4" - 9vKBE6vMhrNiWHZmb2L0mXOcqPGzQOI5XLnCtZNPxev+Hf+7tpT6sxDwDty4LHBUOZJG96N1234= SigV4 ECDHE-RSA-AES128-GCM-SHA256 AuthHeader amzn-s3-demo-bucket1.s3.us-west-1.amazonaws.com TLSV1.2 - - -
OWNER amzn-s3-demo-bucket1 [06/Feb/2019:00:00:38 +0000] 192.0.2.3 OWNER A1206F460EXAMPLE REST.GET.BUCKETPOLICY - "GET /amzn-s3-demo-bucket1?policy HTTP/1.1" 404 NoSuchBucketPolicy 297 - 38 - "-" "S3Console/0.4" - BNaBsXZQQDbssi6xMBdBU2sLt+Yf5kZDmeBUP35sFoKa3sLLeMC78iwEIWxs99CRUrbS4n11234= SigV4 ECDHE-RSA-AES128-GCM-SHA256 AuthHeader amzn-s3-demo-bucket1.s3.us-west-1.amazonaws.com TLSV1.2 - Yes -
OWNER amzn-s3-demo-bucket1 [06/Feb/2019:00:01:57 +0000] 192.0.2.3 OWNER DD6CC733AEXAMPLE REST.PUT.OBJECT s3-dg.pdf "PUT /amzn-s3-demo-bucket1/s3-dg.pdf HTTP/1.1" 200 - - 4406583 41754 28 "-" "S3Console/0.4" - 10S62Zv81kBW7BB6SX4XJ48o6kpcl6LPwEoizZQQxJd5qDSCTLX0TgS37kYUBKQW3+bPdrg1234= SigV4 ECDHE-RSA-AES128-SHA AuthHeader amzn-s3-demo-bucket1.s3.us-west-1.amazonaws.com TLSV1.2 - - -
`, "OWNER", owner)
	if string(got) != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// TestParts checks the lines for one key of a batch delete and for the source of a copy, which lack
// the fields of a whole request. The key has special characters.
func TestParts(t *testing.T) {
	t.Parallel()
	r := Record{Owner: "o", Bucket: "b", Time: time.Date(2026, 1, 2, 3, 4, 5, 0, time.FixedZone("", 3600)),
		RequestID: "id", Operation: "BATCH.DELETE.OBJECT", Key: "dir/a b+c%é", Status: 204, Size: -1, HostID: "host"}
	const front = "o b [02/Jan/2026:02:04:05 +0000] - - id "
	want := front + "BATCH.DELETE.OBJECT dir/a+b%2Bc%25%C3%A9 - 204 - - - - - - - - host - - - - - - - -\n"
	if got := string(r.Append(nil)); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
	// In the line for the source of a copy, the key is encoded twice.
	r.Operation = "REST.COPY.OBJECT_GET"
	r.Status = 200
	r.Size = 5
	want = front + "REST.COPY.OBJECT_GET dir/a%2Bb%252Bc%2525%25C3%25A9 - 200 - - 5 - - - - - host - - - - - - - -\n"
	if got := string(r.Append(nil)); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

// TestForgedLine checks that no text of a client can end its field or the line.
func TestForgedLine(t *testing.T) {
	t.Parallel()
	const evil = "a\" 200 - \"b\nc\x00é"
	r := Record{Bucket: evil, Key: evil, Version: evil, Host: evil,
		Exchange: &Exchange{RequestURI: evil, Referer: evil, UserAgent: evil}}
	line := string(r.Append(nil))
	fields := strings.Split(line, `"`)
	// Three quoted fields cut the line into seven pieces.
	if strings.Count(line, "\n") != 1 || len(fields) != 7 || fields[1] != "a%22 200 - %22b%0Ac%00%C3%A9" {
		t.Errorf("%q", line)
	}
	// Count the fields outside of quotes. The time counts as two, because it has a space.
	if n := len(strings.Fields(fields[0] + fields[2] + fields[4] + fields[6])); n != 25 {
		t.Errorf("%d fields in %q", n, line)
	}
}
