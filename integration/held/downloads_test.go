//go:build linux

package held

import (
	"bytes"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/feature/s3/manager"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// objectBytes is the size of the downloaded object. It is much more than fits in the buffers
// between an object server and a client.
const objectBytes = 80 << 20

// TestDownloadOfReplacedObject replaces an object while a client has read only its beginning. Then
// the garbage delay passes, and servers crash. The client must still get all old bytes, and
// afterwards garbage collection must free them.
func TestDownloadOfReplacedObject(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "waits for garbage collection")
	for name, c := range map[string]struct {
		partBytes int64 // the part size of the upload; with more than objectBytes, it is a single PUT
		fault     func(*rig.Store, *rig.Gateway)
	}{
		"parts, no fault": {8 << 20, func(*rig.Store, *rig.Gateway) {}},
		"object server moves": {objectBytes + 1, func(s *rig.Store, _ *rig.Gateway) {
			crash(s.ObjectServers[0])
		}},
		"both servers move": {8 << 20, func(s *rig.Store, _ *rig.Gateway) {
			crash(s.NameServers[0])
			crash(s.ObjectServers[0])
		}},
		"the gateway pauses": {objectBytes + 1, func(s *rig.Store, gateway *rig.Gateway) {
			gateway.Freeze()
			crash(s.ObjectServers[0])
			time.Sleep(10 * time.Second) // This is long enough for two passes of garbage collection.
			gateway.Thaw()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := rig.NewSmallStore(t, "OSTOR_GARBAGE_DELAY=5s")
			const nameServers = 1
			gateway := start(s, nameServers)
			body, rest := beginDownload(t, s, c.partBytes)

			// Garbage collection runs before and after the fault, and must leave the old bytes
			// alone.
			awaitCollector(t, s, objectBytes)
			c.fault(s, gateway)
			awaitCollector(t, s, objectBytes)
			if got, err := io.ReadAll(body); err != nil || !bytes.Equal(got, rest) {
				t.Fatalf("got %d of %d further bytes: %v", len(got), len(rest), err)
			}
			awaitStored(t, s, 0)
		})
	}
}

// TestFreedDownloadIsNoLoss checks that the gateway does not log a loss of data when a replaced
// object is freed during its download. The store has no garbage delay, so the object is freed
// before the gateway can ask to keep it.
func TestFreedDownloadIsNoLoss(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds the programs")
	s := rig.NewSmallStore(t, "OSTOR_GARBAGE_DELAY=0s")
	const nameServers, partBytes = 1, 8 << 20
	gateway := start(s, nameServers)
	body, _ := beginDownload(t, s, partBytes)

	// Keep the gateway frozen until the old bytes are freed.
	gateway.Freeze()
	crash(s.NameServers[0]) // Make the name server forget the download, if the gateway has reported it.
	awaitStored(t, s, 0)
	gateway.Thaw()
	if _, err := io.Copy(io.Discard, body); err == nil {
		t.Fatal("the download did not break")
	}
	rig.AwaitLog(t, gateway.Process, "request failed")
	if log := gateway.Log(); !strings.Contains(log, "replaced or deleted") || strings.Contains(log, "lost") {
		t.Errorf("the gateway logs:\n%s", log)
	}
}

// beginDownload stores an object in parts of partBytes, reads its first bytes, and replaces it by
// an empty object. It returns the body of the running download, and the bytes that must still come.
func beginDownload(t *testing.T, s *rig.Store, partBytes int64) (body io.Reader, rest []byte) {
	t.Helper()
	content := make([]byte, objectBytes)
	rand.NewChaCha8([32]byte{}).Read(content)
	client := s.SDK(harness.NoRetries)
	_, err := manager.NewUploader(client, func(u *manager.Uploader) { u.PartSize = partBytes }).Upload(t.Context(),
		&awss3.PutObjectInput{Bucket: new("box"), Key: new("key"), Body: bytes.NewReader(content)})
	must.Succeed(t, err)
	out, err := client.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: new("box"), Key: new("key")})
	must.Succeed(t, err)
	t.Cleanup(func() { out.Body.Close() })
	const first = 1000
	_, err = io.CopyN(io.Discard, out.Body, first)
	must.Succeed(t, err)
	s.Put("/box/key", "")
	return out.Body, content[first:]
}

// crash kills a server and starts it again.
func crash(server *rig.Service) {
	server.Kill()
	server.Start()
}

// awaitCollector waits for a full pass of garbage collection. It writes and deletes an object, and
// waits until the object server stores only the wanted number of bytes. By then the collector has
// also seen all older garbage.
func awaitCollector(t *testing.T, s *rig.Store, wanted int64) {
	t.Helper()
	s.Put("/box/marker", strings.Repeat("m", 10000))
	s.Delete("/box/marker")
	awaitStored(t, s, wanted)
}

// awaitStored waits until the object server stores exactly the wanted number of bytes. It fails the
// test if the server has freed more.
func awaitStored(t *testing.T, s *rig.Store, wanted int64) {
	t.Helper()
	var stored int64
	rig.Wait.Every(500*time.Millisecond).Until(t, "garbage collection", func() bool {
		stored = int64(s.ObjectServers[0].Metrics().Sum("ostor_os_live_bytes"))
		return stored <= wanted
	})
	if stored != wanted {
		t.Fatalf("%d bytes are stored, want %d", stored, wanted)
	}
}
