package main

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// client is a small S3 client that costs little CPU: it caches the signing key, keeps connections
// open, and reuses buffers.
type client struct {
	c      config
	http   *http.Client
	sent   atomic.Uint64 // how many requests were sent
	mu     sync.Mutex
	keyDay string // the day for which key is valid
	key    []byte // the cached signing key
}

func newClient(c config) *client {
	d := &net.Dialer{Timeout: 5 * time.Second}
	return &client{c: c, http: &http.Client{Transport: &http.Transport{DialContext: d.DialContext,
		TLSClientConfig: c.https.trust(), MaxIdleConns: 1024,
		MaxIdleConnsPerHost: 256, DisableCompression: true, WriteBufferSize: 64 << 10, ReadBufferSize: 64 << 10}}}
}

var copyBuffers = sync.Pool{New: func() any {
	b := make([]byte, 256<<10)
	return &b
}}

// do sends a request, and copies the body of the reply to w. It returns the size of that body. The
// query must be sorted and escaped, because it is signed as it is.
func (cl *client) do(ctx context.Context, method, path, query string, body []byte, w io.Writer) (int64, error) {
	// In a cluster, the method and the number of the request choose the gateway.
	target := cl.c.endpointFor(method, cl.sent.Add(1)) + path
	if query != "" {
		target += "?" + query
	}
	var rd io.Reader
	if body != nil {
		rd = bytes.NewReader(body)
	}
	req, err := http.NewRequestWithContext(ctx, method, target, rd)
	if err != nil {
		return 0, err
	}
	if query == "delete=" || query == "encryption=" { // these requests need a digest of their body
		sum := md5.Sum(body)
		req.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	return cl.send(req, query, body, w)
}

// get copies an object to w, and checks its size.
func (cl *client) get(ctx context.Context, path string, size int, w io.Writer) error {
	const noQuery = ""
	got, err := cl.do(ctx, "GET", path, noQuery, nil, w)
	if err == nil && got != int64(size) {
		return fmt.Errorf("GET %s gave %d bytes, want %d", path, got, size)
	}
	return err
}

// copyObject copies an object on the server.
func (cl *client) copyObject(ctx context.Context, from, to string) error {
	req, err := http.NewRequestWithContext(ctx, "PUT", cl.c.endpoint+to, nil)
	if err != nil {
		return err
	}
	req.Header.Set("X-Amz-Copy-Source", from)
	const noQuery = ""
	_, err = cl.send(req, noQuery, nil, io.Discard)
	return err
}

// putParts uploads an object in parts, with up to conns parts at a time.
func (cl *client) putParts(ctx context.Context, path string, body []byte, partSize, conns int) error {
	var reply bytes.Buffer
	if _, err := cl.do(ctx, "POST", path, "uploads=", nil, &reply); err != nil {
		return err
	}
	ids := elements(reply.Bytes(), "UploadId")
	if len(ids) != 1 {
		return fmt.Errorf("no upload id in %s", &reply)
	}
	upload := "uploadId=" + url.QueryEscape(ids[0])

	// Upload the parts. list gets the XML element with which the completion names each part.
	parts := slices.Collect(slices.Chunk(body, partSize))
	list := make([][]byte, len(parts))
	err := parallel(conns, len(parts), func(i int) error {
		part := parts[i]
		query := fmt.Sprintf("partNumber=%d&%s", i+1, upload)
		req, err := http.NewRequestWithContext(ctx, "PUT", cl.c.endpoint+path+"?"+query, bytes.NewReader(part))
		if err != nil {
			return err
		}
		resp, err := cl.open(req, query, part)
		if err != nil {
			return err
		}
		resp.Body.Close()
		list[i] = fmt.Appendf(nil, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1,
			resp.Header.Get("ETag"))
		return nil
	})
	if err != nil {
		return err
	}

	// Complete the upload. S3 can report its failure in a reply with the status 200.
	document := fmt.Appendf(nil, "<CompleteMultipartUpload>%s</CompleteMultipartUpload>", slices.Concat(list...))
	reply.Reset()
	_, err = cl.do(ctx, "POST", path, upload, document, &reply)
	if err == nil && bytes.Contains(reply.Bytes(), []byte("<Error>")) {
		return fmt.Errorf("complete %s: %s", path, &reply)
	}
	return err
}

// send signs a request, sends it, and copies the body of the reply to w. query and body are those
// of req, and are needed for the signature.
func (cl *client) send(req *http.Request, query string, body []byte, w io.Writer) (int64, error) {
	resp, err := cl.open(req, query, body)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	buf := copyBuffers.Get().(*[]byte)
	defer copyBuffers.Put(buf)
	// The struct hides any ReadFrom method of w, with which CopyBuffer would ignore buf.
	return io.CopyBuffer(struct{ io.Writer }{w}, resp.Body, *buf)
}

// open signs a request and sends it. query and body are those of req, and are needed for the
// signature. A status of 300 or more is an error. Otherwise the caller must close the body of the
// reply.
func (cl *client) open(req *http.Request, query string, body []byte) (*http.Response, error) {
	select {
	case <-cl.c.interrupted:
		return nil, errInterrupted
	default:
	}
	cl.sign(req, query, body)
	resp, err := cl.http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= 300 {
		defer resp.Body.Close()
		msg, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
		return nil, fmt.Errorf("%s %s: %s: %s", req.Method, req.URL.Path, resp.Status, msg)
	}
	return resp, nil
}

// sign adds an AWS Signature Version 4 to a request.
func (cl *client) sign(req *http.Request, query string, body []byte) {
	now := time.Now().UTC()
	day := now.Format("20060102")
	stamp := now.Format("20060102T150405Z")
	payload := "UNSIGNED-PAYLOAD"
	if cl.c.sign == "signed" || len(body) == 0 {
		sum := sha256.Sum256(body)
		payload = hex.EncodeToString(sum[:])
	}
	req.Header.Set("X-Amz-Date", stamp)
	req.Header.Set("X-Amz-Content-Sha256", payload)

	// Build the canonical request. A CopyObject signs one more header than other requests.
	copyHeader := ""
	names := "host;x-amz-content-sha256;x-amz-date"
	if from := req.Header.Get("X-Amz-Copy-Source"); from != "" {
		copyHeader = "\nx-amz-copy-source:" + from
		names = "host;x-amz-content-sha256;x-amz-copy-source;x-amz-date"
	}
	canonical := req.Method + "\n" + req.URL.EscapedPath() + "\n" + query + "\nhost:" + req.URL.Host +
		"\nx-amz-content-sha256:" + payload + copyHeader +
		"\nx-amz-date:" + stamp + "\n\n" + names + "\n" + payload

	// Sign the hash of the canonical request.
	sum := sha256.Sum256([]byte(canonical))
	scope := day + "/us-east-1/s3/aws4_request"
	sig := hex.EncodeToString(mac(cl.signingKey(day),
		"AWS4-HMAC-SHA256\n"+stamp+"\n"+scope+"\n"+hex.EncodeToString(sum[:])))
	req.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+cl.c.access+"/"+scope+
		", SignedHeaders="+names+", Signature="+sig)
}

// signingKey returns the key of Signature Version 4 for a day. It derives the key only when the day
// changes.
func (cl *client) signingKey(day string) []byte {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.keyDay != day {
		key := []byte("AWS4" + cl.c.secret)
		for _, part := range []string{day, "us-east-1", "s3", "aws4_request"} {
			key = mac(key, part)
		}
		cl.key = key
		cl.keyDay = day
	}
	return cl.key
}

func mac(key []byte, s string) []byte {
	h := hmac.New(sha256.New, key)
	_, _ = io.WriteString(h, s)
	return h.Sum(nil)
}

// listAll reads all pages of a listing and returns the number of keys.
func (cl *client) listAll(ctx context.Context, bucket, prefix string) (int, error) {
	token := ""
	keys := 0
	for {
		q := "list-type=2&prefix=" + url.QueryEscape(prefix)
		if token != "" {
			q = "continuation-token=" + url.QueryEscape(token) + "&" + q
		}
		var buf bytes.Buffer
		if _, err := cl.do(ctx, "GET", bucket, q, nil, &buf); err != nil {
			return keys, err
		}
		// Count the keys without parsing. The client shares the machine with the server, and
		// encoding/xml would take more CPU time than the server does.
		keys += bytes.Count(buf.Bytes(), []byte("<Key>"))
		_, rest, more := bytes.Cut(buf.Bytes(), []byte("<NextContinuationToken>"))
		if !more {
			return keys, nil
		}
		next, _, _ := bytes.Cut(rest, []byte("<"))
		token = html.UnescapeString(string(next))
	}
}
