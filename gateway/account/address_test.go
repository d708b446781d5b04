package account

import (
	"errors"
	"fmt"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// spellings lists several addresses, each in several spellings.
var spellings = [][]string{
	{"émile@x.com", "Émile@x.com", "E\u0301MILE@x.com", "\ufeffémile@x.com"},
	{"bob@x.com", "\ufeffBob@x.com", "bob@x.com\u200b", "b\u00adob\u200d@x.com", "bob＠x.com"},
	{"a/b.zoë@x.com", "A/B.ZOË@X.COM", "a/b.zoe\u0308@x.com"},
	{"οδός@x.gr", "ΟΔΌΣ@x.gr"},
}

// TestSpellingsNameOneUser creates a user with each spelling of an address. All spellings must find
// that user, and none can be given to a second user.
func TestSpellingsNameOneUser(t *testing.T) {
	t.Parallel()
	for _, all := range spellings {
		for _, first := range all {
			a := open(t, newFake())
			// Add other users, in the name ranges that the search reads and between them.
			for i := range 8 {
				create(t, a, fmt.Sprintf("%s%d@x.com", []string{"ä", "a", "bö", "emile"}[i%4], i))
			}
			u := create(t, a, first)
			for _, other := range all {
				if id, err := a.FindEmailID(t.Context(), other); err != nil || id != u.ID {
					t.Errorf("%+q does not find %+q: %v", other, first, err)
				}
				if _, err := a.Create(t.Context(), CreateOptions{Email: other}); !errors.Is(err, fault.Exists) {
					t.Errorf("%+q after %+q: %v", other, first, err)
				}
			}
		}
	}

	// An accent makes another address. Invisible characters are removed before an address is
	// stored.
	a := open(t, newFake())
	create(t, a, "émile@x.com")
	if u := create(t, a, "\ufeffEmile@x.com\u202e"); u.Email != "Emile@x.com" {
		t.Errorf("stored %+q", u.Email)
	}
}

// TestSpellingsAtOnce checks that only one of two concurrent creations succeeds if their addresses
// are spellings of each other.
func TestSpellingsAtOnce(t *testing.T) {
	t.Parallel()
	for _, all := range spellings {
		for _, first := range all {
			for _, second := range all {
				f := newFake()
				a := open(t, f)
				// The first user is created just before the batch of the second one is applied.
				f.users.before = func() { create(t, a, first) }
				if _, err := a.Create(t.Context(), CreateOptions{Email: second}); !errors.Is(err, fault.Exists) {
					t.Errorf("%+q during %+q: %v", first, second, err)
				}
			}
		}
	}
}

// TestStoredSpellings checks users whom an earlier release stored under different spellings of one
// address. Each is found by their own spelling, and a third spelling is ambiguous.
func TestStoredSpellings(t *testing.T) {
	t.Parallel()
	a := open(t, newFake())
	stored := []string{"Émile@x.com", "émile@x.com", "\ufeffbob@x.com"}
	for i, email := range stored {
		u := &userRecord{ID: cluster.UserID(i + 1), Email: email, Created: a.recordTime()}
		if err := a.apply(t.Context(), []cluster.RecordChange{{Name: userName(u.ID), Value: u.encode()},
			{Name: mailName(email), Value: encodeID(u.ID)}}); err != nil {
			t.Fatal(err)
		}
	}
	for email, id := range map[string]cluster.UserID{stored[0]: 1, stored[1]: 2, stored[2]: 3, "bob@x.com": 3} {
		if u, err := a.FindEmail(t.Context(), email); err != nil || u.ID != id || u.Email != stored[id-1] {
			t.Errorf("%+q: %+v, %v", email, u, err)
		}
	}
	if _, err := a.FindEmailID(t.Context(), "e\u0301mile@x.com"); !errors.Is(err, fault.Invalid) ||
		!errors.Is(err, ErrAmbiguousEmail) {
		t.Errorf("one of two users was chosen: %v", err)
	}
	if _, err := a.Create(t.Context(), CreateOptions{Email: "bob@x.com"}); !errors.Is(err, fault.Exists) {
		t.Error(err)
	}
}
