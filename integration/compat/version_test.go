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

// version is what the tests observe: the working tree, or a release while it is being recorded.
type version struct {
	name     string // todayName, or a number such as 0.2.0
	source   string // the top of its source tree
	programs func(rig.T) rig.Programs
}

const todayName = "today"

func today(t *testing.T) *version {
	return &version{name: todayName, source: releases.Root(t), programs: rig.TodayWithFUSE}
}

func released(t *testing.T, r releases.Release) *version {
	programs := rig.Programs(r.Bin(t))
	return &version{name: r.Version, source: r.Source(t), programs: func(rig.T) rig.Programs { return programs }}
}

// has reports whether the version is that release or a later one.
func (v *version) has(t *testing.T, release string) bool {
	return v.name == todayName || releases.Release{Version: v.name}.AtLeast(t, release)
}

// newStore returns a store that does not exist yet. Its leases outlast a busy machine, and its
// small logs and reserves make each start cheap.
func (v *version) newStore(t *testing.T, env ...string) *rig.Store {
	settings := []string{"OSTOR_PROFILE=safe", "OSTOR_LOG_SIZE=16", "OSTOR_MEMTABLE=1", "GOGC=400"}
	return v.programs(t).NewStore(t, append(settings, env...)...)
}

// walk visits the files of the source by their paths. It leaves out what make has built, the tools
// of developers, and hidden directories.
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

// read returns a file of the source.
func (v *version) read(t *testing.T, name string) string {
	t.Helper()
	return harness.ReadFile(t, filepath.Join(v.source, name))
}

// isCode reports whether a file has Go code that is no test.
func isCode(name string) bool {
	return path.Ext(name) == ".go" && !strings.HasSuffix(name, "_test.go") && !strings.Contains(name, "/testdata/")
}
