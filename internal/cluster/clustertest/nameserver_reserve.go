package clustertest

import (
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// testReservedVersions checks that a version gets its reserved id whenever that keeps the order of
// the key's versions, and a new id otherwise. It becomes the current version in both cases.
func testReservedVersions(s *suite) {
	const enabled = cluster.VersioningEnabled
	reserve := func(key string) cluster.VersionID {
		id, err := s.ns.ReserveVersion(s.ctx, s.bucket, key)
		s.no(err)
		return id
	}
	create := func(key string, v cluster.Versioning, reserved cluster.VersionID) cluster.Entry {
		e, err := s.ns.CreateEntry(s.ctx,
			cluster.CreateEntryRequest{Bucket: s.bucket, Versioning: v, Entry: s.entry(key), Reserved: reserved})
		s.no(err)
		return e
	}
	// check demands that made is the current version, and that it has the reserved id exactly if
	// wantReserved is true.
	check := func(what string, made cluster.Entry, reserved cluster.VersionID, wantReserved bool) {
		s.Helper()
		current, err := s.lookup(made.Key)
		s.no(err)
		if current.Version != made.Version || (made.Version == reserved) != wantReserved {
			s.Errorf("%s: reserved %s, made %s, current %s; want the reserved id: %t", what, reserved, made.Version,
				current.Version, wantReserved)
		}
	}

	const getsReservedID, getsNewID = true, false

	id := reserve("k")
	s.create("other", enabled)
	check("a new key", create("k", enabled, id), id, getsReservedID)
	check("the same id again", create("k", enabled, id), id, getsNewID)

	id = reserve("k")
	check("a second version", create("k", enabled, id), id, getsReservedID)

	id = reserve("k")
	s.delete("k", enabled)
	check("after a newer version", create("k", enabled, id), id, getsNewID)

	id = reserve("k")
	id.Sequence += 1000
	check("an id that nobody has reserved", create("k", enabled, id), id, getsNewID)

	id = reserve("k")
	check("a null version", create("k", cluster.VersioningSuspended, id), id, getsNewID)

	upload, parts := s.upload("parts", 2)
	r := s.complete("parts", upload, parts)
	r.Versioning = enabled
	r.Reserved = reserve("parts")
	for _, what := range []string{"an upload", "a repeated upload"} {
		e, err := s.ns.CompleteUpload(s.ctx, r)
		s.no(err)
		check(what, e, r.Reserved, getsReservedID)
	}

	_, err := s.ns.ReserveVersion(s.ctx, s.bucket, "" /* key */)
	s.want(err, fault.Invalid)
}
