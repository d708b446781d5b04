//go:build linux

package packages

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// root is a Debian in a directory.
type root struct {
	*testing.T
	dir     string
	listen  string       // address of S3
	service *exec.Cmd    // what systemctl has started; nil = nothing
	out     bytes.Buffer // of the service
}

// systemctl replaces the program in the root. It notes its arguments, and knows which services run.
const systemctl = `#!/bin/sh
echo "$@" >>/systemctl.log
for unit; do :; done
case "$*" in *is-active*|*is-enabled*) [ -e "/run/$unit" ]; esac
`

func newRoot(t *testing.T) *root {
	t.Helper()
	r := &root{T: t, dir: t.TempDir(), listen: freeAddress(t)}
	r.host("tar", "-xf", "../../bin/debian.tar", "-C", r.dir)
	proc := filepath.Join(r.dir, "proc")
	if err := syscall.Mount("proc", proc, "proc", 0, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.stop()
		if err := syscall.Unmount(proc, 0); err != nil {
			t.Error(err)
		}
	})
	if err := os.MkdirAll(filepath.Join(r.dir, "run/systemd/system"), 0o755); err != nil {
		t.Fatal(err)
	}
	r.write("usr/bin/systemctl", systemctl, 0o755)
	return r
}

// freeAddress returns an address of this host that nobody uses.
func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

func (r *root) write(name, text string, mode os.FileMode) {
	r.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), mode); err != nil {
		r.Fatal(err)
	}
}

// read returns a file, "" when it does not exist.
func (r *root) read(name string) string {
	r.Helper()
	b, err := os.ReadFile(filepath.Join(r.dir, name))
	if err != nil && !os.IsNotExist(err) {
		r.Fatal(err)
	}
	return string(b)
}

// host runs a command outside of the root.
func (r *root) host(command ...string) string {
	r.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		r.Fatalf("%q: %v\n%s", command, err, out)
	}
	return string(out)
}

// run runs a line of a document in the root. It starts services itself.
func (r *root) run(line string) string {
	r.Helper()
	if service, ok := strings.CutPrefix(line, "systemctl enable --now "); ok {
		r.start(service + ".service")
		return ""
	}
	if arguments, ok := strings.CutPrefix(line, "rpm "); ok { // Debian's refuses to work without some flags
		return r.host("sh", "-c", "cd "+r.dir+" && rpm --root "+r.dir+" --nodeps --force-debian "+arguments)
	}
	return r.host("chroot", r.dir, "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive",
		"sh", "-c", line)
}

// start runs a service as systemd does: as its user, with its directories, until it says that it is
// ready.
func (r *root) start(unit string) {
	r.Helper()
	settings := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^(\w+)=(.*)$`).FindAllStringSubmatch(
		r.read("usr/lib/systemd/system/"+unit), -1) {
		settings[m[1]] = m[2]
	}
	var uid, gid int
	user := regexp.MustCompile(`(?m)^` + settings["User"] + `:x:(\d+):(\d+):`).FindStringSubmatch(r.read("etc/passwd"))
	if user == nil {
		r.Fatalf("there is no user %q", settings["User"])
	}
	uid, _ = strconv.Atoi(user[1])
	gid, _ = strconv.Atoi(user[2])
	ready, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: "@" + r.dir, Net: "unixgram"})
	if err != nil {
		r.Fatal(err)
	}
	defer ready.Close()
	env := []string{"PATH=/usr/bin", "NOTIFY_SOCKET=@" + r.dir}
	for kind, parent := range map[string]string{"State": "/var/lib/", "Runtime": "/run/", "Logs": "/var/log/"} {
		dir := parent + settings[kind+"Directory"]
		mode, err := strconv.ParseUint(settings[kind+"DirectoryMode"], 8, 32)
		if err != nil {
			r.Fatal(err)
		}
		path := filepath.Join(r.dir, dir)
		if err := os.MkdirAll(path, 0o700); err != nil {
			r.Fatal(err)
		}
		if err := os.Chmod(path, os.FileMode(mode)); err != nil {
			r.Fatal(err)
		}
		if err := os.Chown(path, uid, gid); err != nil {
			r.Fatal(err)
		}
		env = append(env, strings.ToUpper(kind)+"_DIRECTORY="+dir)
	}
	command := strings.Fields(settings["ExecStart"])
	r.service = &exec.Cmd{Path: command[0], Args: command, Env: env, Dir: "/", Stdout: &r.out, Stderr: &r.out,
		SysProcAttr: &syscall.SysProcAttr{Chroot: r.dir, Pdeathsig: syscall.SIGKILL,
			Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}}
	if err := r.service.Start(); err != nil {
		r.Fatal(err)
	}
	_ = ready.SetReadDeadline(time.Now().Add(time.Minute))
	said := make([]byte, 100)
	if n, err := ready.Read(said); err != nil || string(said[:n]) != "READY=1" {
		r.stop()
		r.Fatalf("%s is not ready: %q, %v\n%s", unit, said[:n], err, &r.out)
	}
	r.write("run/"+unit, "", 0o644) // for systemctl
}

// once runs the command of a service that ends by itself, and returns what it prints.
func (r *root) once(unit string) string {
	r.Helper()
	text := r.read("usr/lib/systemd/system/" + unit)
	setting := func(name string) string {
		m := regexp.MustCompile(`(?m)^` + name + `=(.*)$`).FindStringSubmatch(text)
		if m == nil {
			r.Fatalf("%s has no %s", unit, name)
		}
		return m[1]
	}
	user := setting("User")
	command := []string{"chroot", "--userspec=" + user + ":" + user, r.dir, "env", "-i", setting("Environment"),
		"STATE_DIRECTORY=/var/lib/" + setting("StateDirectory")}
	return r.host(append(command, strings.Fields(setting("ExecStart"))...)...)
}

// stop ends the service as systemd does. Its exit code must be 0.
func (r *root) stop() {
	r.Helper()
	if r.service == nil {
		return
	}
	_ = r.service.Process.Signal(syscall.SIGTERM)
	if err := r.service.Wait(); err != nil {
		r.Errorf("the service: %v\n%s", err, &r.out)
	}
	r.service = nil
}

// keys are what query-user-info prints.
type keys struct{ access, secret string }

var printedKeys = regexp.MustCompile(`access key id=(\S+),\s*secret access key=(\S+)`)

func parseKeys(t *testing.T, out string) keys {
	t.Helper()
	m := printedKeys.FindStringSubmatch(out)
	if m == nil {
		t.Fatalf("there are no keys in %s", out)
	}
	return keys{m[1], m[2]}
}

// client returns an S3 client.
func client(listen string, k keys) *s3.Client {
	return s3.New(s3.Options{BaseEndpoint: aws.String("http://" + listen), Region: "us-east-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(k.access, k.secret, "")})
}

// put stores an object.
func put(t *testing.T, c *s3.Client, bucket, key string) {
	t.Helper()
	if _, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key,
		Body: strings.NewReader(key)}); err != nil {
		t.Fatal(err)
	}
}

// check reads what put has stored.
func check(t *testing.T, c *s3.Client, bucket, key string) {
	t.Helper()
	got, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	var b bytes.Buffer
	if _, err := b.ReadFrom(got.Body); err != nil || b.String() != key {
		t.Errorf("%s has %q, %v", key, &b, err)
	}
}
