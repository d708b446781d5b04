package gateway

import "net/http"

// serveHealthy answers while the process runs. A supervisor restarts a process that does not
// answer.
func serveHealthy(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) }

// serveReady answers 200 when this gateway can serve requests.
func (g *Gateway) serveReady(w http.ResponseWriter, _ *http.Request) {
	if !g.readiness.Ready() {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	w.WriteHeader(http.StatusOK)
}
