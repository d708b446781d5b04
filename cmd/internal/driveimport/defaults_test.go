package driveimport

import (
	"strings"
	"testing"
	"time"

	"ostor/cmd/internal/miniodefaults"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/testkit/must"
)

func (s *site) storeFS() fsbackend.FS { return must.Get(fsbackend.NewOS(cli.StoreIn(s.dir))) }

// wantsExpiry checks the store's expiry of abandoned uploads, and the report. The report must
// contain note, and must mention abandoned uploads only if note is not empty. It must not name
// MinIO's setting stale_uploads_expiry, and must list each other default of MinIO once.
func (s *site) wantsExpiry(seconds int, note string) {
	s.Helper()
	settings := must.Get(discovery.LoadSettings(s.storeFS()))
	if got := settings.Number(discovery.SettingAbandonedUploads); got != seconds {
		s.Errorf("the setting is %d, want %d", got, seconds)
	}
	report := s.report()
	if !strings.Contains(report, note) || strings.Contains(report, "abandoned uploads") != (note != "") ||
		strings.Contains(report, "stale_uploads_expiry") {
		s.Errorf("the report is\n%s\nwant %q", report, note)
	}
	for _, f := range miniodefaults.Others() {
		if strings.Count(report, f.String()) != 1 {
			s.Errorf("the report must have %q once", f)
		}
	}
}

// TestExpiryOfUploads checks that an import takes over MinIO's expiry of abandoned uploads: from
// its variable, else from its stored configuration, else from the default of its release.
func TestExpiryOfUploads(t *testing.T) {
	t.Parallel()
	const chosen = `{"api":{"_":[{"key":"stale_uploads_expiry","value":"90m"}]}}`
	for name, c := range map[string]struct {
		isXL             bool
		config, variable string
		seconds          int
		note             string
	}{
		"default of xl":    {isXL: true, seconds: 86400},
		"default of fs":    {seconds: 86400},
		"stored in xl":     {isXL: true, config: chosen, seconds: 5400},
		"stored in fs":     {config: chosen, seconds: 5400},
		"variable":         {config: chosen, variable: "72h", seconds: 3 * 86400},
		"invalid variable": {config: chosen, variable: "7d", seconds: 86400, note: `cannot read its expiry "7d"`},
		"release of 2018":  {config: `{"version":"33"}`, seconds: 14 * 86400},
		"unreadable":       {config: `["x"]`, note: "ostor.abandoned_uploads.seconds=1d"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t).withFormat(c.isXL)
			s.options.UploadExpiry = c.variable
			const file = ".minio.sys/config/config.json"
			switch {
			case c.config == "":
			case c.isXL:
				s.writeXL(file, &stored{modified: time.Now(), parts: map[int][]byte{1: []byte(c.config)}})
			default:
				s.write(map[string]string{file: c.config})
			}
			must.Succeed(t, s.start())
			s.wantsExpiry(c.seconds, c.note)
		})
	}
}

// TestImportKeepsOperatorsExpiry checks that an import does not replace the expiry of uploads that
// the operator has set between two of its runs.
func TestImportKeepsOperatorsExpiry(t *testing.T) {
	t.Parallel()
	s := newSite(t).withXL()
	// The first run stops at a damaged object, and advises --import-skip.
	s.damage("history/key")
	s.stops("--import-skip")

	// The operator turns the expiry off, and lets a second run finish.
	must.Get(discovery.PutSettings(s.storeFS(), discovery.Setting{Key: discovery.SettingAbandonedUploads, Value: "0"}))
	s.options.Skip = true
	must.Succeed(t, s.start())
	s.wantsExpiry(0, "is set to 0")
}
