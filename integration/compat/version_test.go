package compat

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// version is a version of ostor that the tests observe: the working tree, or a release that is
// being recorded.
type version struct {
	name     string // "today" for the working tree, or the number of a release, such as 0.2.0
	source   string // the root directory of the version's source tree
	programs func(rig.T) rig.Programs
}

const todayName = "today"

// today returns the version in the working tree.
func today(t *testing.T) *version {
	return &version{name: todayName, source: releases.Root(t), programs: rig.TodayWithFUSE}
}

// released returns the version of a release, with its own programs and source.
func released(t *testing.T, r releases.Release) *version {
	programs := rig.Programs(r.Bin(t))
	return &version{name: r.Version, source: r.Source(t), programs: func(rig.T) rig.Programs { return programs }}
}

// has reports whether v is the given release or a later version.
func (v *version) has(t *testing.T, release string) bool {
	return v.name == todayName || releases.Release{Version: v.name}.AtLeast(t, release)
}

// newStore returns a store for the version's programs, with further environment variables. Its
// directory does not exist yet. The store has long leases, which do not expire on a busy machine,
// and small logs and memtables, which make each start cheap.
func (v *version) newStore(t *testing.T, env ...string) *rig.Store {
	settings := []string{"OSTOR_PROFILE=safe", "OSTOR_LOG_SIZE=16", "OSTOR_MEMTABLE=1", "GOGC=400"}
	return v.programs(t).NewStore(t, append(settings, env...)...)
}

// walk calls visit with the relative path of each file in the version's source tree. It skips build
// output, the developers' tools, and hidden directories.
func (v *version) walk(t *testing.T, visit func(name string)) {
	t.Helper()
	must.Succeed(t, fs.WalkDir(os.DirFS(v.source), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil, name == ".":
			return err
		case !d.IsDir():
			visit(name)
		case name[0] == '.', name == "bin", name == "dist", name == "internal/tools":
			return fs.SkipDir
		}
		return nil
	}))
}

// read returns the contents of a file in the version's source tree.
func (v *version) read(t *testing.T, name string) string {
	t.Helper()
	return harness.ReadFile(t, filepath.Join(v.source, name))
}

// isCode reports whether a path names a Go file that is neither a test nor test data.
func isCode(name string) bool {
	return path.Ext(name) == ".go" && !strings.HasSuffix(name, "_test.go") && !strings.Contains(name, "/testdata/")
}
