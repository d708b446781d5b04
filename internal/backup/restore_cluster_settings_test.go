package backup

import (
	"maps"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestRestoredStoreMakesNoBackups checks that a restored store has the settings for its hosts, but
// does not begin to remove the snapshots of the original.
func TestRestoredStoreMakesNoBackups(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk twice")
	dir := t.TempDir()
	s := serve(t, dir)
	values := map[string]string{"region": "eu", "backup-dir": "/backup", "backup-keep": "1d", "backup-every": "1h"}
	must.Get(discovery.SettingsChange{Set: values}.Publish(must.Get(fsbackend.NewOS(dir))))
	s.backup()

	var notes string
	to := NewStore{Dir: t.TempDir(), Config: newHost(t), Log: quiet, Say: func(note string) { notes += note }}
	must.Get(restoreOf(t, s.Backend, "").Store(t.Context(), to))
	delete(values, "backup-every")
	got := must.Get(discovery.LoadSettings(must.Get(fsbackend.NewOS(to.Dir)))).ForHosts()
	if !maps.Equal(got, values) || !strings.Contains(notes, "backup-every=1h") {
		t.Errorf("got the settings %v and the notes %q", got, notes)
	}
}
