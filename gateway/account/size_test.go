package account

import "testing"

// TestInactiveKeysTakeNoRoom checks that switching keys off does not change countedBytes. It uses
// own keys and keys of a key set, because their lines in the record are indented differently.
func TestInactiveKeysTakeNoRoom(t *testing.T) {
	t.Parallel()
	u := &userRecord{Keys: []keyRecord{{AccessKey: "own"}},
		KeySets: []keySetRecord{{Name: "app", Keys: []keyRecord{{AccessKey: "one"}, {AccessKey: "two"}}}}}
	want := len(u.encode())
	u.setInactive(true)
	if got := u.countedBytes(u.encode()); got != want || len(u.encode()) <= want {
		t.Errorf("counted %d of %d bytes, want %d", got, len(u.encode()), want)
	}
	for _, k := range u.allKeys() {
		if !k.Inactive {
			t.Errorf("counting has switched key %s on", k.AccessKey)
		}
	}
}
