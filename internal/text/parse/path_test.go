package parse

import "testing"

func TestIsBelow(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, tc := range []struct {
		dir, parent string
		want        bool
	}{
		{dir, dir, true},
		{dir + "/a/b", dir + "/a", true},
		{dir + "/ab", dir + "/a", false},
		{dir, dir + "/a", false},
		{dir, "/", true},
		{"/", "/", true},
		{"/", dir, false},
	} {
		if got := IsBelow(tc.dir, tc.parent); got != tc.want {
			t.Errorf("IsBelow(%q, %q) = %v, want %v", tc.dir, tc.parent, got, tc.want)
		}
	}
}
