package nameserver

import (
	"errors"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestStrayGuards executes the first try of a guard after its object has got a name. When the guard
// ends, the bytes must stay as long as they would without it, and no longer.
func TestStrayGuards(t *testing.T) {
	t.Parallel()
	guard := func(s *Server, l cluster.Link) error {
		return s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: "k", Content: l, Timeout: time.Minute})
	}
	entry := cluster.Entry{Key: "k", Modified: when, Size: 1, ETag: "x"}
	// Each names l, and returns what removes the name.
	holders := map[string]func(*testing.T, *site, *Server, cluster.Link) (func() error, error){
		"old version": func(t *testing.T, st *site, s *Server, l cluster.Link) (func() error, error) {
			r := cluster.CreateEntryRequest{Bucket: 1, Versioning: cluster.VersioningEnabled, Entry: entry}
			r.Entry.Content = l
			e, err := s.CreateEntry(ctxb, r)
			put(t, st, s, 1, "k", cluster.VersioningEnabled)
			return func() error {
				_, err := s.DeleteEntry(ctxb, cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled,
					LookupRequest: cluster.LookupRequest{Bucket: 1, Key: "k", Version: e.Version}})
				return err
			}, err
		},
		"object": func(t *testing.T, _ *site, s *Server, l cluster.Link) (func() error, error) {
			r := cluster.CreateEntryRequest{Bucket: 1, Entry: entry}
			r.Entry.Content = l
			_, err := s.CreateEntry(ctxb, r)
			return func() error { remove(t, s, 1, "k"); return nil }, err
		},
		"part": func(_ *testing.T, _ *site, s *Server, l cluster.Link) (func() error, error) {
			id := cluster.NewUploadID()
			err := errors.Join(s.CreateUpload(ctxb, 1, cluster.Upload{ID: id, Key: "k", Initiated: when}),
				s.PutPart(ctxb, 1, "k", id, cluster.Part{Number: 1, Size: 1, Content: l, Modified: when, ETag: "x"}))
			return func() error { return s.AbortUpload(ctxb, 1, "k", id) }, err
		},
		"table": func(t *testing.T, _ *site, s *Server, l cluster.Link) (func() error, error) {
			_, err := s.CreateFromParts(ctxb, cluster.CreateEntryRequest{Bucket: 1, Entry: entry},
				[]cluster.Part{{Number: 1, Size: 1, Content: l, Modified: when, ETag: "x"}})
			return func() error { remove(t, s, 1, "k"); return nil }, err
		},
	}
	for name, hold := range holders {
		for _, order := range []string{"expires first", "is dropped first", "outlasts the name"} {
			t.Run(name+"/"+order, func(t *testing.T) {
				t.Parallel()
				st, s := delayed(t)
				l := st.links.Make(1)
				no := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				after := func(d time.Duration, exists bool) {
					t.Helper()
					st.clock.Advance(d)
					collectNow(t, s)
					if st.links.Has(l) != exists {
						t.Fatalf("%s later the object exists: %t", d, !exists)
					}
				}
				no(guard(s, l))
				unname, err := hold(t, st, s, l)
				no(err)
				no(guard(s, l))
				switch order {
				case "expires first":
					after(time.Minute, true)
					after(59*time.Minute, true)
				case "is dropped first":
					no(s.DropGuard(ctxb, []cluster.Link{l}))
					after(59*time.Minute, true)
				}
				no(unname())
				after(2*time.Minute, true)
				after(57*time.Minute, true)
				after(time.Hour, false)
				if n := queueLength(t, s); n != 0 || s.guards.len() != 0 {
					t.Errorf("%d entries and %d guards are left", n, s.guards.len())
				}
			})
		}
	}
}

// TestQueuedObjectGetsNoGuard repeats a guard at the successor of the server that has queued its
// object. A deletion by either of them may be under way, so the object must not get a name.
func TestQueuedObjectGetsNoGuard(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*site, *Server, cluster.Link) error{
		"dropped": func(_ *site, s *Server, l cluster.Link) error { return s.DropGuard(ctxb, []cluster.Link{l}) },
		"expired": func(st *site, s *Server, _ cluster.Link) error {
			st.clock.Advance(2 * time.Minute)
			return s.expireNow(ctxb)
		},
		"removal called off": func(_ *site, s *Server, l cluster.Link) error {
			if _, err := s.RefuseGuards(ctxb, l.Server, 1, cluster.GuardsEnded); err != nil {
				return err
			}
			_, err := s.RefuseGuards(ctxb, l.Server, 2, cluster.GuardsAllowed)
			return err
		},
		"named and deleted": func(_ *site, s *Server, l cluster.Link) error {
			if _, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: 1,
				Entry: cluster.Entry{Key: "k", Size: 1, Content: l, Modified: when}}); err != nil {
				return err
			}
			_, err := s.DeleteEntry(ctxb,
				cluster.DeleteEntryRequest{LookupRequest: cluster.LookupRequest{Bucket: 1, Key: "k"}})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			st, s := delayed(t)
			g := cluster.Guard{Bucket: 1, Key: "k", Content: st.links.Make(1), Timeout: time.Minute}
			if err := s.Guard(ctxb, g); err != nil {
				t.Fatal(err)
			}
			if err := end(st, s, g.Content); err != nil {
				t.Fatal(err)
			}
			st.links.Fail(1, true) // the deletion is sent, and gets no answer
			st.clock.Advance(time.Hour)
			if err := s.CollectNow(ctxb); !errors.Is(err, fault.Unavailable) {
				t.Fatalf("the collector: got %v, want %v", err, fault.Unavailable)
			}
			st.kill(s)
			s = st.mustOpen(t, false)
			if err := s.Guard(ctxb, g); !errors.Is(err, fault.GuardGone) {
				t.Errorf("got %v, want %v", err, fault.GuardGone)
			}
			st.links.Fail(1, false)
			collectNow(t, s)
			if st.links.Has(g.Content) || queueLength(t, s) != 0 {
				t.Error("the object is not collected")
			}
		})
	}
}
