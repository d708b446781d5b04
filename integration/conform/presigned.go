package conform

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// presigned sends the request as a presigned URL of Signature Version 4, which also signs the
// headers of the step. age says how long ago the URL was signed, and life for how long after that
// it is valid.
func (s step) presigned(age, life time.Duration) step {
	// The URL is signed when the step runs, with the keys of the step's sender. The request itself
	// is sent without an Authorization header.
	who := s.user
	s.prepare = func(site *Site, st *step, expand func(string) string) {
		path, query, _ := strings.Cut(expand(st.target), "?")
		req, err := http.NewRequest(st.method, site.Endpoint, nil) //nolint:noctx // only signed, never sent
		if err != nil {
			return // the step is sent without a signature, and so it fails
		}
		if query != "" {
			query += "&"
		}
		// The signer expects the host in an opaque URL.
		req.URL.Opaque = "//" + req.URL.Host + path
		req.URL.RawQuery = query + "X-Amz-Expires=" + strconv.Itoa(int(life/time.Second))
		for _, h := range st.header {
			name, value, _ := strings.Cut(expand(h), ": ")
			req.Header.Set(name, value)
		}

		// Keep the path as the step spells it, and keep its headers out of the query.
		u := site.user(who)
		signer := v4.NewSigner(func(o *v4.SignerOptions) {
			o.DisableURIPathEscaping = true
			o.DisableHeaderHoisting = true
		})
		keys := aws.Credentials{AccessKeyID: u.AccessKey, SecretAccessKey: u.SecretKey}
		signed, _, err := signer.PresignHTTP(context.Background(), keys, req, "UNSIGNED-PAYLOAD", "s3", "us-east-1",
			time.Now().Add(-age))
		if err == nil {
			_, query, _ = strings.Cut(signed, "?")
			st.target = path + "?" + query
		}
	}
	return s.by(nobody)
}

// presignedV2 sends the request as a presigned URL of Signature Version 2 that expires after life.
// The signature covers the x-amz-* parameters of the query as if they were headers.
func (s step) presignedV2(life time.Duration) step {
	// The URL is signed when the step runs, with the keys of the step's sender. The request itself
	// is sent without an Authorization header.
	who := s.user
	s.prepare = func(site *Site, st *step, expand func(string) string) {
		path, query, _ := strings.Cut(expand(st.target), "?")
		expires := strconv.FormatInt(time.Now().Add(life).Unix(), 10)
		var amz []string
		for p := range strings.SplitSeq(query, "&") {
			if name, value, _ := strings.Cut(p, "="); strings.HasPrefix(strings.ToLower(name), "x-amz-") {
				amz = append(amz, strings.ToLower(name)+":"+value+"\n")
			}
		}
		slices.Sort(amz)
		u := site.user(who)
		mac := hmac.New(sha1.New, []byte(u.SecretKey))
		// The two empty lines stand for Content-MD5 and Content-Type.
		mac.Write([]byte(st.method + "\n\n\n" + expires + "\n" + strings.Join(amz, "") + path))
		// Append the signature's parameters to the query. TrimPrefix drops the "&" if the query is
		// empty.
		st.target = path + "?" + strings.TrimPrefix(query+"&", "&") + "AWSAccessKeyId=" + u.AccessKey + "&Expires=" +
			expires + "&Signature=" + url.QueryEscape(base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	return s.by(nobody)
}

// presignedCases test presigned URLs of both signature versions. The two arguments of presigned are
// the age of a URL and its lifetime, which can be at most a week.
func presignedCases() section {
	const day = 24 * time.Hour
	return section{"presigned", []testCase{
		{"get", []step{
			put("/{b}/foo", "bar"),
			get("/{b}/foo").presigned(0, 100000*time.Second).shows("bar"),
			head("/{b}/foo").presigned(0, time.Hour),
			get("/{b}/foo?response-content-type=foo/bar&response-cache-control=no-cache").presigned(0, time.Hour).
				shows("bar").replyHeader("Content-Type: foo/bar", "Cache-Control: no-cache"),
			get("/{b}/foo").presigned(0, 0).fails(403, denied),
			get("/{b}/foo").presigned(0, -7*time.Second).fails(403, denied),
			get("/{b}/foo").presigned(0, 609901*time.Second).fails(403, denied),
			get("/{b}/foo").presigned(0, 7*day).shows("bar"),
			get("/{b}/foo").presigned(2*time.Hour, time.Hour).fails(403, denied),
			get("/{b}/foo").by(alt).presigned(0, time.Hour).fails(403, denied),
			get("/{b}/none").presigned(0, time.Hour).fails(404, "NoSuchKey"),
			get("/{c}/none").presigned(0, time.Hour).fails(404, "NoSuchBucket"),
			get("/{b}/foo").presignedV2(time.Hour).shows("bar"),
			get("/{b}/foo").presignedV2(-time.Hour).fails(403, denied),
			get("/{b}/foo").by(alt).presignedV2(time.Hour).fails(403, denied),
		}},
		{"put", []step{
			put("/{b}/foo", "bar").presigned(0, time.Hour),
			get("/{b}/foo").shows("bar"),
			put("/{b}/foo", "soup").presigned(0, -1000*time.Second).fails(403, denied),
			get("/{b}/foo").shows("bar"),
			put("/{b}/foo", "x").with("x-amz-acl: public-read").presigned(0, time.Hour),
			get("/{b}/foo").by(nobody).shows("x"),
			put("/{b}/foo", "x").with("x-amz-acl: private").presigned(0, time.Hour),
			get("/{b}/foo").by(nobody).fails(403, denied),
			put("/{b}/foo", "y").presignedV2(time.Hour),
			get("/{b}/foo").shows("y"),
			put("/{b}/foo", "y").presignedV2(-time.Hour).fails(403, denied),
			do("DELETE", "/{b}/foo").gives(204).presigned(0, time.Hour),
			get("/{b}/foo").fails(404, "NoSuchKey"),
		}},
		{"headers in the query", []step{
			put("/{b}/foo?x-amz-acl=public-read&X-Amz-Tagging=a%3D1&x-amz-meta-color=blue", "x").
				presigned(0, time.Hour),
			get("/{b}/foo").by(nobody).shows("x").replyHeader("x-amz-meta-color: blue"),
			head("/{b}/foo").replyHeader("x-amz-tagging-count: 1"),
			put("/{b}/v2?x-amz-acl=public-read&x-amz-meta-color=red", "x").presignedV2(time.Hour),
			get("/{b}/v2").by(nobody).shows("x").replyHeader("x-amz-meta-color: red"),
			put("/{b}/lock?x-amz-object-lock-legal-hold=ON", "x").presigned(0, time.Hour).fails(400, "InvalidRequest"),
			put("/{b}/copy?x-amz-copy-source={b}/foo", "").presigned(0, time.Hour).shows("<CopyObjectResult"),
			get("/{b}/copy").shows("x"),
			put("/{b}/sum?x-amz-sdk-checksum-algorithm=SHA256", "x").presigned(0, time.Hour),
			put("/{b}/sum?x-amz-sdk-checksum-algorithm=SHA256", "y").presignedV2(time.Hour),
			get("/{b}/sum").shows("y"),
			put("/{b}/foo?x-amz-acl=public-read", "x").with("x-amz-acl: private").presigned(0, time.Hour).
				fails(400, "InvalidRequest"),
			put("/{b}/foo?x-amz-acl=secret", "x").presigned(0, time.Hour).fails(400, "InvalidArgument"),
			put("/{b}/foo?x-amz-acl=private", "z"),
			// The server has ignored x-amz-acl in the query, because the PUT was not a presigned
			// URL.
			get("/{b}/foo").shows("z"),
		}},
		{"checksums in the query", checksumsInQuery()},
	}}
}

// checksumsInQuery tests presigned URLs with a checksum in their query, as the SDK for JavaScript
// creates them. By default the SDK puts in the checksum of an empty body, which the server must
// ignore. A checksum that the application has chosen must be verified.
func checksumsInQuery() []step {
	crc32 := algCRC32
	sha256 := algSHA256
	// param turns a header into a parameter of the query.
	param := func(header string) string {
		name, value, _ := strings.Cut(header, ": ")
		return name + "=" + url.QueryEscape(value)
	}
	ofEmptyBody := param(crc32.header(crc32.text(""))) + "&x-amz-sdk-checksum-algorithm=CRC32"

	// The checksum of an empty body is ignored with every algorithm.
	var steps []step
	for _, a := range algorithms {
		steps = append(steps, put("/{b}/k?"+param(a.header(a.text(""))), "x").presigned(0, time.Hour))
	}
	chosen := "/{b}/k?" + param(sha256.header(sha256.text("y")))
	return append(steps,
		// The object has got the default checksum, CRC64NVME, of its real content.
		get("/{b}/k").with("x-amz-checksum-mode: ENABLED").shows("x").
			replyHeader(algCRC64.header(algCRC64.text("x"))),

		// Any other checksum in the query is verified. The checksum of an empty body is verified
		// too if it comes in a header.
		put(chosen, "z").presigned(0, time.Hour).fails(400, "BadDigest"),
		put(chosen, "y").presigned(0, time.Hour).replyHeader(sha256.header(sha256.text("y"))),
		put("/{b}/k", "x").with(crc32.header(crc32.text(""))).presigned(0, time.Hour).fails(400, "BadDigest"),

		// The checksum of an empty body is ignored for a part too, even if the upload has another
		// algorithm.
		post("/{b}/k?uploads", "").save("u=UploadId"),
		put("/{b}/k?partNumber=1&uploadId={u}&"+ofEmptyBody, "x").presigned(0, time.Hour),
		post("/{b}/k?uploads", "").with("x-amz-checksum-algorithm: SHA256").save("u=UploadId"),
		put("/{b}/k?partNumber=1&uploadId={u}&"+ofEmptyBody, "x").presigned(0, time.Hour).
			replyHeader(sha256.header(sha256.text("x"))),
	)
}
