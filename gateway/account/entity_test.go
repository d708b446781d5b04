package account

import (
	"bytes"
	"testing"
	"time"

	"ostor/internal/control/controltest"
	"ostor/internal/iam/entity"
)

// TestRightsFromBeforeAChangeAreNotKept checks that the cache refuses rights if their account has
// changed between the cache miss and the end of the read.
func TestRightsFromBeforeAChangeAreNotKept(t *testing.T) {
	t.Parallel()
	var c rightsCache
	const account, group = 1, 2
	k := rightsKey{account, group}
	// The lookup misses, and returns the count of changes. The account then changes before the
	// rights that were read are stored.
	_, change := c.get(k)
	c.forget(k.account)
	c.put(change, k, rights{read: time.Now()})
	if r, _ := c.get(k); !r.read.IsZero() {
		t.Error("they are kept")
	}
}

// FuzzEntity gives the decoder any content after a correct header. An entity that it accepts must
// survive another round of encoding and decoding.
func FuzzEntity(f *testing.F) {
	e := entity.BuiltIn()[0]
	name := entityName(e.Owner, e.ID)
	// The first line of a record is its header.
	_, content, _ := bytes.Cut(encodeEntity(e), []byte("\n"))
	f.Add(string(content))
	f.Fuzz(func(t *testing.T, content string) {
		e, err := decodeEntity(name, controltest.File(entityKind, content))
		if err != nil {
			return
		}
		if again, err := decodeEntity(name, encodeEntity(e)); err != nil || again.ARN() != e.ARN() {
			t.Errorf("%+v comes back as %+v, %v", e, again, err)
		}
	})
}
