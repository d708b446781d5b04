package audit

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/gateway/internal/held"
	"ostor/internal/base/fair"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// read returns all entries of the log, and the error if its hash chain is broken.
func read(t *testing.T, fsys fsbackend.FS) (entries []Entry, err error) {
	t.Helper()
	_, err = Read(fsys, func(_ string, e *Entry) error {
		entries = append(entries, *e)
		return nil
	})
	return entries, err
}

// TestChain checks the lines that changes and refusals write, and that Read detects tampering.
func TestChain(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	const host = 1
	l := New(fsys, host, nil, slog.New(slog.DiscardHandler))
	now := time.Date(2026, 12, 31, 23, 59, 0, 0, time.UTC)
	l.now = func() time.Time { return now }
	change := func(subject string, failure error) {
		t.Helper()
		end, err := l.Begin(t.Context(), Entry{Action: "change-user", Subject: subject})
		if err != nil {
			t.Fatal(err)
		}
		end(map[string]int{"n": 1}, map[string]int{"n": 2}, failure)
	}
	change("a", nil)
	now = now.Add(time.Hour) // the next month has another file
	change("b", errors.New("no"))

	// Of five refusals at one moment, only the first gets a line. The refusal of another user
	// reports the other four.
	for range 5 {
		l.Refuse(t.Context(), Entry{Action: "list-users"})
	}
	l.Refuse(t.Context(), Entry{Action: "list-users", User: "alice"})
	// The log has six lines: two for each change, and two for the refusals.
	all, err := read(t, fsys)
	if err != nil || len(all) != 6 {
		t.Fatalf("%+v, %v", all, err)
	}
	begun, done := all[0], all[1]
	if begun.State != Begun || done.State != Done || done.ID != begun.ID {
		t.Fatalf("the lines of a change: %+v, %+v", begun, done)
	}
	if string(done.Before) != `{"n":1}` || string(done.After) != `{"n":2}` {
		t.Fatalf("the states of a change: %s, %s", done.Before, done.After)
	}
	if failed := all[3]; failed.State != Failed || failed.After != nil {
		t.Fatalf("a change that failed: %+v", failed)
	}
	if all[4].State != Refused || all[5].Skipped != 4 {
		t.Fatalf("the refusals: %+v", all[4:])
	}

	// Read must detect a line that was changed, removed or duplicated, unless it is the last line.
	for _, month := range []string{"2026-12", "2027-01"} {
		name := l.dir() + "/" + month + extension
		content, err := fsbackend.ReadFile(fsys, name, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		lines := bytes.SplitAfter(content, []byte("\n"))
		for what, changed := range map[string][]byte{
			"changed": bytes.Replace(content, []byte("change-user"), []byte("create-user"), 1),
			"removed": bytes.Join(lines[1:], nil),
			"twice":   append(bytes.Clone(lines[0]), content...),
		} {
			damaged := fsys.CrashClone(memfs.Everything)
			f, err := damaged.Open(name)
			if err == nil {
				err = f.Truncate(0)
			}
			if err == nil {
				_, err = f.WriteAt(changed, 0)
			}
			if err != nil {
				t.Fatal(err)
			}
			// Removing the very first line may go unnoticed, because the log then looks like one
			// whose old files were removed.
			mayPass := month == "2026-12" && what == "removed"
			if _, err := read(t, damaged); !errors.Is(err, fault.Corrupt) && !mayPass {
				t.Errorf("%s: a line is %s: %v", month, what, err)
			}
		}
	}
}

// TestOldFiles checks that the chain stays valid when the clock is set back to an earlier month,
// and when the oldest file is removed.
func TestOldFiles(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	const host = 1
	l := New(fsys, host, nil, slog.New(slog.DiscardHandler))
	now := time.Date(2026, 12, 31, 23, 59, 0, 0, time.UTC)
	l.now = func() time.Time { return now }

	// Write a line in December, one in January, and one after the clock is set back to December.
	firstHash := ""
	for _, jump := range []time.Duration{0, 24 * time.Hour, -24 * time.Hour} {
		now = now.Add(jump)
		if _, err := l.Begin(t.Context(), Entry{Action: "x"}); err != nil {
			t.Fatal(err)
		}
		chains, err := Read(fsys, func(string, *Entry) error { return nil })
		if err != nil || len(chains) != 1 || chains[0].First != "" {
			t.Fatal(chains, err)
		}
		if firstHash == "" {
			firstHash = chains[0].Last
		}
	}

	// Remove December's file. The last two lines are in January's file, and the first of them still
	// has the hash of the removed line.
	if err := fsys.Remove(l.dir() + "/2026-12" + extension); err != nil {
		t.Fatal(err)
	}
	chains, err := Read(fsys, func(string, *Entry) error { return nil })
	if err != nil || chains[0].Lines != 2 || chains[0].First != firstHash {
		t.Errorf("%+v, %v; want 2 lines after %s", chains, err, firstHash)
	}
}

// TestTornLine appends the end of a line without its beginning, as a power cut can. Reading and
// writing must skip it.
func TestTornLine(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	const host = 1
	l := New(fsys, host, nil, slog.New(slog.DiscardHandler))

	// add writes a line, and checks that the log then has want entries.
	add := func(want int) {
		t.Helper()
		if _, err := l.Begin(t.Context(), Entry{Action: "x"}); err != nil {
			t.Fatal(err)
		}
		if all, err := read(t, fsys); err != nil || len(all) != want {
			t.Errorf("%d entries, %v; want %d", len(all), err, want)
		}
	}
	add(1)
	add(2)
	f, err := fsys.Open(l.dir() + "/" + time.Now().UTC().Format(monthForm) + extension)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err == nil {
		_, err = f.WriteAt([]byte("\x00\x00\x00\x00\"}\n"), size)
	}
	if err != nil {
		t.Fatal(err)
	}
	if all, err := read(t, fsys); err != nil || len(all) != 2 {
		t.Errorf("with a torn line: %d entries, %v", len(all), err)
	}
	add(3)
}

// TestHangingMount lets the file system hang. The first write must fail after writeTimeout, and
// later ones at once.
func TestHangingMount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := &hanging{FS: memfs.New(), until: make(chan struct{})}
		const host = 1
		l := New(fsys, host, nil, slog.New(slog.DiscardHandler))
		for i, want := range []time.Duration{writeTimeout, 0, 0} {
			begun := time.Now()
			if _, err := l.Begin(t.Context(), Entry{Action: "x"}); !errors.Is(err, fault.Unavailable) {
				t.Errorf("%d: %v", i, err)
			}
			if took := time.Since(begun); took != want {
				t.Errorf("%d: it took %v, want %v", i, took, want)
			}
			// Let the first write hang for longer than writeTimeout, not for exactly that long.
			time.Sleep(time.Millisecond)
		}

		// Once the file system answers, writes work again.
		close(fsys.until)
		synctest.Wait()
		if _, err := l.Begin(t.Context(), Entry{Action: "x"}); err != nil {
			t.Error(err)
		}
	})
}

// TestHeldForTheMount checks that a change succeeds after a stall of the mount if its request can
// be held, even if it arrives when the log is known to hang.
func TestHeldForTheMount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := &hanging{FS: memfs.New(), until: make(chan struct{})}
		const host = 1
		l := New(fsys, host, nil, slog.New(slog.DiscardHandler))

		// Set up what a gateway needs to hold requests. It knows that the mount is stalled, so it
		// holds them for longer than Limit.
		const maxRunning, memory = 1, 1 << 30
		const stalled, cutOff = true, false
		queue := fair.New(maxRunning, memory)
		room := held.NewRoom(held.Options{Limit: 50 * time.Second, Queue: queue, Memory: memory, Most: 100,
			HungUp:       func(context.Context) bool { return false },
			Connectivity: func() (_, _ bool) { return stalled, cutOff }})

		// Two requests arrive 40 s apart. So the second one finds a write that has hung for much
		// longer than writeTimeout.
		var all sync.WaitGroup
		for range 2 {
			all.Go(func() {
				var r held.Request
				var permit fair.Permit
				const usesTLS = false
				ctx := room.Admit(t.Context(), &r, &permit, usesTLS)
				if err := permit.Enter(ctx, queue, fair.Sender{}, fair.Reads); err != nil {
					t.Error(err)
				}
				if _, err := l.Begin(ctx, Entry{Action: "x"}); err != nil {
					t.Error(err)
				}
				const unavailable, clientLeft = false, false
				r.Finish(unavailable, clientLeft)
			})
			time.Sleep(40 * time.Second)
		}
		close(fsys.until)
		all.Wait()
	})
}

// hanging is a file system whose Open blocks until the channel in the field "until" is closed.
type hanging struct {
	fsbackend.FS
	until chan struct{}
}

func (h *hanging) Open(name string) (fsbackend.File, error) {
	<-h.until
	return h.FS.Open(name)
}

// TestProcesses checks that the chain stays valid when several processes of one host write at the
// same time, and after a process has died in the middle of a line.
func TestProcesses(t *testing.T) {
	t.Parallel()
	fsys, err := fsbackend.NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}

	// Each Log stands for a process. Together they write 4 * 20 changes of two lines each.
	const host = 1
	var work sync.WaitGroup
	for range 4 {
		l := New(fsys, host, nil, slog.New(slog.DiscardHandler))
		work.Go(func() {
			for range 20 {
				end, err := l.Begin(t.Context(), Entry{Action: "x"})
				if err != nil {
					t.Error(err)
					return
				}
				end(nil, nil, nil)
			}
		})
	}
	work.Wait()

	// Append the beginning of a line, as a dying process leaves it. A new process must write on.
	l := New(fsys, host, nil, slog.New(slog.DiscardHandler))
	name := l.dir() + "/" + time.Now().UTC().Format(monthForm) + extension
	f, err := fsys.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err == nil {
		_, err = f.WriteAt([]byte(`{"time":"2026-`), size)
	}
	if err != nil {
		t.Fatal(err)
	}
	if all, err := read(t, fsys); err != nil || len(all) != 160 {
		t.Errorf("%d entries, %v", len(all), err)
	}
	l.Refuse(t.Context(), Entry{Action: "y"})
	if all, err := read(t, fsys); err != nil || len(all) != 161 {
		t.Errorf("after a torn line: %d entries, %v", len(all), err)
	}
}

// TestWebhook checks that both lines of a change reach the webhook in order and with the token,
// although its first request fails.
func TestWebhook(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var got []string
	fail := 1 // how many requests the server still fails
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if fail > 0 || r.Header.Get("Authorization") != "Bearer secret" {
			fail--
			w.WriteHeader(500)
			return
		}
		b, _ := io.ReadAll(r.Body)
		got = append(got, string(b))
	}))
	defer s.Close()
	hook := NewWebhook(s.URL, "secret", slog.New(slog.DiscardHandler))
	l := New(memfs.New(), cluster.HostID(1), hook.Send, slog.New(slog.DiscardHandler))
	end, err := l.Begin(t.Context(), Entry{Action: "x"})
	if err != nil {
		t.Fatal(err)
	}
	// End the change without states before and after, and without a failure.
	end(nil, nil, nil)
	hook.Close() // waits until the queued lines are sent
	if len(got) != 2 || !strings.Contains(got[0], `"begun"`) || !strings.Contains(got[1], `"done"`) {
		t.Errorf("got %q", got)
	}
}

// TestWebhookRefuses checks that the background job counts as failing after the URL has rejected a
// line, and recovers with the next line that is accepted.
func TestWebhookRefuses(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if b, _ := io.ReadAll(r.Body); string(b) == "bad" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer s.Close()
	const noToken = ""
	hook := NewWebhook(s.URL, noToken, slog.New(slog.DiscardHandler))
	defer hook.Close()
	for _, step := range []struct {
		line string
		want worker.State
	}{{"bad", worker.StateFailing}, {"good", worker.StateIdle}} {
		hook.Send([]byte(step.line))
		job := hook.Jobs()[0]
		for ; job.State != step.want; job = hook.Jobs()[0] {
			time.Sleep(time.Millisecond)
		}
		// The last error stays visible even after the job has recovered.
		if !strings.Contains(job.LastError, "400") {
			t.Errorf("after the line %q: %+v", step.line, job)
		}
	}
}

// TestCost bounds the file operations that one line needs, because each takes time on a slow mount.
func TestCost(t *testing.T) {
	t.Parallel()
	fsys, counted := fsbackend.Count(memfs.New())
	const host = 1
	l := New(fsys, host, nil, slog.New(slog.DiscardHandler))
	change := func() {
		end, err := l.Begin(t.Context(), Entry{Action: "change-user"})
		if err != nil {
			t.Fatal(err)
		}
		end(nil, nil, nil)
	}
	total := func() (n int64) {
		for _, c := range []*atomic.Int64{&counted.Reads, &counted.Writes, &counted.Datasyncs, &counted.Syncs,
			&counted.DirSyncs, &counted.Opens, &counted.Lists, &counted.Stats} {
			n += c.Load()
		}
		return n
	}
	change() // the first change also creates the files, so it is not counted
	before := total()
	const changes, linesPerChange = 10, 2
	for range changes {
		change()
	}
	if n := (total() - before) / changes / linesPerChange; n > 7 {
		t.Errorf("a line needs %d operations, want 7: open the lock and pending, list, stat, write twice, sync", n)
	}
}
