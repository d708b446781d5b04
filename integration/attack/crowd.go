//go:build linux

package main

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/integration/internal/harness"
)

// attack is a load that many clients of one user, or anonymous clients, cause at the same time. The
// clients run in a process of their own.
type attack struct {
	name  string
	conns int
	// prepare makes the objects that the attack needs.
	prepare func(c *crowd) error
	// connect is what a client does with one connection. When it returns, the client opens the next
	// connection.
	connect func(c *crowd, k *conn) error

	files     int  // how many files the server may open; 0 for the limit of this process
	proxied   bool // attackers and tenants come through the same proxy
	separate  bool // the services are separate processes, and the gateway seems to be on another host
	names     bool // the attackers connect to the name server instead of the gateway
	elsewhere bool // the attackers use another gateway than the tenants
}

const (
	bucket   = "/crowd"
	smallKey = bucket + "/small"
	largeKey = bucket + "/large"
	retry    = 200 * time.Millisecond // the pause before a client connects again
)

var attacks = []attack{
	{name: "none"}, // the run without an attack must come first, because the other rows are compared with it
	{name: "idle forms", conns: 1100, connect: trickleForm},
	{name: "idle forms, proxied", conns: 1100, proxied: true, connect: trickleForm},
	{name: "idle connections", conns: 3000, files: 600, prepare: putSmall, connect: askOnce},
	{name: "dripping forms", conns: 1100, connect: func(c *crowd, k *conn) error {
		begin := append(c.form(), "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\n"...)
		return c.trickle(k, begin, []byte("line\r\n"), 2*time.Second)
	}},
	{name: "slow uploads", conns: 1100, connect: uploadSlowly},
	{name: "slow uploads, proxied", conns: 1100, proxied: true, connect: uploadSlowly},
	{name: "slow uploads, remote", conns: 400, separate: true, connect: uploadSlowly},
	{name: "slow readers", conns: 300, separate: true, prepare: putLarge, connect: readSlowly},
	{name: "slow readers, proxied", conns: 300, proxied: true, prepare: putLarge, connect: readSlowly},
	{name: "stalled deletes", conns: 160, prepare: prepareDeletes(130, 60_000), connect: stall},
	{name: "64 busy clients", conns: 64, prepare: putSmall, connect: repeat},
	{name: "1000 busy clients", conns: 1000, prepare: putSmall, connect: repeat},
	{name: "2000 busy clients", conns: 2000, prepare: putSmall, connect: repeat},
	{name: "1000 busy, proxied", conns: 1000, proxied: true, prepare: putSmall, connect: repeat},
	{name: "listings", conns: 64, prepare: putFolders, connect: repeat},
	{name: "listings, remote", conns: 512, separate: true, prepare: putMarkers, connect: repeat},
	{name: "listings elsewhere", conns: 512, separate: true, elsewhere: true, prepare: putMarkers, connect: repeat},
	{name: "mass deletes", conns: 64, prepare: prepareDeletes(1000, 100), connect: repeat},
	{name: "too many deletes", conns: 64, prepare: prepareDeletes(49_000, 100), connect: repeat},
	{name: "huge policies", conns: 64, prepare: putPolicy, connect: repeat},
	{name: "bad signatures", conns: 64, prepare: putSmall, connect: func(c *crowd, k *conn) error {
		// Overwrite the first digits of the signature.
		bad := bytes.Clone(c.request)
		copy(bad[bytes.Index(bad, []byte("Signature="))+len("Signature="):], "0123456789")
		return c.repeat(k, func() []byte { return bad })
	}},
	{name: "unknown keys", conns: 64, prepare: putSmall, connect: func(c *crowd, k *conn) error {
		// The first 16 characters of an access key are the id of its user. Each request gets a new
		// random id there.
		own := bytes.Clone(c.request)
		user := own[bytes.Index(own, []byte(c.User.AccessKey)):][:16]
		return c.repeat(k, func() []byte {
			copy(user, fmt.Sprintf("%016x", rand.Uint64()))
			return own
		})
	}},
	{name: "silent to name server", conns: 2700, separate: true, names: true, connect: stall},
}

var noAttack = &attacks[0]

// crowd is the state of the attackers' process. The parent process sends the exported fields as
// JSON.
type crowd struct {
	client
	Attack string // the name of the attack
	Target string // the host:port to which the attackers connect

	request []byte // the request that the clients repeat
	replies atomic.Int64
}

// runCrowd is the main function of the attackers' process. It runs until its standard input is
// closed, and then prints the replies per second.
func runCrowd(in io.Reader, out io.Writer) error {
	var c crowd
	if err := json.NewDecoder(in).Decode(&c); err != nil {
		return err
	}

	// Create the attackers' bucket, and what the attack needs in it.
	a := &attacks[slices.IndexFunc(attacks, func(a attack) bool { return a.name == c.Attack })]
	err := c.once(c.sign("PUT", bucket, nil))
	if err == nil && a.prepare != nil {
		err = a.prepare(&c)
	}
	if err != nil {
		return fmt.Errorf("prepare: %w", err)
	}

	// Each client connects again and again, until the process exits.
	for range a.conns {
		go func() {
			for ; ; time.Sleep(retry) {
				if k, err := c.dial(c.Target); err == nil {
					_ = a.connect(&c, k) // the server may close the connection at any time
					_ = k.Close()
				}
			}
		}()
	}
	begun := time.Now()
	fmt.Fprintln(out, "ready")
	// Wait until the parent closes the standard input.
	_, _ = io.Copy(io.Discard, in)
	fmt.Fprintln(out, float64(c.replies.Load())/time.Since(begun).Seconds())
	return nil
}

// count counts a reply, unless the server has refused to work on the request.
func (c *crowd) count(status int) {
	if status != http.StatusServiceUnavailable {
		c.replies.Add(1)
	}
}

// repeat sends the requests that next returns, one after the other, until the server closes the
// connection.
func (c *crowd) repeat(k *conn, next func() []byte) error {
	for {
		status, ended, err := k.do(next())
		if err != nil {
			return err
		}
		c.count(status)
		if ended {
			return nil
		}
	}
}

// trickle sends the beginning of a request. It then sends the bytes in "piece" again and again,
// with the pause "every" between them, until the server replies or closes the connection.
func (c *crowd) trickle(k *conn, begin, piece []byte, every time.Duration) error {
	_, err := k.Write(begin)
	for err == nil {
		// Wait for the first byte of a reply, for one interval. If the connection is broken, Peek
		// reports that too.
		_ = k.SetReadDeadline(time.Now().Add(every))
		_, err = k.r.Peek(1)
		if err == nil {
			var status int
			status, _, err = k.reply()
			if err == nil {
				c.count(status)
				return nil
			}
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			_, err = k.Write(piece)
		}
	}
	return err
}

// form returns the headers of an anonymous upload from an HTML form, to a bucket that does not
// exist.
func (c *crowd) form() []byte {
	nobody := c.client
	nobody.User = harness.Keys{}
	const announcedBytes = 1 << 20
	return nobody.head("POST", "/no-such-bucket", announcedBytes, "Content-Type: multipart/form-data; boundary=b")
}

// trickleForm sends only the headers of an upload from a form, and waits for the server to give up.
func trickleForm(c *crowd, k *conn) error { return c.trickle(k, c.form(), nil, time.Minute) }

// stall sends all but the last byte of c.request, and waits. Without a request it sends nothing.
func stall(c *crowd, k *conn) error {
	return c.trickle(k, c.request[:max(0, len(c.request)-1)], nil, time.Minute)
}

// repeat sends c.request again and again on one connection.
func repeat(c *crowd, k *conn) error { return c.repeat(k, func() []byte { return c.request }) }

// askOnce sends one request, and then keeps the connection open and idle until the server closes
// it.
func askOnce(c *crowd, k *conn) error {
	status, _, err := k.do(c.request)
	if err == nil {
		c.count(status)
		// Remove the deadline, and ignore the error: if the connection is broken, Peek fails too.
		_ = k.SetReadDeadline(time.Time{})
		_, err = k.r.Peek(1)
	}
	return err
}

// uploadSlowly uploads an object of 1 MiB at 1 KiB a second.
func uploadSlowly(c *crowd, k *conn) error {
	const size, bytesPerSecond = 1 << 20, 1 << 10
	return c.trickle(k, c.head("PUT", smallKey, size), make([]byte, bytesPerSecond), time.Second)
}

// readSlowly reads a large object with 1 KiB a second.
func readSlowly(c *crowd, k *conn) error {
	// With a small receive buffer, the kernel does not take much of the object ahead of the reads.
	if err := k.Conn.(*net.TCPConn).SetReadBuffer(4 << 10); err != nil {
		return err
	}
	_, err := k.Write(c.sign("GET", largeKey, nil))
	piece := make([]byte, 1<<10)
	for err == nil {
		_, err = io.ReadFull(k.Conn, piece)
		time.Sleep(time.Second)
	}
	return err
}

// putSmall uploads an object of 4 KiB, and sets c.request to a GET of it.
func putSmall(c *crowd) error {
	c.request = c.sign("GET", smallKey, nil)
	return c.once(c.sign("PUT", smallKey, make([]byte, 4<<10)))
}

func putLarge(c *crowd) error { return c.once(c.sign("PUT", largeKey, make([]byte, 64<<20))) }

// putFolders creates 2,000 folders, and sets c.request to a listing that shows the first half of
// them.
func putFolders(c *crowd) error {
	c.request = c.sign("GET", bucket+"?delimiter=%2F&list-type=2", nil)
	var work sync.WaitGroup
	const conns, folders = 16, 2000
	errs := make([]error, conns)
	for n := range errs {
		work.Go(func() {
			k, err := c.dial(c.Endpoint)
			for i := n; i < folders && err == nil; i += len(errs) {
				// Each folder has one empty object, whose name is 200 zeros.
				_, _, err = k.do(c.sign("PUT", fmt.Sprintf("%s/%04d/%0200d", bucket, i, 0), nil))
			}
			errs[n] = err
		})
	}
	work.Wait()
	return errors.Join(errs...)
}

// putMarkers creates 50,000 delete markers, and sets c.request to a listing that has to skip all of
// them. That listing costs the name server much, and the gateway little.
func putMarkers(c *crowd) error {
	err := c.once(c.sign("PUT", bucket+"?versioning=",
		[]byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")))

	// In a versioned bucket, deleting a key that does not exist creates a delete marker. Each batch
	// has keys of another length, so that all keys differ.
	const batches, keysPerBatch = 50, 1000
	for i := 0; i < batches && err == nil; i++ {
		keyLength := 10 + i
		err = prepareDeletes(keysPerBatch, keyLength)(c)
		if err == nil {
			err = c.once(c.request)
		}
	}
	c.request = c.sign("GET", bucket+"?list-type=2", nil)
	return err
}

// prepareDeletes returns a function that sets c.request to a DeleteObjects request, for a number of
// keys of the given length that don't exist.
func prepareDeletes(keys, length int) func(c *crowd) error {
	return func(c *crowd) error {
		doc := []byte("<Delete>")
		for i := range keys {
			doc = fmt.Appendf(doc, "<Object><Key>%0*d</Key></Object>", length, i)
		}
		doc = append(doc, "</Delete>"...)
		sum := md5.Sum(doc)
		c.request = c.sign("POST", bucket+"?delete=", doc,
			"Content-MD5: "+base64.StdEncoding.EncodeToString(sum[:]))
		return nil
	}
}

// putPolicy sets a bucket policy of 20 KB, and sets c.request to a GET of a long key. The patterns
// of the policy nearly match that key, which makes them costly to evaluate.
func putPolicy(c *crowd) error {
	key := strings.Repeat("a", 1000)
	c.request = c.sign("GET", bucket+"/"+key, nil)
	pattern := `"arn:aws:s3:::crowd/` + strings.Repeat("a*", 90) + `b"`
	// Repeat the pattern until the policy is just below the limit of 20 KiB. 200 bytes are left for
	// the rest of the document, and each copy after the first needs a comma.
	policy := `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":[` + pattern +
		strings.Repeat(","+pattern, (20<<10-200)/(len(pattern)+1)-1) + `]}]}`
	return errors.Join(c.once(c.sign("PUT", bucket+"/"+key, make([]byte, 4<<10))),
		c.once(c.sign("PUT", bucket+"?policy=", []byte(policy))))
}

// startCrowd starts the process of the attackers. It returns when the attack begins. stop ends it,
// and returns how many replies per second the attackers got.
func startCrowd(s *server, a *attack) (stop func() (replies float64, err error), err error) {
	// The attacker's keys follow those of the tenants.
	c := crowd{client: client{Endpoint: s.endpoint, User: s.users[len(tenants)], Address: crowdAddress,
		Proxied: a.proxied}, Attack: a.name, Target: s.endpoint}
	if a.names {
		c.Target = s.nameServer()
	}
	if a.elsewhere {
		c.Endpoint = s.second
		c.Target = s.second
	}

	// Start a copy of this program as the attackers. It reads its orders from its standard input,
	// and attacks until that input is closed.
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := lowPriorityCommand(self, "-crowd")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	end := func() (replies float64, err error) {
		_ = in.Close()
		_, err = fmt.Fscan(out, &replies)
		return replies, errors.Join(err, cmd.Wait())
	}
	err = json.NewEncoder(in).Encode(&c)
	if err == nil {
		_, err = io.ReadFull(out, make([]byte, len("ready\n")))
	}
	if err != nil {
		_, _ = end()
		return nil, fmt.Errorf("the attackers did not start: %w", err)
	}
	return end, nil
}

// lowPriorityCommand returns a command with a low CPU priority, because real attackers would not
// share the server's processors.
func lowPriorityCommand(name string, args ...string) *exec.Cmd {
	return exec.Command("nice", append([]string{"-n", "10", name}, args...)...)
}
