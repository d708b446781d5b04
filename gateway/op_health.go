package gateway

import (
	"net/http"
	"slices"
	"strings"
)

// serveHealthy answers the liveness check with 200. A supervisor restarts a process that does not
// answer.
func serveHealthy(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) }

// serveReady answers 200 when this gateway can serve requests.
func (g *Gateway) serveReady(w http.ResponseWriter, _ *http.Request) {
	if g.draining.Load() || !g.readiness.Ready() {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	w.WriteHeader(http.StatusOK)
}

// minioHealth begins the paths of MinIO's health checks. The same paths could be keys in a bucket
// named "minio".
const minioHealth = "/minio/health/"

// isMinIOHealth reports whether a request is one of MinIO's health checks, and not the read of a
// key in the bucket "minio". It looks only at the request. If it looked at that bucket, the
// bucket's owner could make the operator's checks fail.
func isMinIOHealth(r *http.Request) bool {
	check, ok := strings.CutPrefix(r.URL.Path, minioHealth)
	if !ok || !slices.Contains([]string{"live", "ready", "cluster", "cluster/read"}, check) {
		return false
	}
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	fromS3Client := r.Header["Authorization"] != nil || r.Header["Amz-Sdk-Invocation-Id"] != nil
	if !reads || fromS3Client {
		return false
	}
	// MinIO's checks have no parameters but these two.
	others := r.URL.Query()
	others.Del("maintenance")
	others.Del("distributed")
	return len(others) == 0
}

// serveMinIOHealth answers MinIO's health checks. All but "live" count as checks of readiness.
func (g *Gateway) serveMinIOHealth(w http.ResponseWriter, r *http.Request) {
	if g.settings.defaultCORS() { // let status pages in a browser read the answer
		w.Header().Set(allowedOrigin, "*")
	}
	switch {
	case r.URL.Path == minioHealth+"live":
		serveHealthy(w, r)
	case r.URL.Query().Get("maintenance") == "true":
		// The client asks whether this host may be stopped. A gateway cannot promise that.
		w.WriteHeader(http.StatusPreconditionFailed)
	default:
		g.serveReady(w, r)
	}
}
