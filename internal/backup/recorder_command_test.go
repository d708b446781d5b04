package backup

import "testing"

// TestKeepingAll checks that an advised command gets --keep never if the failed command had another
// --keep than the earlier one. The flag's name inside a quoted path must not count.
func TestKeepingAll(t *testing.T) {
	t.Parallel()
	const command = "ostor backup '/a --keep b' /backup"
	// earlier has the flags of the recorded command, and "now" is the value of --keep in the failed
	// command, or "" for none. want has the flags of the advised command.
	for _, tc := range []struct{ earlier, now, want string }{
		{" --keep 1d --rate 1M", "1d", " --keep 1d --rate 1M"},
		{" --keep 1d --rate 1M", "365d", " --rate 1M --keep never"},
		{"", "365d", " --keep never"},
		{" --keep 1d", "", " --keep 1d"},
	} {
		var flags []string
		if tc.now != "" {
			flags = []string{keepFlag, tc.now}
		}
		if got := keepingAll(command+tc.earlier, flags); got != command+tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
