package nameserver

import (
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestObjectLock checks that retentions and legal holds protect versions from removal and
// replacement until they end or are bypassed, and that a retention cannot be weakened.
func TestObjectLock(t *testing.T) {
	t.Parallel()
	s := newSite(memfs.New())
	srv := s.mustOpen(t, false)
	ctx := t.Context()
	now := s.clock.Now()
	day := 24 * time.Hour
	create := func(v cluster.Versioning, attrs ...cluster.Attribute) (cluster.Entry, error) {
		return srv.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: 1, Versioning: v,
			Entry: cluster.Entry{Key: "k", Modified: now, ETag: "d41d8cd98f00b204e9800998ecf8427e", Attrs: attrs}})
	}
	retention := func(compliance bool, d time.Duration) cluster.Attribute {
		r := cluster.Retention{Compliance: compliance, Until: s.clock.Now().Add(d)}
		return cluster.Attribute{ID: cluster.AttrRetention, Value: r.Encode()}
	}
	hold := func(on bool) cluster.Attribute {
		return cluster.Attribute{ID: cluster.AttrLegalHold, Value: cluster.EncodeLegalHold(on)}
	}
	const ok = fault.Other // as the wanted kind of error, it says that the call must succeed
	want := func(what string, err error, kind fault.Kind) {
		t.Helper()
		if kind == ok && err != nil {
			t.Errorf("%s: got %v, want no error", what, err)
		}
		if kind != ok && fault.KindOf(err) != kind {
			t.Errorf("%s: got %v, want kind %v", what, err, kind)
		}
	}
	update := func(what string, e cluster.Entry, bypass bool, kind fault.Kind, set ...cluster.Attribute) {
		t.Helper()
		version := cluster.LookupRequest{Bucket: 1, Key: "k", Version: e.Version, Bypass: bypass}
		_, err := srv.UpdateEntry(ctx, cluster.UpdateEntryRequest{LookupRequest: version, Set: set})
		want(what, err, kind)
	}
	remove := func(what string, e cluster.Entry, bypass bool, kind fault.Kind) {
		t.Helper()
		_, err := srv.DeleteEntry(ctx, cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled, Modified: now,
			LookupRequest: cluster.LookupRequest{Bucket: 1, Key: "k", Version: e.Version, Bypass: bypass}})
		want(what, err, kind)
	}

	governed, err := create(cluster.VersioningEnabled, retention(false, day))
	want("create", err, ok)
	complied, err := create(cluster.VersioningEnabled, retention(true, day))
	want("create", err, ok)
	held, err := create(cluster.VersioningEnabled, hold(true))
	want("create", err, ok)
	remove("governance", governed, false, fault.Denied)
	remove("compliance", complied, true, fault.Denied)
	remove("legal hold", held, true, fault.Denied)

	// Locks do not prevent a deletion without a version id, because that only adds a delete marker.
	// The marker itself is not locked.
	d, err := srv.DeleteEntry(ctx, cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled, Modified: now,
		LookupRequest: cluster.LookupRequest{Bucket: 1, Key: "k"}})
	want("add a delete marker", err, ok)
	remove("delete marker", cluster.Entry{Version: d.Version}, false, ok)

	update("governance, later", governed, false, ok, retention(false, 2*day))
	update("governance, earlier", governed, false, fault.Denied, retention(false, day))
	update("governance to compliance", governed, false, fault.Denied, retention(true, 2*day))
	update("governance, none", governed, false, fault.Denied, cluster.Attribute{ID: cluster.AttrRetention})
	update("governance, bypassed", governed, true, ok, retention(false, day))
	update("compliance, later", complied, false, ok, retention(true, 2*day))
	update("compliance, earlier", complied, true, fault.Denied, retention(true, day))
	update("compliance to governance", complied, true, fault.Denied, retention(false, 3*day))
	update("compliance, none", complied, true, fault.Denied, cluster.Attribute{ID: cluster.AttrRetention})
	update("malformed", held, true, fault.Invalid, cluster.Attribute{ID: cluster.AttrRetention, Value: []byte("x")})
	update("tags of a locked version", complied, false, ok, cluster.Attribute{ID: cluster.AttrTags, Value: []byte("x")})
	otherKey := cluster.Attribute{ID: cluster.AttrSSE, Value: []byte("x")}
	update("key under governance", governed, true, fault.Denied, otherKey)
	update("key under compliance", complied, true, fault.Denied, otherKey)
	update("no key under compliance", complied, true, fault.Denied, cluster.Attribute{ID: cluster.AttrSSE})
	update("key together with the end of a hold", held, true, fault.Denied, hold(false), otherKey)
	update("hold off", held, false, ok, hold(false))
	update("key without legal hold", held, false, ok, otherKey)
	remove("without legal hold", held, false, ok)
	remove("bypassed", governed, true, ok)
	s.clock.Advance(2 * day)
	update("key after the retention", complied, false, ok, otherKey)
	update("after the retention", complied, false, ok, cluster.Attribute{ID: cluster.AttrRetention})
	remove("after the retention", complied, false, ok)

	// A null version can be replaced only if it may be removed, whether it is current or not.
	null, err := create(cluster.VersioningSuspended, hold(true))
	want("create null", err, ok)
	_, err = create(cluster.VersioningSuspended)
	want("replace the current null version", err, fault.Denied)
	_, err = create(cluster.VersioningEnabled)
	want("add a newer version", err, ok)
	_, err = create(cluster.VersioningSuspended)
	want("replace the noncurrent null version", err, fault.Denied)
	update("hold off", null, false, ok, hold(false))
	_, err = create(cluster.VersioningSuspended)
	want("replace it without legal hold", err, ok)
}
