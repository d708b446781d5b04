package nameserver

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// downloading is a name server in simulated time whose garbage job runs by itself.
type downloading struct {
	*site
	t *testing.T
	s *Server
}

// listLife is for how long a gateway's list of downloads is valid.
const listLife = 3 * time.Minute

// withDownloads runs a test in simulated time, with a name server whose garbage delay is a minute.
func withDownloads(t *testing.T, test func(t *testing.T, d *downloading)) {
	t.Helper()
	const noCleanStop = false
	synctest.Test(t, func(t *testing.T) {
		d := &downloading{site: newSite(memfs.New()), t: t}
		d.opts.GarbageDelay = time.Minute
		d.s = d.mustOpen(t, noCleanStop)
		test(t, d)
	})
}

// wait lets time pass, both on the server's wall clock and for its timers.
func (d *downloading) wait(span time.Duration) {
	d.clock.Advance(span)
	time.Sleep(span)
}

// list reports the given versions of bucket 1 as all running downloads of a gateway. Without
// versions, it reports that the gateway's downloads have ended.
func (d *downloading) list(gateway uint64, entries ...cluster.Entry) {
	d.t.Helper()
	l := cluster.DownloadList{Gateway: gateway, Life: listLife}
	for _, e := range entries {
		l.Downloads = append(l.Downloads, cluster.Download{Bucket: 1, Version: e.Version})
	}
	if err := d.s.KeepDownloads(ctxb, l); err != nil {
		d.t.Fatal(err)
	}
}

// wantObjects fails the test unless the object servers have n objects.
func (d *downloading) wantObjects(when string, n int) {
	d.t.Helper()
	if got := d.links.Len(); got != n {
		d.t.Fatalf("%s: %d objects, want %d", when, got, n)
	}
}

// putParts creates the object "k" of bucket 1 from n parts.
func putParts(t *testing.T, st *site, s *Server, n int32) cluster.Entry {
	t.Helper()
	const bucket, objectServer = 1, 1
	r := cluster.CompleteUploadRequest{Bucket: bucket, Key: "k", ID: cluster.NewUploadID(), Modified: when}
	if err := s.CreateUpload(ctxb, bucket, cluster.Upload{ID: r.ID, Key: r.Key, Initiated: when}); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		p := cluster.Part{Number: i + 1, Size: cluster.MinPartBytes, ETag: "e", Modified: when,
			Content: st.links.Make(objectServer)}
		g := cluster.Guard{Bucket: bucket, Key: r.Key, Content: p.Content, Timeout: time.Hour}
		if err := s.Guard(ctxb, g); err != nil {
			t.Fatal(err)
		}
		if err := s.PutPart(ctxb, bucket, r.Key, r.ID, p); err != nil {
			t.Fatal(err)
		}
		r.Parts = append(r.Parts, cluster.CompletePart{Number: p.Number, ETag: p.ETag})
	}
	e, err := s.CompleteUpload(ctxb, r)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// TestDownloadsKeepTheirBytes deletes an object that two gateways are sending. Its bytes must stay
// beyond the garbage delay, until both have reported the end of their downloads.
func TestDownloadsKeepTheirBytes(t *testing.T) {
	t.Parallel()
	const (
		bucket  = 1
		epoch   = 1
		noForce = false
	)
	for name, c := range map[string]struct {
		parts      int32
		withBucket bool // the bucket is deleted too
	}{"one object": {}, "parts": {parts: 3}, "parts of a deleted bucket": {parts: 3, withBucket: true}} {
		t.Run(name, func(t *testing.T) {
			withDownloads(t, func(t *testing.T, d *downloading) {
				var e cluster.Entry
				if c.parts == 0 {
					e = put(t, d.site, d.s, bucket, "k", cluster.Unversioned)
				} else {
					e = putParts(t, d.site, d.s, c.parts)
				}
				objects := d.links.Len()
				remove(t, d.s, bucket, "k")
				put(t, d.site, d.s, bucket, "k", cluster.Unversioned) // nobody reads this version
				remove(t, d.s, bucket, "k")
				const firstGateway, secondGateway = 1, 2
				d.list(firstGateway, e)
				d.list(secondGateway, e)
				if c.withBucket {
					if err := d.s.SealBucket(ctxb, bucket, epoch, noForce); err != nil {
						t.Fatal(err)
					}
				}
				d.wait(2 * time.Minute) // twice the garbage delay
				d.wantObjects("with two downloads", objects)
				d.list(firstGateway)
				d.wait(30 * time.Second)
				d.wantObjects("with one download", objects)
				d.list(secondGateway)
				d.wait(2 * idlePoll) // long enough for a pass of the collector
				d.wantObjects("after the downloads", 0)
			})
		})
	}
}

// TestDownloadsOutliveTheirBucket deletes a bucket in each way while a download has just begun. The
// gateway reports the download only afterwards, and then asks for the next page of parts.
func TestDownloadsOutliveTheirBucket(t *testing.T) {
	t.Parallel()
	const (
		bucket       = 1
		epoch        = 1
		noForce      = false
		force        = true
		gateway      = 1
		defaultLimit = 0
	)
	for name, deleteBucket := range map[string]func(*downloading) error{
		"held": func(d *downloading) error {
			remove(d.t, d.s, bucket, "k")
			return d.s.HoldBucket(ctxb, bucket, epoch)
		},
		"sealed": func(d *downloading) error {
			remove(d.t, d.s, bucket, "k")
			return d.s.SealBucket(ctxb, bucket, epoch, noForce)
		},
		"forced": func(d *downloading) error { return d.s.SealBucket(ctxb, bucket, epoch, force) },
	} {
		t.Run(name, func(t *testing.T) {
			withDownloads(t, func(t *testing.T, d *downloading) {
				d.wait(2 * maxListWait) // after a start, the collector first waits for lists
				e := putParts(t, d.site, d.s, 3)
				if err := deleteBucket(d); err != nil {
					t.Fatal(err)
				}
				d.wait(2 * idlePoll) // long enough for a pass of the collector
				d.list(gateway, e)
				d.wait(2 * time.Minute) // twice the garbage delay
				d.wantObjects("during the download", 3)
				// Ask for the parts from the second one on.
				parts, err := d.s.Parts(ctxb, bucket, "k", e.Table, cluster.MinPartBytes, defaultLimit)
				if err != nil || len(parts) != 2 || parts[0].Number != 2 {
					t.Fatalf("the later parts are %+v, %v", parts, err)
				}
				d.list(gateway) // the download has ended
				d.wait(2 * idlePoll)
				d.wantObjects("after the download", 0)
				if _, err := d.s.Parts(ctxb, bucket, "k", e.Table, 0, defaultLimit); !errors.Is(err, fault.NoBucket) {
					t.Errorf("the parts after the download: %v", err)
				}
			})
		})
	}
}

// TestDownloadsKeepNothingForEver checks the three cases in which the bytes of a download are freed
// although its gateway has not reported its end.
func TestDownloadsKeepNothingForEver(t *testing.T) {
	t.Parallel()
	const bucket, gateway = 1, 1
	for name, end := range map[string]func(*downloading, cluster.Entry){
		"the gateway is gone": func(d *downloading, _ cluster.Entry) { d.wait(listLife) },
		"a day has passed":    func(d *downloading, _ cluster.Entry) { d.clock.Advance(maxKeep) },
		"the server is removed": func(d *downloading, e cluster.Entry) {
			const epoch = 1
			if _, err := d.s.RefuseGuards(ctxb, e.Content.Server, epoch, cluster.GuardsRefused); err != nil {
				d.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDownloads(t, func(t *testing.T, d *downloading) {
				if err := d.s.ConfirmNames(ctxb); err != nil {
					t.Fatal(err)
				}
				e := put(t, d.site, d.s, bucket, "k", cluster.Unversioned)
				remove(t, d.s, bucket, "k")
				d.list(gateway, e)
				d.wait(2 * time.Minute) // twice the garbage delay
				d.wantObjects("before", 1)
				end(d, e)
				d.wait(2 * idlePoll) // long enough for a pass of the collector
				d.wantObjects("afterwards", 0)
			})
		})
	}
}

// TestCollectorWaitsForLists checks that the collector deletes nothing after a restart or a lapse
// of the lease, until the gateways have had time to list their downloads again.
func TestCollectorWaitsForLists(t *testing.T) {
	t.Parallel()
	const (
		bucket      = 1
		gateway     = 1
		noCleanStop = false
	)
	for name, fault := range map[string]func(*downloading){
		"restart": func(d *downloading) {
			d.kill(d.s)
			d.s = d.mustOpen(d.t, noCleanStop)
		},
		"lapse": func(d *downloading) { d.owner.Lapse() },
	} {
		t.Run(name, func(t *testing.T) {
			withDownloads(t, func(t *testing.T, d *downloading) {
				d.wait(time.Minute) // the wait after the first start is over
				e := put(t, d.site, d.s, bucket, "k", cluster.Unversioned)
				put(t, d.site, d.s, bucket, "other", cluster.Unversioned)
				remove(t, d.s, bucket, "k")
				remove(t, d.s, bucket, "other")
				fault(d)

				// The garbage is long due, but the collector waits up to maxListWait for the lists.
				d.clock.Advance(time.Hour)
				d.wait(maxListWait - time.Second)
				d.wantObjects("during the wait", 2)

				// A gateway lists one of the two objects just in time. Only the other is deleted.
				d.list(gateway, e)
				d.wait(2 * idlePoll)
				d.wantObjects("after the wait", 1)
				if !d.links.Has(e.Content) {
					t.Error("the download has lost its bytes")
				}
			})
		})
	}
}

// TestReceiverOfSlotsWaitsForLists checks that a server which has received slots begins a new wait
// for the gateways' lists of downloads. It knows of no downloads of its new keys yet.
func TestReceiverOfSlotsWaitsForLists(t *testing.T) {
	t.Parallel()
	const slotsPerBucket, firstServer = 64, 0
	v := newSlotVolume(t, slotsPerBucket)
	table := &v.servers[1].Load().downloads
	before := time.Now()
	v.move(t, firstServer, everySlot)
	table.mu.Lock()
	defer table.mu.Unlock()
	if table.since.Before(before) {
		t.Error("the receiver does not wait for the lists about its new keys")
	}
}

// TestLimitsOfDownloads checks that a list of downloads is refused if its life or its length is out
// of range, or if the server has too many downloads listed already.
func TestLimitsOfDownloads(t *testing.T) {
	t.Parallel()
	_, s := openDelayed(t)
	full := make([]cluster.Download, cluster.MaxDownloads)
	for _, l := range []cluster.DownloadList{{}, {Life: cluster.MaxDownloadLife + 1},
		{Life: time.Minute, Downloads: append(full, cluster.Download{})}} {
		if err := s.KeepDownloads(ctxb, l); !errors.Is(err, fault.Invalid) {
			t.Errorf("%d downloads for %v: %v", len(l.Downloads), l.Life, err)
		}
	}
	// fit is how many lists of the greatest length the server accepts. One more is refused.
	const fit = maxListed / cluster.MaxDownloads
	for gateway := range uint64(fit + 1) {
		err := s.KeepDownloads(ctxb, cluster.DownloadList{Gateway: gateway, Life: time.Hour, Downloads: full})
		if errors.Is(err, fault.Busy) != (gateway == fit) {
			t.Errorf("list %d: %v", gateway, err)
		}
	}
}

// TestPartsOfHalfRemovedTable reads a part table whose first chunk the collector has removed. A
// reader that asks for a removed part must get an error, and not a later part.
func TestPartsOfHalfRemovedTable(t *testing.T) {
	t.Parallel()
	const bucket = 1
	st, s := openDelayed(t)
	e := putParts(t, st, s, 200)
	remove(t, s, bucket, "k")
	prefix := table.TablePrefix(bucket, "k", e.Table)
	// Remove the first chunk of the part table, as the first step of the collector does.
	if err := s.store.Update(ctxb, func(tx *store.Tx) error {
		const limit = 1
		_, _, err := s.removeRange(tx, table.TagTable, prefix, table.Successor(prefix), limit, nil)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	for _, offset := range []int64{0, cluster.MinPartBytes + 1} {
		if parts, err := s.Parts(ctxb, bucket, "k", e.Table, offset, 1); !errors.Is(err, fault.NotFound) {
			t.Errorf("byte %d is in %+v, %v", offset, parts, err)
		}
	}
	if parts, err := s.Parts(ctxb, bucket, "k", e.Table, e.Size-1, 1); err != nil || parts[0].Number != 200 {
		t.Errorf("the last byte is in %+v, %v", parts, err)
	}

	// The collector must be able to remove the rest.
	st.clock.Advance(2 * time.Hour)
	collectNow(t, s)
}
