package discovery

import (
	"errors"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// TestSpellingOfSettings checks that each way to type a value, such as "off" or "5m", is stored as
// the plain number that all releases read.
func TestSpellingOfSettings(t *testing.T) {
	t.Parallel()
	// Sizes are stored in GB, and durations in seconds, or in days for SettingUsageDays. An empty
	// stored value means that the spelling must be refused.
	for _, tc := range []struct{ key, typed, stored string }{
		{SettingSigV2, "off", "0"}, {SettingEncryption, "Yes", "1"}, {SettingEncryption, "2", ""},
		{SettingMaxCount, "010", "10"}, {SettingMaxEvents, "1_000_000", "1000000"}, {SettingMaxEvents, "1,000", ""},
		{SettingMaxSize, "500", "500"}, {SettingMaxSize, "1.5T", "1500"}, {SettingMaxSize, "1.5", ""},
		{SettingMaxSize, "1PB", ""}, {SettingLogEvery, "60", "60"}, {SettingLogEvery, "5m", "300"},
		{SettingLogEvery, "1500ms", ""}, {SettingUsageDays, "92", "92"}, {SettingUsageDays, "2w", "14"},
		{SettingUsageDays, "36h", ""}, {SettingLifecycleDay, "1d", "86400"}, {SettingLifecycleDay, "-1", ""},
	} {
		got, err := Setting{tc.key, tc.typed}.stored()
		if tc.stored == "" {
			if !errors.Is(err, fault.Invalid) || !strings.HasPrefix(err.Error(), tc.key) {
				t.Errorf("%s=%s: got %q, %v; want an error that names the key", tc.key, tc.typed, got, err)
			}
			continue
		}
		if err != nil || got != tc.stored {
			t.Errorf("%s=%s: got %q, %v; want %q", tc.key, tc.typed, got, err, tc.stored)
		}
	}
}
