package fault

import (
	"errors"
	"fmt"
	"testing"
)

// TestTag checks that errors.Is finds a tag and the errors that the tag wraps, and that tagging
// changes neither the kind nor the text.
func TestTag(t *testing.T) {
	t.Parallel()
	class := errors.New("class")
	cause := fmt.Errorf("%w: cause", class)
	err := fmt.Errorf("open: %w", Tag(New(Denied, "any words"), cause))
	if !errors.Is(err, cause) || !errors.Is(err, class) {
		t.Errorf("the tag is lost: %v", err)
	}
	if KindOf(err) != Denied || err.Error() != "open: any words" {
		t.Errorf("the kind is lost, or the text has changed: %v", err)
	}
	if errors.Is(err, errors.New("class")) || Tag(nil, class) != nil {
		t.Error("a tag appears where there is none")
	}
}
