package cluster

import "testing"

// TestUploadIDKnowsItsKey checks that the id of an upload distinguishes its own key from other
// keys. An id without a hash, as releases up to 0.4.0 made them, must fit every key.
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
