package gateway

import (
	"net/http"
	"slices"
	"strings"
)

// serveHealthy answers while the process runs. A supervisor restarts a process that does not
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

// minioHealth begins the paths of MinIO's health checks. They are also keys of the bucket "minio".
const minioHealth = "/minio/health/"

// isMinIOHealth tells a health check from a read of such a key. Only the request decides. If the
// bucket did, then its owner could make the operator's checks fail.
func isMinIOHealth(r *http.Request) bool {
	check, ok := strings.CutPrefix(r.URL.Path, minioHealth)
	switch {
	case !ok, !slices.Contains([]string{"live", "ready", "cluster", "cluster/read"}, check),
		r.Method != http.MethodGet && r.Method != http.MethodHead,
		r.Header["Authorization"] != nil, r.Header["Amz-Sdk-Invocation-Id"] != nil:
		return false
	}
	others := r.URL.Query()
	others.Del("maintenance")
	others.Del("distributed")
	return len(others) == 0
}

func (g *Gateway) serveMinIOHealth(w http.ResponseWriter, r *http.Request) {
	if g.settings.defaultCORS() { // for status pages
		w.Header().Set(allowedOrigin, "*")
	}
	switch {
	case r.URL.Path == minioHealth+"live":
		serveHealthy(w, r)
	case r.URL.Query().Get("maintenance") == "true": // may this host stop? A gateway cannot promise that
		w.WriteHeader(http.StatusPreconditionFailed)
	default:
		g.serveReady(w, r)
	}
}
