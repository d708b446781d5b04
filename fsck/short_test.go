package fsck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// cutPoolFile shortens the first pool file of the site, which holds only objects with names.
func (st *site) cutPoolFile(newSize func(size int64) int64) {
	st.Helper()
	for dir, name := range st.files(st.orphan.Server) {
		if !strings.HasPrefix(name, "pool-") {
			continue
		}
		f, err := st.fs.Open(dir + name)
		must.Succeed(st.T, err)
		size, err := f.Size()
		must.Succeed(st.T, err)
		must.Succeed(st.T, errors.Join(f.Truncate(newSize(size)), f.Close()))
		return
	}
	st.Fatal("there is no pool file")
}

// wantNamed checks that a report names exactly the keys that the running site cannot read.
func (st *site) wantNamed(report string) {
	st.Helper()
	unreadable := 0
	for i, l := range st.links {
		s := st.running.objects[l.Server]
		info, err := s.StatObject(st.Context(), l.Object)
		must.Succeed(st.T, err)
		damaged := s.ReadObject(st.Context(), l.Object, 0, info.Size, io.Discard) != nil
		if damaged {
			unreadable++
		}
		if named := strings.Contains(report, fmt.Sprintf(`key "k%d"`, i)); named != damaged {
			st.Errorf("k%d: damaged is %v, but named is %v:\n%s", i, damaged, named, report)
		}
	}
	if unreadable == 0 {
		st.Error("the cut has damaged no object")
	}
}

// TestShortPoolFile truncates a pool file, and checks that fsck names the affected keys even
// without Options.Payloads. The headers of a region come before its blocks, so most truncations
// leave the headers intact.
func TestShortPoolFile(t *testing.T) {
	t.Parallel()
	for name, newSize := range map[string]func(int64) int64{
		"within a late payload":   func(size int64) int64 { return size/4096*4096 - 8192 + 100 },
		"in the middle":           func(size int64) int64 { return size / 2 },
		"after the first headers": func(int64) int64 { return 16 << 10 },
		"to nothing":              func(int64) int64 { return 0 },
	} {
		t.Run(name+", stopped", func(t *testing.T) {
			st := newEvenSite(t)
			st.cutPoolFile(newSize)
			_, got := st.check(Options{})
			st.start()
			st.wantNamed(strings.Join(got, "\n"))
		})
		t.Run(name+", running", func(t *testing.T) {
			st := newEvenSite(t)
			st.start()
			st.cutPoolFile(newSize)
			st.wantNamed(st.checkOnline(OnlineOptions{}))
		})
	}
}

// TestShortPoolFileNamesClones truncates the files of an object that only a clone refers to. The
// check must name the clone's key.
func TestShortPoolFileNamesClones(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	stop := st.start()
	clone := cluster.Link{Server: st.orphan.Server, Object: cluster.NewObjectID()}
	large := cluster.NewObjectID()
	const size = 200 << 10
	s := st.running.objects[clone.Server]
	_, err := s.CreateObject(context.Background(), large, size, strings.NewReader(strings.Repeat("x", size)))
	must.Succeed(t, err)
	_, err = s.CloneObject(context.Background(), clone.Object, large, 0, size)
	must.Succeed(t, err)
	stop()
	st.addName("copy", clone, size)

	// Cut the end off the files with blocks of 64 KiB and more. Only the large object has such
	// blocks.
	for dir, name := range st.files(clone.Server) {
		if strings.HasPrefix(name, "pool-") && name >= "pool-04" {
			f, err := st.fs.Open(dir + name)
			must.Succeed(t, err)
			length, err := f.Size()
			must.Succeed(t, err)
			must.Succeed(t, errors.Join(f.Truncate(length-(60<<10)), f.Close()))
		}
	}
	if _, got := st.check(Options{}); !strings.Contains(strings.Join(got, "\n"), `key "copy"`) {
		t.Errorf("the copy is not named:\n%s", strings.Join(got, "\n"))
	}
}
