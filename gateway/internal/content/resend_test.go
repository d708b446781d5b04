package content

import (
	"bufio"
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/internal/spool"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// advance is a Progress that counts the bytes of a copy, except for bytes that an earlier attempt
// has already read.
type advance int

func (*advance) Begin() {}
func (*advance) End()   {}

func (a *advance) Add(n int, again bool) {
	if !again {
		*a += advance(n)
	}
}

// write stores data in one of the ways that requests do, and returns its ETag.
type write func(ctx context.Context, f *faulty, to Target, data []byte) (Stored, string, error)

// streamed writes data as the body of a PUT.
func streamed(ctx context.Context, f *faulty, to Target, data []byte) (Stored, string, error) {
	src := bytes.NewReader(data)
	body := s3.NewBody(src, s3.BodyOptions{Size: src.Size()})
	// The last argument reports whether the body is still unread, so that it can go to another
	// server without a copy.
	kept, err := f.store.Stream(ctx, to, src.Size(), body, func() bool { return src.Len() == len(data) })
	return kept, body.ETag(), err
}

// form returns a write of the file in a POST form. likely turns the file's true size into the
// guess.
func form(likely func(size int) int) write {
	return func(ctx context.Context, f *faulty, to Target, data []byte) (Stored, string, error) {
		body := s3.NewBody(strings.NewReader(""), s3.BodyOptions{})
		kept, err := f.store.StreamUnsized(ctx, to, Unsized{File: bufio.NewReaderSize(bytes.NewReader(data), 64<<10),
			Body: body, Likely: int64(likely(len(data))), Admit: func(int64, bool) error { return nil }})
		return kept, body.ETag(), err
	}
}

// copied writes data by copying an object of another storage class. Such a copy cannot be a clone,
// so the bytes pass through the gateway.
func copied(ctx context.Context, f *faulty, to Target, data []byte) (Stored, string, error) {
	e := cluster.Entry{Size: int64(len(data)), StorageClass: 1,
		Content: cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, 1), Object: cluster.NewObjectID()}}
	f.objects[e.Content.Object] = data
	done, err := f.store.Copy(ctx, Copy{From: Source{Entry: &e}, To: to, Progress: &f.advance},
		s3.Range{Length: e.Size}, s3.ChecksumNone)

	// Remove the source, so that the test finds only the objects that the copy has made.
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.objects, e.Content.Object)
	return done.Stored, done.ETag, err
}

func etagOf(data []byte) string {
	sum := md5.Sum(data)
	return hex.EncodeToString(sum[:])
}

var writes = map[string]write{
	"small": func(ctx context.Context, f *faulty, to Target, data []byte) (Stored, string, error) {
		kept, err := f.store.Put(ctx, to, data)
		return kept, etagOf(data), err
	},
	"stream":               streamed,
	"copy":                 copied,
	"form":                 form(func(size int) int { return size }),
	"form that is shorter": form(func(size int) int { return size + 100 }),
	"form without a size":  form(func(int) int { return -1 }),
}

// TestServersFail checks that each kind of write survives failures of the object server at various
// offsets. In the case with several failures, the name server also loses guards.
func TestServersFail(t *testing.T) {
	t.Parallel()
	const size = 600_000
	const durable = 1 << 40 // beyond any size, so the server fails after it has stored the object
	data := randomBytes(size)
	for name, write := range writes {
		for _, key := range []*sse.Key{nil, {1}} {
			// Each element of breaks makes one upload fail after that many bytes.
			for _, breaks := range [][]int64{{0}, {1}, {size / 2}, {size}, {durable}, {size, 9, durable, 0, size / 2}} {
				t.Run(fmt.Sprint(name, key != nil, breaks), func(t *testing.T) {
					t.Parallel()
					f := newFaulty(t)
					f.breaks = breaks
					f.forget = len(breaks) / 2 // only the case with several failures loses guards
					// Refuse clones in some cases, so that the gateway must copy the bytes instead.
					f.noClones = breaks[0] == size
					to := Target{Names: f, Cipher: key}
					kept, etag, err := write(held(t), f, to, data)
					if err != nil || etag != etagOf(data) {
						t.Fatalf("ETag %s, %v", etag, err)
					}
					if _, err := f.store.Create(held(t), to, cluster.CreateEntryRequest{}, kept); err != nil {
						t.Fatal(err)
					}
					f.expectOnly(t, to, data)
				})
			}
		}
	}
}

// TestRepeatedCopyDoesNotAdvance checks that the bytes which a copy reads again after a failure do
// not count as progress. Otherwise a server that always fails would keep the copy going for ever.
func TestRepeatedCopyDoesNotAdvance(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	// Four uploads fail, after these numbers of bytes. Counting all five attempts would give at
	// least 400 bytes. A read that reaches further than all earlier ones counts in full, so the sum
	// may exceed the object's 100 bytes a little.
	f.breaks = []int64{50, 50, 100, 100}
	_, _, err := copied(held(t), f, Target{Names: f}, randomBytes(100))
	if err != nil || f.advance < 100 || f.advance > 150 {
		t.Errorf("advanced by %d bytes, %v", f.advance, err)
	}
}

// TestJoinIsRepeated checks that the upload which joins the segments of a form is retried when its
// server fails.
func TestJoinIsRepeated(t *testing.T) {
	t.Parallel()
	f := newFaulty(t)
	data := randomBytes(600_000)
	f.on = func(_ context.Context, call string) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if call == "CreateObject" && len(f.bodies) == 2 { // both segments are stored, so this is the join
			f.breaks = []int64{550_000} // let the join fail shortly before its end
		}
		return nil
	}
	to := Target{Names: f}
	kept, _, err := writes["form without a size"](held(t), f, to, data)
	err = errors.Join(err, f.store.PutPart(held(t), to, cluster.UploadID{}, cluster.Part{}, kept))
	if err != nil {
		t.Fatal(err)
	}
	f.expectOnly(t, to, data)
	if len(f.bodies) != 4 {
		t.Errorf("%d uploads, want two segments and two tries of the object", len(f.bodies))
	}
}

// local is a cluster whose object server is in this process.
type local struct{ *faulty }

func (l local) ObjectServer(cluster.ServiceID) (cluster.ObjectServer, error) {
	return struct{ cluster.ObjectServer }{l.faulty}, nil
}

// TestCopyOnlyWhereItHelps checks that a body is not spooled if it will never be sent again, or if
// it can be read again from its source.
func TestCopyOnlyWhereItHelps(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ctx   context.Context
		write write
		local bool
	}{
		"not held":     {t.Context(), streamed, false},
		"local server": {held(t), streamed, true},
		"copy":         {held(t), copied, false},
	} {
		f := newFaulty(t)
		if c.local {
			f.store.topology = local{f}
		}
		if _, _, err := c.write(c.ctx, f, Target{Names: f}, randomBytes(100)); err != nil {
			t.Fatal(err)
		}
		if _, kept := f.bodies[0].(*spool.Body); kept {
			t.Errorf("%s: a copy was kept", name)
		}
	}
}

// TestUploadsThatFail checks the error of an upload that no retry can save, and that such an upload
// leaves nothing behind.
func TestUploadsThatFail(t *testing.T) {
	t.Parallel()
	const size = 5 << 20
	data := randomBytes(size)
	for name, c := range map[string]struct {
		breaks []int64 // the first upload fails after this many bytes
		sent   int     // how many bytes the client sends
		md5    []byte  // the Content-MD5, which is wrong if it is set
		noFile bool    // the spool has neither memory nor a directory
		want   error
	}{
		"bad digest at the second server": {[]int64{9}, size, make([]byte, md5.Size), false, s3.ErrBadDigest},
		"bad digest as the server fails":  {[]int64{2 * size}, size, make([]byte, md5.Size), false, s3.ErrBadDigest},
		"client leaves":                   {[]int64{9}, size / 2, nil, false, s3.ErrIncompleteBody},
		"no room for the copy":            {[]int64{size}, size, nil, true, fault.Unavailable},
	} {
		f := newFaulty(t)
		f.breaks = c.breaks
		if c.noFile {
			f.store.spool = spool.New(spool.Options{Logger: f.store.log, Lost: func() {}})
		}
		body := s3.NewBody(bytes.NewReader(data[:c.sent]), s3.BodyOptions{Size: size, MD5: c.md5})
		// The last argument reports the body as partly read, so a retry depends on the copy in
		// the spool.
		_, err := f.store.Stream(held(t), Target{Names: f}, size, body, func() bool { return false })
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		f.expectOnly(t, Target{}, nil)
	}
}

// hang blocks a call until its context ends.
func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// TestFailedWriteDoesNotWait lets the first attempt of a write fail while other calls of that
// attempt hang. The next attempt must not wait for them.
func TestFailedWriteDoesNotWait(t *testing.T) {
	t.Parallel()
	for _, hangs := range [][]string{{"DropGuard"}, {"Guard", "DropGuard", "DeleteObjects"}, {"ReadObject"}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFaulty(t)
			began := time.Now()
			f.breaks = []int64{0} // the first upload fails before its first byte
			var first atomic.Bool // set when a call other than a cleanup has hung, which happens only once
			f.on = func(ctx context.Context, call string) error {
				cleans := call == "DropGuard" || call == "DeleteObjects"
				if cleans && hold.Of(ctx) != nil {
					t.Errorf("%s can be held", call)
				}
				if !slices.Contains(hangs, call) {
					return nil
				}
				if cleans || first.CompareAndSwap(false, true) {
					return hang(ctx)
				}
				return nil
			}
			write := streamed
			if hangs[0] == "ReadObject" {
				// Only a copy reads an object. Delay its upload, so that the read hangs first.
				write = copied
				f.on = sleepsFirst("CreateObject", time.Millisecond, f.on)
			}
			_, _, err := write(held(t), f, Target{Names: f}, randomBytes(100))
			if err != nil || time.Since(began) > time.Second/2 {
				t.Errorf("%v hang: %v after %s", hangs, err, time.Since(began))
			}
			f.store.Wait(t.Context())
		})
	}
}

// sleepsFirst returns a hook for faulty.on that sleeps for d if the call's name equals the
// parameter "in". For every call, the hook then calls next.
func sleepsFirst(in string, d time.Duration, next func(context.Context, string) error) func(
	context.Context, string) error {
	return func(ctx context.Context, call string) error {
		if call == in {
			time.Sleep(d)
		}
		return next(ctx, call)
	}
}

// TestOneCallIsHeld checks that a write succeeds if one of its two calls, Guard or CreateObject, is
// delayed until long after the other has finished.
func TestOneCallIsHeld(t *testing.T) {
	t.Parallel()
	for _, call := range []string{"Guard", "CreateObject"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFaulty(t)
			data := randomBytes(600_000)
			f.on = sleepsFirst(call, 50*time.Second, f.on)
			to := Target{Names: f}
			kept, _, err := streamed(held(t), f, to, data)
			err = errors.Join(err, f.store.PutPart(held(t), to, cluster.UploadID{}, cluster.Part{}, kept))
			if err != nil {
				t.Fatal(err)
			}
			f.expectOnly(t, to, data)
		})
	}
}

// TestGuardWaitsInVain lets the call for the guard fail after a long wait. The write must then
// fail, and must neither wait nor store the bytes a second time.
func TestGuardWaitsInVain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFaulty(t)
		f.on = sleepsFirst("Guard", 50*time.Second, func(_ context.Context, call string) error {
			if call == "Guard" {
				return fault.Unavailable
			}
			return nil
		})
		_, err := f.store.Put(held(t), Target{Names: f}, randomBytes(100))
		if !errors.Is(err, fault.Unavailable) || len(f.bodies) != 1 {
			t.Errorf("%v after %d uploads", err, len(f.bodies))
		}
		f.expectOnly(t, Target{}, nil)
	})
}

// TestCollectedBeforeGuard pauses a gateway between storing an object and sending its guard, for so
// long that the search for orphans deletes the object. The write must store the bytes again.
func TestCollectedBeforeGuard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFaulty(t)
		data := randomBytes(100)
		var once atomic.Bool
		// The first Guard call is delayed for ten days, after which all objects are deleted.
		f.on = func(ctx context.Context, call string) error {
			if call != "Guard" || once.Swap(true) {
				return nil
			}
			time.Sleep(10 * 24 * time.Hour)
			return f.do(ctx, "collect", func() error {
				clear(f.objects)
				return nil
			})
		}
		to := Target{Names: f}
		kept, err := f.store.Put(held(t), to, data)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.store.Create(held(t), to, cluster.CreateEntryRequest{}, kept); err != nil {
			t.Fatal(err)
		}
		f.expectOnly(t, to, data)
	})
}
