package gateway

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/internal/testkit/must"
)

// sdkRequest is an example request of an operation, as the AWS SDK for Go sends it.
type sdkRequest struct {
	name, method, path string
	query              query
	headers            []string // only the names of the headers
}

// operationsOfTheSDK reads the example requests that the AWS SDK keeps for its own tests. They have
// every header and parameter of Amazon's API, so an update of the SDK in go.mod reveals what Amazon
// has added to S3.
func operationsOfTheSDK(t *testing.T) (all []sdkRequest) {
	t.Helper()
	const sdk = "github.com/aws/aws-sdk-go-v2/service/s3"
	dir, err := exec.Command("go", "list", "-find", "-f", "{{.Dir}}", sdk).Output()
	must.Succeed(t, err)
	files, err := filepath.Glob(strings.TrimSpace(string(dir)) + "/request_snapshot/*.request.snap")
	must.Succeed(t, err)
	for _, file := range files {
		op := readSnapshot(t, file)
		// These two operations go to other endpoints than S3's.
		if op.name != "WriteGetObjectResponse" && op.name != "ListDirectoryBuckets" {
			all = append(all, op)
		}
	}
	if len(all) < 100 {
		t.Fatalf("found only %d operations", len(all))
	}
	return all
}

// readSnapshot reads one example request of the AWS SDK. The file has a line with the method and
// the target, an empty line, and the headers. readSnapshot leaves out the headers of user metadata.
func readSnapshot(t *testing.T, file string) (op sdkRequest) {
	t.Helper()
	text, err := os.ReadFile(file)
	must.Succeed(t, err)
	lines := strings.Split(string(text), "\n")
	method, target, _ := strings.Cut(lines[0], " ")
	path, parameters, _ := strings.Cut(target, "?")
	op = sdkRequest{name: strings.TrimSuffix(filepath.Base(file), ".request.snap"), method: method, path: path}
	op.query, err = parseQuery(parameters)
	must.Succeed(t, err)
	for _, line := range lines[2:] {
		name, _, isHeader := strings.Cut(line, ": ")
		if !isHeader {
			break
		}
		if !strings.HasPrefix(name, "X-Amz-Meta-") {
			op.headers = append(op.headers, name)
		}
	}
	return op
}

// call routes the example request with all its query parameters, and returns the resulting call.
func (m *sdkRequest) call() (*call, error) {
	c := &call{r: &http.Request{Method: m.method, Header: http.Header{}}, query: m.query}

	// The examples name their bucket in the host, so the path has only the object's key.
	if m.name != "ListBuckets" {
		c.bucket = "box"
	}
	if m.path != "/" {
		c.key = "key"
	}
	if slices.Contains(m.headers, "X-Amz-Copy-Source") {
		c.r.Header.Set("X-Amz-Copy-Source", "box/other")
	}
	var err error
	c.op, err = routes.find(c.r, c.address, c.query)
	return c, err
}

// TestOperationsOfTheSDK checks that no operation of S3 reaches the handler of another one. That
// could happen to an operation that the table of operations lacks: a DELETE of an unknown
// sub-resource could be routed to DeleteObject.
func TestOperationsOfTheSDK(t *testing.T) {
	t.Parallel()
	for _, m := range operationsOfTheSDK(t) {
		c, err := m.call()
		if err != nil {
			t.Errorf("%s is taken for %s, %v: add a row to operations", m.name, c.op, err)
			continue
		}
		if c.op.handle == nil {
			continue // The gateway answers NotImplemented, which does no harm.
		}
		if c.op.name != m.name {
			t.Errorf("%s is taken for %s: add a row to operations", m.name, c.op)
			continue
		}
		if err := c.checkRequest(); err != nil {
			t.Errorf("%s with its parameters: %v", m.name, err)
		}
	}
}

// TestHeadersOfTheSDK checks that the gateway either supports or refuses each header that the AWS
// SDK can send with an operation. No header may be ignored silently.
func TestHeadersOfTheSDK(t *testing.T) {
	t.Parallel()
	// ofReads has the headers that are supported in read-only operations. ofContent has the headers
	// that describe the body of a write.
	ofReads := set("If-Match", "If-Modified-Since", "If-None-Match", "If-Unmodified-Since", "Range",
		"X-Amz-Checksum-Mode", "X-Amz-Expected-Bucket-Owner", "X-Amz-Max-Parts", "X-Amz-Object-Attributes",
		"X-Amz-Optional-Object-Attributes", "X-Amz-Part-Number-Marker", "X-Amz-Request-Payer",
		objectkey.ObjectHeaders.Algorithm, objectkey.ObjectHeaders.Key, objectkey.ObjectHeaders.MD5)
	ofContent := set("Content-Length", "Content-Md5")
	for _, h := range systemHeaders {
		ofContent[h.canonical] = true
	}
	for _, m := range operationsOfTheSDK(t) {
		c, err := m.call()
		if err != nil || c.op.handle == nil {
			continue
		}
		for _, name := range m.headers {
			// writeHeaders says which writing operations support a header.
			rule, listed := writeHeaders[name]
			_, isChecksum := s3.ChecksumOfHeader(strings.ToLower(name))
			isSupported := ofReads[name]
			if c.writes() {
				isAllowedHere := listed && rule.in(m.name)
				isSupported = isAllowedHere || isChecksum || ofContent[name]
			}
			isRefused := slices.Contains(refusedHeaders, name)
			// Each header must be exactly one of the two: supported or refused.
			if isSupported == isRefused {
				t.Errorf("%s of %s: carry it out and add it to writeHeaders, or add it to refusedHeaders", name, m.name)
			}
		}
	}
}
