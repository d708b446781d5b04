//go:build linux

package nginx

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/internal/testkit/must"
)

// BenchmarkNginx compares HTTP and FastCGI between nginx and a gateway. The metric ms-nginx/op is
// the CPU time of nginx for each request. On a busy machine it varies less than the wall-clock
// time.
func BenchmarkNginx(b *testing.B) {
	for _, way := range []struct {
		name  string
		flags []string
	}{{"HTTP", nil}, {"FastCGI", []string{"--fastcgi"}}} {
		const withTLS = false
		p := startProxy(b, withTLS, way.flags)
		bucket := "bench"
		key := "k"
		c := p.client()
		_, err := c.CreateBucket(b.Context(), &s3.CreateBucketInput{Bucket: &bucket})
		must.Succeed(b, err)
		for _, size := range []int{1 << 10, 16 << 20} {
			body := bytes.Repeat([]byte("x"), size)

			// Use presigned URLs, so that the client spends no time on signatures.
			sign := s3.NewPresignClient(c)
			put, err := sign.PresignPutObject(b.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key})
			must.Succeed(b, err)
			get, err := sign.PresignGetObject(b.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
			must.Succeed(b, err)
			client := &http.Client{Transport: p.transport()}
			for _, r := range []struct{ method, url string }{{"PUT", put.URL}, {"GET", get.URL}} {
				b.Run(way.name+"/"+r.method+"/"+strconv.Itoa(size), func(b *testing.B) {
					b.SetBytes(int64(size))
					before := p.nginxCPU()
					for b.Loop() {
						var src io.Reader
						if r.method == "PUT" {
							src = bytes.NewReader(body)
						}
						req, err := http.NewRequestWithContext(b.Context(), r.method, r.url, src)
						must.Succeed(b, err)
						resp, err := client.Do(req)
						must.Succeed(b, err)
						if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != 200 {
							b.Fatalf("%s, %v", resp.Status, err)
						}
						_ = resp.Body.Close()
					}
					// nginxCPU counts in units of 10 ms.
					b.ReportMetric(float64(p.nginxCPU()-before)*10/float64(b.N), "ms-nginx/op")
				})
			}
		}
	}
}

// nginxCPU returns the CPU time of nginx's worker processes, in units of 10 ms.
func (p *proxy) nginxCPU() (ticks int) {
	p.t.Helper()
	pid := strconv.Itoa(p.nginx)
	children, err := os.ReadFile("/proc/" + pid + "/task/" + pid + "/children")
	must.Succeed(p.t, err)
	for _, child := range strings.Fields(string(children)) {
		stat, err := os.ReadFile("/proc/" + child + "/stat")
		must.Succeed(p.t, err)
		// Skip the process's id and its name in parentheses, which may contain spaces.
		f := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		for _, text := range f[11:13] { // These two fields are the user time and the system time.
			n, err := strconv.Atoi(text)
			must.Succeed(p.t, err)
			ticks += n
		}
	}
	return ticks
}
