//go:build linux

package worstday

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

func TestMain(m *testing.M) { rig.Main(m, 12) }

const bucket = "photos"

// store is a store with two name servers and three object servers. The test runs all its commands
// in a shell, even `ostor serve`, exactly as the manual and the advice of `ostor status` give them.
type store struct {
	*testing.T
	*rig.Store
	page   []section // the sections of the manual whose commands the test runs
	backup string    // the directory for full backups, $BACKUP in the shell
	names  string    // the directory for name backups, $NAMES in the shell
	peer   *peer
}

// newStore makes the directories of a store and of its backups, and sets the shell variables that
// the manual uses. It does not start the store.
func newStore(t *testing.T, page []section) *store {
	t.Helper()
	longtest.Only(t, "builds the programs, and waits for leases")
	s := &store{T: t, page: page, peer: startPeer(t)}
	s.Store = rig.NewSmallStore(t, "OSTOR_LISTEN=127.0.0.1:0", "OSTOR_NS=2", "OSTOR_OS=3", "OSTOR_GARBAGE_DELAY=10ms")
	s.backup = s.Path("backup")
	s.names = s.Path("names")
	s.Env = append(s.Env, "BACKUP="+s.backup, "NAMES="+s.names, "COPY="+s.backup+"/store", "KEY="+s.Path("backup.key"),
		"OSTOR_METRICS=unix:"+s.Path("metrics"))
	for _, dir := range []string{s.Dir, s.backup, s.names} {
		must.Succeed(t, os.Mkdir(dir, 0o700))
	}
	return s
}

// run runs a shell script, and returns its output. It stops the test if the exit code is not want.
func (s *store) run(script string, want int) string {
	s.Helper()
	const anyOutput = ""
	out := rig.Exits(s, want, anyOutput, s.Shell(script))
	if s.Failed() {
		s.FailNow()
	}
	return out
}

// copyRunning copies some directories of the running store to $BACKUP/store. It freezes the server
// meanwhile, because cp fails if a file disappears.
func (s *store) copyRunning(patterns string) {
	s.Helper()
	s.Server.Freeze()
	defer s.Server.Thaw()
	const exitOK = 0
	s.run(`mkdir -p "$BACKUP/store" && cd "$OSTOR_MOUNT" && cp -a --parents `+patterns+` "$BACKUP/store"`, exitOK)
}

const serve = `exec ostor serve "$OSTOR_MOUNT"`

// up starts the store.
func (s *store) up() {
	s.Helper()
	s.upAs(serve)
}

// upWith starts the store with more flags.
func (s *store) upWith(flags string) {
	s.Helper()
	s.upAs(serve + " " + flags)
}

// upAs starts the store with a shell script. It sets the client's endpoint, and its keys if it has
// none, from what the server prints.
func (s *store) upAs(script string) {
	s.Helper()
	s.Server = rig.StartService(s, func() *exec.Cmd { return s.Shell(script) })
	s.Server.Ready(s, serving, rig.Timeout)
	said := s.Server.Printed()

	// find returns the word that follows a label in what the server has printed.
	find := func(what string) string {
		m := regexp.MustCompile(what + `[ =]+(\S+)`).FindStringSubmatch(said)
		if m == nil {
			s.Fatalf("the server did not say its %s:\n%s", what, said)
		}
		return m[1]
	}
	s.Endpoint = find("endpoint")
	if s.Keys != (harness.Keys{}) {
		return
	}

	// Only a new store prints its keys, with a hint to try them. Otherwise ask for them.
	if !strings.Contains(said, "Try it:") {
		const exitOK = 0
		said += s.run(`ostor-s3-admin query-user-info -e admin@ostor.local --mount "$OSTOR_MOUNT"`, exitOK)
	}
	s.Keys = harness.Keys{AccessKey: find("access key"), SecretKey: find("secret (?:access )?key")}
}

// serving is a text in the last line that `ostor serve` prints at its start.
const serving = "Stop with Ctrl-C"

// refusal runs a command that must fail to start the store, and returns its log.
func (s *store) refusal(script string) string {
	s.Helper()
	p := harness.Start(s, s.Shell(script), syscall.SIGKILL)
	if _, err := p.WaitLine(serving, rig.Timeout); err == nil || p.Running() {
		s.Fatalf("the start is not refused: %s", script)
	}
	return p.Log()
}

// down stops the server and returns its log.
func (s *store) down() string {
	s.Helper()
	s.Stop()
	return s.Server.Log()
}

// kill kills the server. It fails the test if the server has already exited.
func (s *store) kill() {
	s.Helper()
	if !s.Server.Running() {
		s.Fatalf("the server has ended by itself: %v", s.Server.Wait())
	}
	s.Kill()
}

// upFilled starts the store, and uploads the standard set of objects.
func (s *store) upFilled() {
	s.Helper()
	s.up()
	s.put("a", objects)
}

// key returns the key of the i-th object with a prefix. Each i has its own directory, so that the
// keys spread over both name servers: all keys in one directory would be on one server.
func key(prefix string, i int) string { return fmt.Sprintf("%02d/%s", i, prefix) }

// content returns the content that the tests give the object with this key. It has more than 3 KB,
// so an object server stores it, and not the name server.
func content(key string) []byte {
	sum := sha256.Sum256([]byte(key))
	return bytes.Repeat(sum[:], []int{100, 500, 6400}[sum[0]%3])
}

// put creates the bucket if necessary, and uploads the n objects key(prefix, 0), key(prefix, 1) and
// so on.
func (s *store) put(prefix string, n int) {
	s.Helper()
	_, err := s.SDK().CreateBucket(s.Context(), &awss3.CreateBucketInput{Bucket: aws.String(bucket)})
	if err != nil && !strings.Contains(err.Error(), "BucketAlreadyOwnedByYou") {
		s.Fatal(err)
	}
	for i := range n {
		k := key(prefix, i)
		s.upload(k, string(content(k)))
	}
}

func (s *store) upload(key, body string) {
	s.Helper()
	s.Put("/"+bucket+"/"+key, body)
}

func (s *store) remove(keys ...string) {
	s.Helper()
	for _, k := range keys {
		s.Delete("/" + bucket + "/" + k)
	}
}

// read reads every listed object. It returns the keys that are intact, and the keys that fail with
// the given error code. For ContentLost it also checks that the SDK does not retry.
func (s *store) read(code string) (whole, lost []string) {
	s.Helper()
	counter := &countingTransport{next: s.Transport}
	const noTimeout = 0
	client := s.SDK(harness.Over(counter, noTimeout))
	list, err := client.ListObjectsV2(s.Context(), &awss3.ListObjectsV2Input{Bucket: aws.String(bucket)})
	must.Succeed(s, err)
	for _, o := range list.Contents {
		before := counter.requests
		var got []byte
		out, err := client.GetObject(s.Context(), &awss3.GetObjectInput{Bucket: aws.String(bucket), Key: o.Key})
		if err == nil {
			got, err = io.ReadAll(out.Body)
			_ = out.Body.Close()
		}
		api, _ := errors.AsType[smithy.APIError](err)
		switch {
		case err == nil && bytes.Equal(got, content(*o.Key)):
			whole = append(whole, *o.Key)
		case api != nil && api.ErrorCode() == code:
			lost = append(lost, *o.Key)
			if code == "ContentLost" && counter.requests != before+1 {
				s.Errorf("the client of a lost object sent %d requests, want 1", counter.requests-before)
			}
		default:
			s.Errorf("%s: %d bytes, %v", *o.Key, len(got), err)
		}
	}
	return whole, lost
}

// countingTransport counts the requests of one goroutine.
type countingTransport struct {
	next     http.RoundTripper
	requests int
}

func (c *countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	c.requests++
	return c.next.RoundTrip(r)
}

// checkObjects checks that there are exactly n objects, each with the right bytes.
func (s *store) checkObjects(n int) {
	s.Helper()
	const noErrorCode = ""
	if whole, lost := s.read(noErrorCode); len(whole) != n || len(lost) > 0 {
		s.Errorf("%d objects are whole and %d lost, want %d and none", len(whole), len(lost), n)
	}
}

// awaitFreed waits until garbage collection has freed n deleted objects.
func (s *store) awaitFreed(n int) {
	s.Helper()
	rig.Wait.Every(time.Second).Until(s, fmt.Sprintf("the collection of %d deleted objects", n), func() bool {
		return rig.MetricsAt(s, s.Path("metrics")).Sum("ostor_ns_garbage_collected_total") >= float64(n)
	})
}

// service returns the directory of a service.
func (s *store) service(id string) string { return filepath.Join(s.Dir, "services", id) }

// files returns the files of a service that match a pattern. It fails if there are none.
func (s *store) files(id, pattern string) []string {
	s.Helper()
	files, err := filepath.Glob(filepath.Join(s.service(id), "gen", "*", pattern))
	must.Succeed(s, err)
	if len(files) == 0 {
		s.Fatalf("service %s has no file %s", id, pattern)
	}
	return files
}

// block returns the n-th block of commands, counted from 0, in the section of the manual with the
// given title.
func (s *store) block(title string, n int) string {
	s.Helper()
	for _, x := range s.page {
		if x.title == title && n < len(x.commands) {
			return x.commands[n]
		}
	}
	s.Fatalf("section %q has no block %d", title, n)
	return ""
}
