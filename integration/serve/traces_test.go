package serve

import (
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"ostor/internal/observe/trace/tracetest"
	"ostor/internal/testkit/must"
)

// TestTraceOfFailure requests an object that does not exist. The OpenTelemetry trace must show
// which step has failed, even though all services are in one process.
func TestTraceOfFailure(t *testing.T) {
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "50") // in milliseconds
	collector := tracetest.New(t)
	c, dir := smallStore(t)
	c.Traces = collector.URL
	s := startStore(t, c, dir)
	client, err := minio.New(strings.TrimPrefix(s.Endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4(s.AccessKey, s.SecretKey, "")})
	must.Succeed(t, err)
	must.Succeed(t, client.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	if _, err := client.StatObject(t.Context(), "bucket", "missing", minio.StatObjectOptions{}); err == nil {
		t.Fatal("the object exists")
	}
	collector.Wait("the failed step", func(all []tracetest.Span) bool {
		for _, s := range all {
			if s.Name == "LOOKUP" && s.Text("error.type") != "" {
				return true
			}
		}
		return false
	})
}
