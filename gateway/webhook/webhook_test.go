package webhook

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// TestPost checks which replies of a webhook count as success, as a refusal for good, or as worth a
// retry. No error may show the URL.
func TestPost(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The text of the posted document selects the status of the reply.
		body, _ := io.ReadAll(r.Body)
		status := map[string]int{"good": 204, "bad": 400, "moved": 302, "busy": 503, "locked": 403}[string(body)]
		if r.Method != http.MethodPost || r.Header.Get("Authorization") != "Bearer t0ken" {
			status = http.StatusTeapot
		}
		w.Header().Set("Location", "/other")
		w.WriteHeader(status)
	}))
	c := New(s.URL+"/s3cret", "t0ken")
	defer c.Close()
	// post sends a document, and checks the kind of the error. fault.Other stands for no error.
	post := func(document string, want fault.Kind) {
		t.Helper()
		err := c.Post(t.Context(), []byte(document))
		if fault.KindOf(err) != want || (err == nil) != (want == fault.Other) {
			t.Errorf("%s: got %v, want %v", document, err, want)
		}
		if err != nil && strings.Contains(err.Error(), "s3cret") {
			t.Errorf("the error has the URL: %v", err)
		}
	}
	post("good", fault.Other)
	post("bad", fault.Invalid)
	post("moved", fault.Unavailable)
	post("busy", fault.Unavailable)
	post("locked", fault.Unavailable)
	s.Close()
	post("good", fault.Unavailable)
}

// TestPortForTLS checks that a document is retried if the server refuses it only because the URL
// says http instead of https.
func TestPortForTLS(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<title>400 The plain HTTP request was sent to HTTPS port</title>", http.StatusBadRequest)
	}))
	defer s.Close()
	c := New(s.URL, "")
	defer c.Close()
	if err := c.Post(t.Context(), []byte("{}")); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("got %v", err)
	}
}
