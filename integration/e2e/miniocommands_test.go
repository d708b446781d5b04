//go:build linux

package e2e

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/stores"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
	"ostor/internal/testkit/testhttp"
)

// twin is a server that is started with MinIO's command line. It can be a MinIO or an ostor, so
// that tests can compare the two. MinIO's client mc knows the server under the alias "s".
type twin struct {
	stores.Site
	t       *testing.T
	server  *harness.Process
	aliases []string // environment variables that define more aliases for mc
}

// minioProgram returns the path of "minio" or "mc". It skips the test if they are not installed.
func minioProgram(t *testing.T, name string) string {
	t.Helper()
	if os.Getenv("OSTOR_MINIO") == "" {
		t.Skip("needs a MinIO: run `make minio`")
	}
	return filepath.Join(os.Getenv("OSTOR_MINIO"), name)
}

// newTwin returns a twin that is not started yet. Its directory has the sample files src/, src.zip
// and src.tar.
func newTwin(t *testing.T) *twin {
	t.Helper()
	// This call only skips the test if MinIO's programs are missing.
	minioProgram(t, "mc")
	w := &twin{t: t, Site: stores.Site{Dir: shortdir.New(t), Address: harness.FreeAddress(t),
		Keys: harness.Keys{AccessKey: "root-user", SecretKey: "root-secret"}}}
	src := fstest.MapFS{"a.txt": {Data: []byte("first\n")}, "dir/b.csv": {Data: []byte("a,b\n1,2\n")}}
	var zipped, tarred bytes.Buffer
	z := zip.NewWriter(&zipped)
	a := tar.NewWriter(&tarred)
	must.Succeed(t, errors.Join(os.CopyFS(w.Dir+"/src", src), z.AddFS(src), z.Close(), a.AddFS(src), a.Close(),
		os.WriteFile(w.Dir+"/src.zip", zipped.Bytes(), 0o600), os.WriteFile(w.Dir+"/src.tar", tarred.Bytes(), 0o600)))
	return w
}

// command returns the command that starts "minio" or "ostor" with MinIO's command line, and with
// additional environment variables. Its last argument is the data directory.
func (w *twin) command(name string, env ...string) *exec.Cmd {
	program := minioProgram(w.t, name)
	if name == "ostor" {
		program = programs(w.t).Path(name)
	}
	// The end of the test must not kill the server through its context, because the test's cleanup
	// stops the server with a signal.
	cmd := w.MinIO(context.WithoutCancel(w.t.Context()), program)
	cmd.Env = slices.Concat(cmd.Env,
		[]string{"MINIO_CI_CD=on", "OSTOR_LOCAL_DIR=" + w.Dir + "/local", "OSTOR_RUN_DIR=" + w.Dir + "/run"}, env)
	return cmd
}

// start starts "minio" or "ostor" with additional environment variables, and waits until the server
// is healthy.
func (w *twin) start(name string, env ...string) *twin {
	w.t.Helper()
	w.server = harness.Start(w.t, w.command(name, env...), syscall.SIGTERM)
	awaitHealth(w.t, "http://"+w.Address+"/minio/health/cluster")
	return w
}

// url returns the server's URL with the root user's keys in it, as the variables MC_HOST_* of mc
// need it.
func (w *twin) url() string {
	return "http://" + w.Keys.AccessKey + ":" + w.Keys.SecretKey + "@" + w.Address
}

// mc returns a command of MinIO's client mc with the arguments in line. The alias "s" names this
// server.
func (w *twin) mc(line string) *exec.Cmd {
	return w.Command(w.t.Context(), append([]string{"MC_HOST_s=" + w.url()}, w.aliases...), minioProgram(w.t, "mc"),
		strings.Fields("--quiet "+line)...)
}

// wants runs mc with the arguments in line, and checks that its output contains a text.
func (w *twin) wants(line, text string) {
	w.t.Helper()
	if out := harness.Run(w.t, w.mc(line)); !strings.Contains(out, text) {
		w.t.Errorf("mc %s: got %q, want %q", line, out, text)
	}
}

// do runs a command of mc for each line. All must succeed.
func (w *twin) do(lines ...string) {
	w.t.Helper()
	for _, line := range lines {
		harness.Run(w.t, w.mc(line))
	}
}

// anonymous sends a request without a signature.
func (w *twin) anonymous(method, path string) (status int, body string) {
	w.t.Helper()
	r, err := http.NewRequestWithContext(w.t.Context(), method, "http://"+w.Address+path, nil)
	must.Succeed(w.t, err)
	reply, err := testhttp.Client.Do(r)
	must.Succeed(w.t, err)
	defer reply.Body.Close()
	b, err := io.ReadAll(reply.Body)
	must.Succeed(w.t, err)
	return reply.StatusCode, string(b)
}

// incidental matches what differs between servers in the output of mc, but does not matter: times,
// version ids, the table with the speed, and the checksum that ostor adds.
var incidental = regexp.MustCompile(
	`(?m)\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \S+|[0-9a-f-]{32,36}|^[┌│├└].*[┐│┤┘]$|^Checksum.*`)

// normalise makes the output of mc comparable between servers. It removes the server's directory
// and address, and details such as times and version ids. Then it sorts the lines.
func (w *twin) normalise(out string) string {
	out = strings.NewReplacer(w.Dir, "", w.Address, "").Replace(incidental.ReplaceAllString(out, ""))
	return strings.TrimSpace(strings.Join(slices.Sorted(strings.SplitSeq(out, "\n")), "\n"))
}

// TestMinIOCommands runs the commands of testdata/mc-commands.txt with mc against MinIO and ostor,
// and compares their output. It also compares the health endpoints.
func TestMinIOCommands(t *testing.T) {
	t.Parallel()
	theirs := newTwin(t).start("minio")
	ours := newTwin(t).start("ostor")
	script, err := os.ReadFile("testdata/mc-commands.txt")
	must.Succeed(t, err)
	for line := range strings.SplitSeq(string(script), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		// Behind "=>" is a text that the output must have. Behind "!>" is an error that only ostor
		// gives.
		line, shows, _ := strings.Cut(line, " => ")
		line, refusal, refused := strings.Cut(line, " !> ")
		want := theirs.normalise(harness.RunCombined(t, theirs.mc(line)))
		out, err := ours.mc(line).CombinedOutput()
		got := ours.normalise(string(out))
		asExpected := err == nil && got == want
		if refused {
			asExpected = err != nil
		}
		if !asExpected || !strings.Contains(got, cmp.Or(shows, refusal)) {
			t.Errorf("mc %s: %v\nostor:\n%s\nMinIO:\n%s", line, err, got, want)
		}
	}

	// The health endpoints must answer with the same status.
	for _, check := range []string{"live", "ready", "cluster", "cluster/read", "cluster?maintenance=true"} {
		for _, method := range []string{"GET", "HEAD"} {
			want, _ := theirs.anonymous(method, "/minio/health/"+check)
			if got, _ := ours.anonymous(method, "/minio/health/"+check); got != want {
				t.Errorf("%s %s: got %d, want %d", method, check, got, want)
			}
		}
	}

	// ostor must say that it lacks MinIO's commands for the status of a replication.
	for _, line := range []string{"replicate status s/lock", "replicate resync status s/lock"} {
		if out, err := ours.mc(line).CombinedOutput(); err == nil || !bytes.Contains(out, []byte("not implemented")) {
			t.Errorf("mc %s: %v: %s", line, err, out)
		}
	}
}

// TestMinIOAsBucketName checks that a bucket named minio works, although MinIO's health endpoints
// are below /minio. Only an anonymous request without parameters gets the health check instead of
// the object.
func TestMinIOAsBucketName(t *testing.T) {
	t.Parallel()
	w := newTwin(t).start("ostor")
	w.do("mb s/minio", "cp src/a.txt s/minio/health/live", "cp src/a.txt s/minio/health/other")
	w.wants("cat s/minio/health/live", "first")
	w.wants("ping --count 1 s", "status=ok")

	// Read the objects without a signature, and through a presigned URL. The health check has an
	// empty body, and the objects contain "first".
	_, presigned, _ := strings.Cut(harness.Run(t, w.mc("share download s/minio/health/live")), "live?")
	w.do("anonymous set download s/minio")
	for key, want := range map[string]string{"live": "", "other": "first\n", "live?download": "first\n",
		"live?" + strings.TrimSpace(presigned): "first\n"} {
		if status, got := w.anonymous("GET", "/minio/health/"+key); status != 200 || got != want {
			t.Errorf("%s: got %d %q, want %q", key, status, got, want)
		}
	}
	w.do("rb --force s/minio")
}

// TestMinIOVariables checks how ostor treats MinIO's environment variables: default buckets, the
// root user's keys, and settings that ostor does not have.
func TestMinIOVariables(t *testing.T) {
	t.Parallel()
	w := newTwin(t)

	// Start with a directory that becomes the bucket "made", with default buckets, and with the
	// older variables for the root keys. Two variables that ostor does not use have the value
	// "hidden".
	must.Succeed(t, os.MkdirAll(w.Dir+"/data/made", 0o700))
	const buckets = "MINIO_DEFAULT_BUCKETS=private,public:public;download:download, upload:upload"
	w.start("ostor", buckets, "MINIO_ROOT_USER=", "MINIO_ROOT_PASSWORD=", "MINIO_ACCESS_KEY="+w.Keys.AccessKey,
		"MINIO_SECRET_KEY="+w.Keys.SecretKey, "MINIO_SERVER_URL=hidden", "MINIO_COMPRESSION_ENABLE=hidden")

	// Each default bucket must give an anonymous read and an anonymous write these statuses.
	for name, want := range map[string][2]int{"private": {403, 403}, "public": {200, 200}, "download": {200, 403},
		"upload": {403, 200}} {
		w.wants("anonymous get s/"+name, "is `"+name+"`")
		read, _ := w.anonymous("GET", "/"+name)
		if write, _ := w.anonymous("PUT", "/"+name+"/a"); [2]int{read, write} != want {
			t.Errorf("%s: a read gets %d and a write %d, want %d", name, read, write, want)
		}
	}

	// Change two buckets, and stop the server. Its log must have advice for each unused variable,
	// and must show no value and no key.
	w.do("rb s/made", "anonymous set none s/public")
	must.Succeed(t, w.server.Stop(syscall.SIGTERM, rig.Timeout))
	for text, want := range map[string]int{`MINIO_SERVER_URL advice="set OSTOR_PUBLIC_URL"`: 1, "hidden": 0, "_KEY": 0,
		`MINIO_COMPRESSION_ENABLE advice="ostor has no such setting"`: 1, w.Keys.SecretKey: 0} {
		if got := strings.Count(w.server.Log()+w.server.Printed(), text); got != want {
			t.Errorf("the log has %q %d times, want %d", text, got, want)
		}
	}

	// After a restart, the default buckets must keep the user's changes. MINIO_ROOT_USER wins over
	// MINIO_ACCESS_KEY.
	w.start("ostor", buckets, "MINIO_ACCESS_KEY=of-an-app", "MINIO_SECRET_KEY=loses-to-root")
	w.wants("anonymous get s/public", "is `private`")
	if status, _ := w.anonymous("GET", "/made"); status != 404 {
		t.Errorf("a deleted bucket is back: %d", status)
	}

	// `ostor serve` must ignore the older variables MINIO_ACCESS_KEY and MINIO_SECRET_KEY, because
	// in its environment they are the keys of some application, and not the root keys.
	must.Succeed(t, w.server.Stop(syscall.SIGTERM, rig.Timeout))
	serve := w.command("ostor", "MINIO_ROOT_USER=", "MINIO_ROOT_PASSWORD=", "MINIO_ACCESS_KEY=of-an-app",
		"MINIO_SECRET_KEY=is-not-root")
	serve.Args = []string{serve.Path, "serve", w.Dir + "/data", "--listen", w.Address, "--console", "none"}
	harness.Start(t, serve, syscall.SIGTERM)
	awaitHealth(t, "http://"+w.Address+"/minio/health/cluster")
	w.wants("ls s", "private")
}

// TestMinIOSeveralDrivesAreRefused checks that ostor refuses a command line of MinIO with several
// drives or a remote one. It must advise `ostor migrate`, and must change no file.
func TestMinIOSeveralDrivesAreRefused(t *testing.T) {
	t.Parallel()
	w := newTwin(t).start("minio")
	w.do("mb s/empty s/box", "cp src/a.txt s/box")
	w.server.Kill()
	// files lists all files of the drive with their change times.
	files := func() string { return harness.Run(t, exec.Command("find", w.Dir+"/data", "-printf", "%p %C@\n")) }
	before := files()
	for drives, want := range map[string]string{"data{1...4}": "several drives",
		"one two": "several drives", "http://127.0.0.1/data": "several drives"} {
		cmd := w.command("ostor")
		// Replace the last argument, which is the data directory.
		cmd.Args = append(cmd.Args[:len(cmd.Args)-1], strings.Fields(drives)...)
		out, err := cmd.CombinedOutput()
		if err == nil || !bytes.Contains(out, []byte(want)) || !bytes.Contains(out, []byte("ostor migrate")) {
			t.Errorf("%s: %v: %s", drives, err, out)
		}
	}
	if after := files(); after != before {
		t.Errorf("the files were\n%s\nand are\n%s", before, after)
	}
}
