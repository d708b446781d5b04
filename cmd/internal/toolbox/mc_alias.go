package toolbox

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/internal/base/atomicfile"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/text/parse"
)

// alias is a server with keys.
type alias struct{ URL, AccessKey, SecretKey string }

// aliasFile returns the file that stores an alias. Its name differs from the real mc's file,
// because both may share MC_CONFIG_DIR. Without that variable, the file is in /dev/shm, where every
// container can write.
func aliasFile(name string) string {
	return filepath.Join(cmp.Or(os.Getenv("MC_CONFIG_DIR"), "/dev/shm/mc"), "alias-"+url.PathEscape(name)+".json")
}

// setAlias is mc alias set. It checks the server and the keys, and stores them. args has the name,
// the URL, the access key and the secret key.
func (r *mcRun) setAlias(ctx context.Context, args []string) error {
	name := args[0]
	a := alias{args[1], args[2], args[3]}
	s, err := r.connect(a)
	if err != nil {
		return err
	}
	// Fail if the server does not answer, because scripts repeat this command to wait for the
	// server. AccessDenied is fine: the keys are valid, and only lack the right to list buckets.
	_, err = s.send(ctx, s3client.Request{Method: http.MethodGet, Query: "max-buckets=1"})
	if err != nil && !s3client.HasCode(err, "AccessDenied") {
		return err
	}
	b, err := json.Marshal(a)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(aliasFile(name)), 0o700); err != nil {
		return err
	}
	if err := atomicfile.Replace(aliasFile(name), b, 0o600); err != nil {
		return err
	}
	return say("Added `%s` successfully.", name)
}

// hasAlias reports whether an argument begins with the alias of a server. Any other argument is a
// local path. The four aliases that the real mc predefines count too.
func hasAlias(arg string) bool {
	name, _, _ := strings.Cut(arg, "/")
	_, err := os.Stat(aliasFile(name))
	return err == nil || os.Getenv("MC_HOST_"+name) != "" ||
		slices.Contains([]string{"local", "s3", "gcs", "play"}, name)
}

// findAlias returns an alias from the variable MC_HOST_name, or else from its file. The variable
// has the form SCHEME://ACCESSKEY:SECRETKEY@HOST.
func findAlias(name string) (a alias, err error) {
	if text := os.Getenv("MC_HOST_" + name); text != "" {
		scheme, rest, _ := strings.Cut(text, "://")
		// As in mc, the keys are not escaped, so a key may contain an @ itself.
		at := strings.LastIndexByte(rest, '@')
		// Without an @, the index is -1: the keys are then empty, and the whole rest is the host.
		a.AccessKey, a.SecretKey, _ = strings.Cut(rest[:max(at, 0)], ":")
		a.URL = scheme + "://" + rest[at+1:]
		return a, nil
	}
	b, err := parse.ReadFile(aliasFile(name), parse.SettingsLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return a, fault.New(fault.NotFound, "there is no alias %q: run mc alias set first", name)
	}
	if err != nil {
		return a, err
	}
	return a, json.Unmarshal(b, &a)
}

// server is the S3 endpoint of an alias.
type server struct{ client s3client.Client }

// connect returns a client for the server of an alias. It sends no request.
func (r *mcRun) connect(a alias) (*server, error) {
	u, err := url.Parse(a.URL)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" {
		return nil, fault.New(fault.Invalid, "the URL of an alias must be like http://localhost:9000")
	}
	transport := &http.Transport{ResponseHeaderTimeout: time.Minute,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: r.insecure}} //nolint:gosec // the user decides with a flag
	return &server{s3client.Client{Endpoint: url.URL{Scheme: u.Scheme, Host: u.Host}, Send: transport.RoundTrip,
		Region: r.region, FollowRegion: true,
		Keys: s3client.Static(s3client.Keys{AccessKey: a.AccessKey, SecretKey: a.SecretKey})}}, nil
}

const (
	// startTime is how long a refused connection is retried, because the server may still be
	// starting. Scripts only sleep for a few seconds before they call mc.
	startTime = 10 * time.Second
	// bucketTime is how long NoSuchBucket is retried, because the server may not have turned a new
	// directory into a bucket yet.
	bucketTime = 2 * time.Second
)

// send sends a request, and returns the body of the reply.
func (s *server) send(ctx context.Context, q s3client.Request) ([]byte, error) {
	reply, err := s.do(ctx, q)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	return s3client.ReadText(reply)
}

// do sends a request. It retries without a limit while the server answers 503, as it does during an
// import, because a start script that fails would stop the container. If q has a Body, it must be
// an io.ReaderAt, so that it can be sent again.
func (s *server) do(ctx context.Context, q s3client.Request) (*http.Response, error) {
	file, _ := q.Body.(io.ReaderAt)
	start := time.Now()
	lastDown := start // the last time at which the server did not serve yet
	hasLogged := false
	for {
		if file != nil {
			q.Body = io.NewSectionReader(file, 0, q.Size)
		}
		reply, err := s.client.Do(ctx, q)
		switch {
		case err == nil:
			return reply, nil
		case s3client.HasCode(err, "NoSuchBucket") && time.Since(lastDown) < bucketTime:
			// Retry, because the server may be about to turn a new directory into this bucket.
		case errors.Is(err, syscall.ECONNREFUSED) && time.Since(start) < startTime:
			// Nothing listens yet. Retry, because the server may still be starting.
			lastDown = time.Now()
		case !s3client.HasStatus(err, http.StatusServiceUnavailable):
			return nil, err
		// The server has answered 503. Say so once, and retry.
		default:
			if !hasLogged {
				fmt.Fprintln(os.Stderr, "mc: waiting:", err)
			}
			lastDown = time.Now()
			hasLogged = true
		}
		if err := pause.For(ctx, time.Second/4); err != nil {
			return nil, err
		}
	}
}
