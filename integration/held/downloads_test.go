//go:build linux

package held

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/feature/s3/manager"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/longtest"
)

// objectBytes is much more than the buffers between an object server and a client can take.
const objectBytes = 80 << 20

// TestDownloadOfReplacedObject replaces an object while a client has read only its beginning. The
// garbage delay passes, and servers end. The client must get the old bytes, and then they must go.
func TestDownloadOfReplacedObject(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "waits for garbage collection")
	for name, c := range map[string]struct {
		partBytes int64
		fault     func(*site)
	}{
		"parts, no fault":     {8 << 20, func(*site) {}},
		"object server moves": {objectBytes + 1, (*site).restartObjects},
		"both servers move": {8 << 20, func(s *site) {
			faults["killed"](s)()
			s.restartObjects()
		}},
		"the gateway pauses": {objectBytes + 1, func(s *site) {
			s.gateway.Freeze(s.t)
			s.restartObjects()
			time.Sleep(10 * time.Second) // for two passes of the collector
			s.gateway.Signal(syscall.SIGCONT)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, 1, "OSTOR_GARBAGE_DELAY=5s")
			body, rest := s.beginDownload(c.partBytes)
			s.awaitCollector(objectBytes)
			c.fault(s)
			s.awaitCollector(objectBytes)
			if got, err := io.ReadAll(body); err != nil || !bytes.Equal(got, rest) {
				t.Fatalf("got %d of %d further bytes: %v", len(got), len(rest), err)
			}
			s.awaitStored(0)
		})
	}
}

// TestFreedDownloadIsNoLoss has no garbage delay, so the object is freed before the gateway can ask
// to keep it.
func TestFreedDownloadIsNoLoss(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds the programs")
	s := newSite(t, 1, "OSTOR_GARBAGE_DELAY=0s")
	body, _ := s.beginDownload(8 << 20)
	s.gateway.Freeze(s.t)
	faults["killed"](s)() // it may have the gateway's list already
	s.awaitStored(0)
	s.gateway.Signal(syscall.SIGCONT)
	if _, err := io.Copy(io.Discard, body); err == nil {
		t.Fatal("the download did not break")
	}
	harness.Within(patience).Until(t, "the reason in the log", func() bool {
		return strings.Contains(s.gateway.Log(), "request failed")
	})
	if log := s.gateway.Log(); !strings.Contains(log, "replaced or deleted") || strings.Contains(log, "lost") {
		t.Errorf("the gateway logs:\n%s", log)
	}
}

// beginDownload stores an object, reads its first bytes, and replaces it by an empty one. It
// returns the reply, and the bytes that must follow.
func (s *site) beginDownload(partBytes int64) (body io.Reader, rest []byte) {
	s.t.Helper()
	content := make([]byte, objectBytes)
	rand.NewChaCha8([32]byte{}).Read(content)
	client := harness.SDK(s.endpoint, s.keys, harness.NoRetries)
	_, err := manager.NewUploader(client, func(u *manager.Uploader) { u.PartSize = partBytes }).Upload(s.t.Context(),
		&awss3.PutObjectInput{Bucket: new("box"), Key: new("key"), Body: bytes.NewReader(content)})
	harness.Must(s.t, err)
	out, err := client.GetObject(s.t.Context(), &awss3.GetObjectInput{Bucket: new("box"), Key: new("key")})
	harness.Must(s.t, err)
	s.t.Cleanup(func() { out.Body.Close() })
	const first = 1000
	_, err = io.CopyN(io.Discard, out.Body, first)
	harness.Must(s.t, err)
	s.want(http.StatusOK, harness.Request{Method: "PUT", URL: "/box/key"})
	return out.Body, content[first:]
}

func (s *site) restartObjects() {
	s.objects.Kill()
	s.startObjects()
}

// awaitCollector makes new garbage and waits until only the wanted bytes are left. So the collector
// has passed all older garbage.
func (s *site) awaitCollector(wanted int64) {
	s.t.Helper()
	s.want(http.StatusOK, harness.Request{Method: "PUT", URL: "/box/marker", Body: strings.Repeat("m", 10000)})
	s.want(http.StatusNoContent, harness.Request{Method: "DELETE", URL: "/box/marker"})
	s.awaitStored(wanted)
}

// awaitStored waits until the object server has freed all but so many bytes.
func (s *site) awaitStored(wanted int64) {
	s.t.Helper()
	var stored int64
	harness.Within(patience).Until(s.t, "garbage collection", func() bool {
		stored = int64(s.metricAt(s.path("os-metrics"), "ostor_os_live_bytes"))
		return stored <= wanted
	})
	if stored != wanted {
		s.t.Fatalf("%d bytes are stored, want %d", stored, wanted)
	}
}
