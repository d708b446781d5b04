//go:build linux

package worstday

import (
	"bytes"
	"context"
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
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"ostor/integration/internal/harness"
	"ostor/integration/programs"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testhttp"
)

// commands builds the programs of the page.
var commands = sync.OnceValues(func() (string, error) {
	return programs.Build("ostor/cmd/ostor", "ostor/cmd/ostor-ctl", "ostor/cmd/ostor-s3-admin")
})

func TestMain(m *testing.M) { programs.Main(m) }

const bucket = "photos"

// patience is how long the server may need to start or stop.
const patience = 10 * time.Minute

// store is served by `ostor serve`, with two name servers and three object servers.
type store struct {
	*testing.T
	page   []section
	bin    string
	root   string // short, because of the unix sockets
	dir    string // $OSTOR_MOUNT
	backup string // $BACKUP
	names  string // $NAMES
	host   int    // another number means another host

	server   *harness.Process
	keys     harness.Keys // of the first user
	s3       *awss3.Client
	requests int // requests that s3 has sent
}

func newStore(t *testing.T, page []section) *store {
	t.Helper()
	longtest.Only(t, "builds the programs, and waits for leases")
	bin, err := commands()
	if err != nil {
		t.Fatal(err)
	}
	root := harness.ShortDir(t)
	s := &store{T: t, page: page, bin: bin, root: root, dir: filepath.Join(root, "mnt"),
		backup: filepath.Join(root, "backup"), names: filepath.Join(root, "names")}
	s.no(os.Mkdir(s.dir, 0o700))
	s.no(os.Mkdir(s.backup, 0o700))
	s.no(os.Mkdir(s.names, 0o700))
	return s
}

func (s *store) no(err error) { s.Helper(); harness.Must(s, err) }

// shell returns a shell that runs commands of the page on the present host.
func (s *store) shell(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir = s.root
	harness.EndWithParent(cmd, syscall.SIGKILL)
	cmd.Env = append(os.Environ(), "PATH="+s.bin+":"+os.Getenv("PATH"), "OSTOR_MOUNT="+s.dir,
		"BACKUP="+s.backup, "NAMES="+s.names, "COPY="+s.backup+"/store", "KEY="+s.root+"/backup.key",
		"OSTOR_LOCAL_DIR="+s.path("local"), "OSTOR_RUN_DIR="+s.path("run"), "OSTOR_METRICS=unix:"+s.path("metrics"),
		"OSTOR_LISTEN=127.0.0.1:0", "OSTOR_NS=2", "OSTOR_OS=3", "OSTOR_PROFILE=fast", "OSTOR_GARBAGE_DELAY=10ms")
	return cmd
}

// path returns a host-local path.
func (s *store) path(name string) string {
	return filepath.Join(s.root, fmt.Sprintf("%s%d", name, s.host))
}

// run runs commands of the page and returns their output. It fails if the exit code differs.
func (s *store) run(script string, want int) string {
	s.Helper()
	cmd := s.shell(script)
	out, err := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != want {
		s.Fatalf("exit code %d, want %d (%v)\n%s\n%s", code, want, err, script, out)
	}
	return string(out)
}

// copyRunning copies some directories of the running store to $BACKUP/store. The server is frozen
// meanwhile, because cp fails if a file goes away.
func (s *store) copyRunning(patterns string) {
	s.Helper()
	s.server.Freeze(s.T)
	defer s.server.Signal(syscall.SIGCONT)
	s.run(`mkdir -p "$BACKUP/store" && cd "$OSTOR_MOUNT" && cp -a --parents `+patterns+` "$BACKUP/store"`, 0)
}

const serve = `exec ostor serve "$OSTOR_MOUNT"`

// start starts the store with a command and waits until it serves. If the store does not start, it
// returns the output.
func (s *store) start(script string) (refused string) {
	s.Helper()
	s.server = harness.Start(s.T, s.shell(script), syscall.SIGKILL)
	if _, err := s.server.WaitLine("Stop with Ctrl-C", patience); err != nil {
		if s.server.Running() {
			s.Fatal(err)
		}
		return s.server.Log()
	}
	said := s.server.Printed()
	find := func(what string) string {
		m := regexp.MustCompile(what + `[ =]+(\S+)`).FindStringSubmatch(said)
		if m == nil {
			s.Fatalf("the server did not say its %s:\n%s", what, said)
		}
		return m[1]
	}
	endpoint := find("endpoint")
	if !strings.Contains(said, "Try it:") { // the store is not new
		said += s.run(`ostor-s3-admin query-user-info -e admin@ostor.local --mount "$OSTOR_MOUNT"`, 0)
	}
	s.keys = harness.Keys{AccessKey: find("access key"), SecretKey: find("secret (?:access )?key")}
	s.s3 = harness.SDK(endpoint, s.keys, func(o *awss3.Options) { o.HTTPClient = countingClient{&s.requests} })
	return ""
}

type countingClient struct{ n *int }

func (c countingClient) Do(r *http.Request) (*http.Response, error) {
	*c.n++
	return testhttp.Client.Do(r)
}

func (s *store) up() {
	s.Helper()
	if refused := s.start(serve); refused != "" {
		s.Fatalf("the store does not start:\n%s", refused)
	}
}

// end ends the server with a signal and returns its log.
func (s *store) end(sig syscall.Signal) string {
	s.Helper()
	if !s.server.Running() {
		s.Fatalf("the server has ended by itself: %v", s.server.Wait())
	}
	if err := s.server.Stop(sig, patience); sig == syscall.SIGTERM {
		s.no(err)
	}
	return s.server.Log()
}

func (s *store) down() string { s.Helper(); return s.end(syscall.SIGTERM) }

// key returns names on both name servers. All names in a directory are on one name server, so each
// name has its own directory.
func key(prefix string, i int) string { return fmt.Sprintf("%02d/%s", i, prefix) }

// content returns the content of an object. It has more than 3 KB, so it is on an object server.
func content(key string) []byte {
	sum := sha256.Sum256([]byte(key))
	return bytes.Repeat(sum[:], []int{100, 500, 6400}[sum[0]%3])
}

// put uploads n objects.
func (s *store) put(prefix string, n int) {
	s.Helper()
	_, err := s.s3.CreateBucket(context.Background(), &awss3.CreateBucketInput{Bucket: aws.String(bucket)})
	if err != nil && !strings.Contains(err.Error(), "BucketAlreadyOwnedByYou") {
		s.Fatal(err)
	}
	for i := range n {
		k := key(prefix, i)
		_, err := s.s3.PutObject(context.Background(),
			&awss3.PutObjectInput{Bucket: aws.String(bucket), Key: &k, Body: bytes.NewReader(content(k))})
		s.no(err)
	}
}

func (s *store) overwrite(key string) {
	s.Helper()
	_, err := s.s3.PutObject(context.Background(),
		&awss3.PutObjectInput{Bucket: aws.String(bucket), Key: &key, Body: strings.NewReader("other bytes")})
	s.no(err)
}

func (s *store) remove(keys ...string) {
	s.Helper()
	for _, k := range keys {
		_, err := s.s3.DeleteObject(context.Background(), &awss3.DeleteObjectInput{Bucket: aws.String(bucket), Key: &k})
		s.no(err)
	}
}

// read reads every listed object. It returns the keys that are intact, and the keys that fail with
// the code after one request.
func (s *store) read(code string) (whole, lost []string) {
	s.Helper()
	list, err := s.s3.ListObjectsV2(context.Background(), &awss3.ListObjectsV2Input{Bucket: aws.String(bucket)})
	s.no(err)
	for _, o := range list.Contents {
		before := s.requests
		var got []byte
		out, err := s.s3.GetObject(context.Background(), &awss3.GetObjectInput{Bucket: aws.String(bucket), Key: o.Key})
		if err == nil {
			got, err = io.ReadAll(out.Body)
			_ = out.Body.Close()
		}
		api, _ := errors.AsType[smithy.APIError](err)
		switch {
		case err == nil && bytes.Equal(got, content(*o.Key)):
			whole = append(whole, *o.Key)
		case api != nil && api.ErrorCode() == code:
			if lost = append(lost, *o.Key); code == "ContentLost" && s.requests != before+1 {
				s.Errorf("the client of a lost object sent %d requests, want 1", s.requests-before)
			}
		default:
			s.Errorf("%s: %d bytes, %v", *o.Key, len(got), err)
		}
	}
	return whole, lost
}

// all checks that there are exactly n objects, with the right bytes.
func (s *store) all(n int) {
	s.Helper()
	if whole, lost := s.read(""); len(whole) != n || len(lost) > 0 {
		s.Errorf("%d objects are whole and %d lost, want %d and none", len(whole), len(lost), n)
	}
}

// freed waits until the bytes of n deleted objects are freed.
func (s *store) freed(n int) {
	s.Helper()
	harness.Within(time.Minute).Until(s, fmt.Sprintf("the bytes of %d deleted objects to be freed", n), func() bool {
		text, err := harness.Metrics(s.path("metrics"))
		s.no(err)
		sum := 0
		collected := regexp.MustCompile(`(?m)^ostor_ns_garbage_collected_total\S* (\d+)$`)
		for _, m := range collected.FindAllStringSubmatch(text, -1) {
			var v int
			_, err := fmt.Sscan(m[1], &v)
			s.no(err)
			sum += v
		}
		return sum >= n
	})
}

// service returns the directory of a service.
func (s *store) service(id string) string { return filepath.Join(s.dir, "services", id) }

// files returns the files of a service that match a pattern. It fails if there are none.
func (s *store) files(id, pattern string) []string {
	s.Helper()
	files, err := filepath.Glob(filepath.Join(s.service(id), "gen", "*", pattern))
	s.no(err)
	if len(files) == 0 {
		s.Fatalf("service %s has no file %s", id, pattern)
	}
	return files
}

// block returns the commands of another section.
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
