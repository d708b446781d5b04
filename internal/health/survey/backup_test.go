package survey

import (
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/health"
)

// TestBackups checks the state, the line of the status and the advice for backups of various ages.
func TestBackups(t *testing.T) {
	t.Parallel()
	now := time.Unix(1700000000, 0)
	for name, tc := range map[string]struct {
		age, every          time.Duration // the last backup's age (0 = none), and the backups' interval
		damaged             bool
		state, line, advice string
	}{
		"never":       {0, 0, false, health.Well, "none of the whole store", ""},
		"daily":       {30*time.Hour + time.Minute, 0, false, health.Well, "30h ago", ""},
		"other clock": {-time.Second, 0, false, health.Well, "0s ago", ""},
		"overdue":     {49 * time.Hour, 0, false, health.Degraded, "2d ago", "control/backups/good.*"},
		"continuous":  {2 * time.Hour, time.Minute, false, health.Degraded, "OVERDUE", "control/backups/good.*"},
		"damaged":     {time.Hour, 0, true, health.Degraded, "DAMAGED", "control/backups/damaged.00000000000000ab"},
	} {
		fsys := memfs.New()
		err := discovery.RecordBackupDamage(fsys, "00000000000000ab", tc.damaged)
		if err == nil && tc.age != 0 {
			err = discovery.RecordBackup(fsys, now.Add(-tc.age), tc.every)
		}
		if err != nil {
			t.Fatal(err)
		}
		h, _, err := Inquiry{}.Read(t.Context(), fsys, now)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if h.State() != tc.state || !strings.Contains(h.Backup.String(), tc.line) {
			t.Errorf("%s: got %v, %+v; want %+v", name, h.Backup, h.Problems, tc)
			continue
		}
		if tc.advice != "" && !strings.Contains(h.Problems[0].Advice, tc.advice) {
			t.Errorf("%s: the advice %q lacks %q", name, h.Problems[0].Advice, tc.advice)
		}
	}
}
