package migrate

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// silentSource begins each reply, and then sends nothing.
type silentSource struct{}

func (silentSource) RoundTrip(r *http.Request) (*http.Response, error) {
	body, w := io.Pipe()
	context.AfterFunc(r.Context(), func() { w.CloseWithError(context.Cause(r.Context())) })
	return &http.Response{StatusCode: http.StatusOK, ContentLength: 1, Header: http.Header{}, Body: body}, nil
}

// TestSilentSource checks that a read from a source that sends nothing fails after idleTimeout,
// with an error that is retried.
func TestSilentSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := NewStore("http://source.invalid", "", func(context.Context) (Keys, error) { return Keys{}, nil })
		if err != nil {
			t.Fatal(err)
		}
		s.client.Send = silentSource{}.RoundTrip
		from, err := s.open(t.Context(), &object{bucket: "box", key: "key", ID: nullID, Size: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer from.close()
		time.Sleep(2 * idleTimeout) // time spent outside of a read, as for a slow target, does not count
		began := time.Now()
		_, err = io.ReadAll(from.body)
		if err == nil || !strings.Contains(err.Error(), "sent nothing") || isFinal(err) ||
			time.Since(began) != idleTimeout {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
	})
}
