package gateway

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
)

// modelled is an operation as the SDK for Go sends it.
type modelled struct {
	name, method, path string
	query              query
	headers            []string
}

// operationsOfTheSDK reads the serializers of the SDK, which are generated from Amazon's model of
// the API. So a newer SDK in go.mod shows what S3 has got since.
func operationsOfTheSDK(t *testing.T) (all []modelled) {
	t.Helper()
	const sdk = "github.com/aws/aws-sdk-go-v2/service/s3"
	dir, err := exec.Command("go", "list", "-find", "-f", "{{.Dir}}", sdk).Output()
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), "serializers.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, code := range strings.Split(string(source), "\ntype awsRestxml_serializeOp")[1:] {
		after := func(prefix string) (found []string) {
			for _, m := range regexp.MustCompile(regexp.QuoteMeta(prefix)+`"([^"]*)"`).FindAllStringSubmatch(code, -1) {
				found = append(found, m[1])
			}
			return found
		}
		op := modelled{name: strings.Fields(code)[0], method: after("request.Method = ")[0],
			headers: after("locationName := ")}
		path, raw, _ := strings.Cut(after("SplitURI(")[0], "?")
		if op.query, err = parseQuery(raw); err != nil {
			t.Fatal(err)
		}
		for _, name := range after("SetQuery(") {
			op.query = append(op.query, param{name, "1"})
		}
		if op.path = path; op.name != "WriteGetObjectResponse" && op.name != "ListDirectoryBuckets" { // of other hosts
			all = append(all, op)
		}
	}
	if len(all) < 100 {
		t.Fatalf("found only %d operations", len(all))
	}
	return all
}

// call returns a request of the operation with all its parameters.
func (m *modelled) call() (*call, error) {
	c := &call{r: &http.Request{Method: m.method, Header: http.Header{}}, query: m.query}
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

// TestOperationsOfTheSDK: no operation of S3 reaches the handler of another one. Without a row, it
// is taken for the operation without its sub-resource, such as DeleteObject.
func TestOperationsOfTheSDK(t *testing.T) {
	t.Parallel()
	for _, m := range operationsOfTheSDK(t) {
		c, err := m.call()
		if err != nil || c.op.name != m.name && c.op.handle != nil {
			t.Errorf("%s is taken for %s, %v: add a row to operations", m.name, c.op, err)
		} else if err := c.checkRequest(); err != nil && c.op.handle != nil {
			t.Errorf("%s with its parameters: %v", m.name, err)
		}
	}
}

// TestHeadersOfTheSDK: each header of an operation is either carried out there, or refused.
func TestHeadersOfTheSDK(t *testing.T) {
	t.Parallel()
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
			rule, listed := writeHeaders[name]
			_, checksum := s3.ChecksumOfHeader(strings.ToLower(name))
			known := ofReads[name]
			if c.writes() {
				known = listed && rule.in(m.name) || checksum || ofContent[name]
			}
			if known == slices.Contains(refusedHeaders, name) {
				t.Errorf("%s of %s: carry it out and add it to writeHeaders, or add it to refusedHeaders", name, m.name)
			}
		}
	}
}
