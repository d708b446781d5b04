package fsck

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/nameserver"
	"ostor/objserver"
)

// emptyDir removes all files of a service except those in keep, as a missing mount or an incomplete
// restore does.
func (st *site) emptyDir(id cluster.ServiceID, keep ...string) {
	st.Helper()
	dir := discovery.ServiceDir(id)
	gen := dir + "/" + fsbackend.GenDir
	st.removeFiles(id, func(string) bool { return true })
	for _, d := range []string{gen, dir} {
		names, err := st.fs.List(d)
		must.Succeed(st.T, err)
		for _, name := range names {
			if !slices.Contains(keep, name) {
				must.Succeed(st.T, st.fs.Remove(d+"/"+name))
			}
		}
	}
}

// markServed gives each service a claim, and records in the volume that the service has served, as
// a start does.
func (st *site) markServed() {
	st.Helper()
	for _, id := range append(st.volume.Objects(), st.volume.Names...) {
		gen := discovery.ServiceDir(id) + "/" + fsbackend.GenDir
		f, err := st.fs.Create(gen + "/" + fsbackend.GenerationName(1) + ".claim")
		must.Succeed(st.T, err)
		must.Succeed(st.T, errors.Join(f.Close(), discovery.PublishServed(st.fs, st.volume.ID, id, 1)))
	}
}

// TestEmptyNameServer removes the directory of a name server, or most of it. Then half of the
// objects look like orphans, but no option may let a repair trash or free them.
func TestEmptyNameServer(t *testing.T) {
	t.Parallel()
	const killed = false
	longtest.Only(t, "checks many stores")
	for _, tc := range []struct {
		name   string
		served bool // the volume has recorded that the service has served
		keep   []string
		want   string
	}{
		{"nothing is there", false, nil, `its file "volume" is missing`},
		// The expected problem counts 254 objects without a name: the 253 whose names were on the
		// emptied name server, and the site's orphan.
		{"the volume file is there, and nobody remembers", false, []string{"volume"}, "254 "},
		{"the volume file is there", true, []string{"volume"}, "no generation is there"},
		{"the claims are there", true, []string{"volume", "gen", "0000000001.claim"}, "since generation 1 has served"},
	} {
		// The site has 506 names, half of them on each name server.
		st := newSiteOf(t, 506, killed)
		if tc.served {
			st.markServed()
		}
		id := st.volume.Names[0]
		st.emptyDir(id, tc.keep...)
		for _, believe := range []bool{false, true} {
			s, got := st.check(Options{Repair: true, BelieveOrphans: believe, OrphanAge: anyAge})
			if all := strings.Join(got, "\n"); s.Orphans.Freed+s.Orphans.Trashed != 0 || s.Problems == s.Repaired ||
				!strings.Contains(all, tc.want) {
				t.Errorf("%s, believed %v: %+v\n%.3000s", tc.name, believe, s, all)
			}
		}
	}
}

// TestAcceptedLoss starts a name server that has lost its names, as an administrator does who
// accepts the loss. Nothing may be freed before the remaining names are confirmed, and a rebuild
// must keep all old files. After the confirmation the objects without a name are orphans, but there
// are so many that only BelieveOrphans moves them to the trash.
func TestAcceptedLoss(t *testing.T) {
	t.Parallel()
	const killed = false
	st := newSiteOf(t, 100, killed)
	id := st.volume.Names[0]
	st.emptyDir(id, "volume")
	c := st.cluster(func(o *nameserver.Options) { o.NamesLost = true })
	must.Succeed(t, c.StartName(t.Context(), 0))
	must.Succeed(t, c.Stop())

	// The objects of the 50 lost names, and the site's orphan, have no name.
	if s, got := st.check(Options{Repair: true, BelieveOrphans: true, OrphanAge: anyAge}); s.Orphans.Trashed != 0 ||
		s.Orphans.Kept != 51 || !strings.Contains(strings.Join(got, "\n"), "until an administrator confirms") {
		t.Errorf("not confirmed: %+v, %q", s, got)
	}
	rebuild := Options{Rebuild: true, Only: st.volume.Objects(), FS: st.fs, Volume: st.volume, Own: st.own,
		Objects: objectOptions}
	rebuilt := 0
	rebuild.Rebuilt = func(id cluster.ServiceID, r objserver.RebuildReport) {
		rebuilt++
		if !r.Kept {
			t.Errorf("rebuild of %s before the names are confirmed: old files are not kept", id)
		}
	}
	if _, err := Run(t.Context(), rebuild, func(Problem) {}); err != nil || rebuilt != len(st.volume.Objects()) {
		t.Errorf("rebuild before the names are confirmed: %d, %v", rebuilt, err)
	}
	must.Succeed(t, st.withNameServer(id, func(ns *nameserver.Server) error { return ns.ConfirmNames(t.Context()) }))
	if s, got := st.check(Options{Repair: true, OrphanAge: anyAge}); s.Orphans.Trashed != 0 || s.Orphans.Kept != 51 ||
		!strings.Contains(strings.Join(got, "\n"), "too many to be believed") {
		t.Errorf("confirmed: %+v, %q", s, got)
	}
	if s, got := st.check(Options{Repair: true, OrphanAge: anyAge, BelieveOrphans: true}); s.Orphans.Trashed != 51 ||
		s.Orphans.Freed != 0 || s.Trash != 51 || s.Objects != 50 {
		t.Errorf("believed: %+v, %q", s, got)
	}
}

// TestEmptyObjectServer checks that an object server without its directory does not open, and is
// not rebuilt.
func TestEmptyObjectServer(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	st.markServed()
	id := st.volume.Objects()[0]
	// Only the file "volume" stays in the server's directory.
	st.emptyDir(id, "volume")
	if s, got := st.check(Options{Repair: true, Rebuild: true}); s.Objects != 0 || len(got) != 1 ||
		!strings.Contains(got[0], "not the directory that service "+id.String()+" served from") {
		t.Errorf("%+v, %q", s, got)
	}
	// A rebuild that asks for this very server must be refused too.
	o := Options{Rebuild: true, Only: []cluster.ServiceID{id}, FS: st.fs, Volume: st.volume, Own: st.own,
		Objects: objectOptions}
	if _, err := Run(t.Context(), o, func(Problem) {}); !errors.Is(err, fault.Precondition) {
		t.Errorf("rebuild: %v", err)
	}
}

// TestRebuildOfShortLog lets the host see only a part of the log of an object server. There must be
// no rebuild, because it would lose those objects in the hidden part of the log that have no name.
func TestRebuildOfShortLog(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "checks many stores")
	st := newSite(t)
	id := st.volume.Objects()
	home := fsbackend.GenerationDir(discovery.ServiceDir(id[0]), 1)
	// This file's name says up to which record the log is durable. The log ends long before that.
	f, err := st.fs.Create(home + "/durable-00000000000000999999")
	must.Succeed(t, err)
	must.Succeed(t, f.Close())
	_, err = Run(t.Context(), Options{FS: st.fs, Volume: st.volume, Own: st.own, Objects: objectOptions, Rebuild: true,
		Only: id}, func(Problem) {})
	if short := (*store.ShortLog)(nil); !errors.As(err, &short) {
		t.Errorf("rebuild: %v", err)
	}
}
