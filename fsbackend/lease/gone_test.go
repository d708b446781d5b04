package lease

import (
	"errors"
	"syscall"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
)

// TestManifestDisappears lets a later owner remove a generation whose manifest another process has
// just opened in Acquire. That process must see no manifest, and no error.
func TestManifestDisappears(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.writeManifest(w.acquire(w.options(1)))
		old := fsbackend.GenerationDir(dir, 1)
		remove := func() {
			if err := errors.Join(w.fs.Remove(old+"/"+fsbackend.ManifestName), w.fs.Remove(old)); err != nil {
				t.Error(err)
			}
		}
		// The removal shows either as ESTALE from the sync, as on NFS, or as a missing directory
		// after the manifest was opened. Each faultfs.Rule below simulates one of these cases. In
		// the second rule, the tiny Delay lets the open succeed: a rule with neither Delay nor Err
		// would inject EIO.
		for _, rule := range []faultfs.Rule{
			{Ops: faultfs.OpSync, Name: fsbackend.ManifestName, Err: syscall.ESTALE},
			{Ops: faultfs.OpOpen, Name: fsbackend.ManifestName, Delay: 1, Then: remove},
		} {
			o := w.options(2)
			o.FS = faultfs.New(w.fs, 1, rule)
			if found, err := o.syncManifest(1); found || err != nil {
				t.Errorf("%v: got %t, %v, want no manifest", rule.Ops, found, err)
			}
		}
	})
}
