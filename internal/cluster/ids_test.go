package cluster

import "testing"

// TestUploadIDKnowsItsKey: the id of an upload tells other keys from its own. An id without a hash,
// as releases up to 0.4.0 made them, fits every key.
func TestUploadIDKnowsItsKey(t *testing.T) {
	t.Parallel()
	id := NewUploadIDFor("a")
	if id.SeemsOfOtherKey("a") || !id.SeemsOfOtherKey("b") || id == NewUploadIDFor("a") {
		t.Errorf("%s is not a new id for only the key a", id)
	}
	old, err := ParseUploadID("019b76daa8005f1c83e2b7d40a96c3e1")
	if err != nil || old.SeemsOfOtherKey("a") || old.SeemsOfOtherKey("b") {
		t.Errorf("%s does not fit every key: %v", old, err)
	}
}
