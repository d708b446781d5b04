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
	const noCleanStop = false
	s := newSite(memfs.New())
	srv := s.mustOpen(t, noCleanStop)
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

	const (
		governance, compliance = false, true // the modes of a retention
		noBypass, bypass       = false, true // whether a request asks to bypass governance mode
		on, off                = true, false // the states of a legal hold
	)
	governed, err := create(cluster.VersioningEnabled, retention(governance, day))
	want("create", err, ok)
	complied, err := create(cluster.VersioningEnabled, retention(compliance, day))
	want("create", err, ok)
	held, err := create(cluster.VersioningEnabled, hold(on))
	want("create", err, ok)
	remove("governance", governed, noBypass, fault.Denied)
	remove("compliance", complied, bypass, fault.Denied)
	remove("legal hold", held, bypass, fault.Denied)

	// Locks do not prevent a deletion without a version id, because that only adds a delete marker.
	// The marker itself is not locked.
	d, err := srv.DeleteEntry(ctx, cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled, Modified: now,
		LookupRequest: cluster.LookupRequest{Bucket: 1, Key: "k"}})
	want("add a delete marker", err, ok)
	remove("delete marker", cluster.Entry{Version: d.Version}, noBypass, ok)

	// A retention can always be extended. Any other change needs governance mode and a bypass. An
	// attribute without a value is removed.
	update("governance, later", governed, noBypass, ok, retention(governance, 2*day))
	update("governance, earlier", governed, noBypass, fault.Denied, retention(governance, day))
	update("governance to compliance", governed, noBypass, fault.Denied, retention(compliance, 2*day))
	update("governance, none", governed, noBypass, fault.Denied, cluster.Attribute{ID: cluster.AttrRetention})
	update("governance, bypassed", governed, bypass, ok, retention(governance, day))
	update("compliance, later", complied, noBypass, ok, retention(compliance, 2*day))
	update("compliance, earlier", complied, bypass, fault.Denied, retention(compliance, day))
	update("compliance to governance", complied, bypass, fault.Denied, retention(governance, 3*day))
	update("compliance, none", complied, bypass, fault.Denied, cluster.Attribute{ID: cluster.AttrRetention})
	update("malformed", held, bypass, fault.Invalid, cluster.Attribute{ID: cluster.AttrRetention, Value: []byte("x")})
	update("tags of a locked version", complied, noBypass, ok,
		cluster.Attribute{ID: cluster.AttrTags, Value: []byte("x")})

	// The encryption key of a locked version cannot be changed, not even with a bypass.
	otherKey := cluster.Attribute{ID: cluster.AttrSSE, Value: []byte("x")}
	update("key under governance", governed, bypass, fault.Denied, otherKey)
	update("key under compliance", complied, bypass, fault.Denied, otherKey)
	update("no key under compliance", complied, bypass, fault.Denied, cluster.Attribute{ID: cluster.AttrSSE})
	update("key together with the end of a hold", held, bypass, fault.Denied, hold(off), otherKey)

	// The protection ends with the legal hold, by a bypass, or when the retention is over.
	update("hold off", held, noBypass, ok, hold(off))
	update("key without legal hold", held, noBypass, ok, otherKey)
	remove("without legal hold", held, noBypass, ok)
	remove("bypassed", governed, bypass, ok)
	s.clock.Advance(2 * day)
	update("key after the retention", complied, noBypass, ok, otherKey)
	update("after the retention", complied, noBypass, ok, cluster.Attribute{ID: cluster.AttrRetention})
	remove("after the retention", complied, noBypass, ok)

	// A null version can be replaced only if it may be removed, whether it is current or not.
	null, err := create(cluster.VersioningSuspended, hold(on))
	want("create null", err, ok)
	_, err = create(cluster.VersioningSuspended)
	want("replace the current null version", err, fault.Denied)
	_, err = create(cluster.VersioningEnabled)
	want("add a newer version", err, ok)
	_, err = create(cluster.VersioningSuspended)
	want("replace the noncurrent null version", err, fault.Denied)
	update("hold off", null, noBypass, ok, hold(off))
	_, err = create(cluster.VersioningSuspended)
	want("replace it without legal hold", err, ok)
}
