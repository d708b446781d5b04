package account

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// An e-mail address has many spellings, which differ in case, in the normal form of Unicode, or in
// invisible characters. All of them name the same user, and the function folded turns all of them
// into one text, the folded address. An index has one record for each address, with the id of its
// user. The name of that record keeps the spelling, except for the case of ASCII letters. A volume
// may still have several users with spellings of one address. Each of these users is then found by
// their own spelling.

// ErrAmbiguousEmail is wrapped by the error that FindEmail returns if several users match an
// address.
var ErrAmbiguousEmail = errors.New("name one by its id")

// FindEmail returns the user who has an e-mail address, or fault.NotFound. Case, the Unicode normal
// form and invisible characters do not matter. It returns fault.Invalid if nobody has exactly this
// spelling of the address, and several users have other spellings.
func (a *Accounts) FindEmail(ctx context.Context, email string) (User, error) {
	id, err := a.FindEmailID(ctx, email)
	if err != nil {
		return User{}, err
	}
	return a.Get(ctx, id)
}

// FindEmailID returns the id of the user that FindEmail finds.
func (a *Accounts) FindEmailID(ctx context.Context, email string) (cluster.UserID, error) {
	if err := checkEmail(email); err != nil {
		return 0, err
	}
	switch ids, err := a.usersWith(ctx, email); {
	case err != nil:
		return 0, fmt.Errorf("account: find %s: %w", email, err)
	case len(ids) == 0:
		return 0, fault.New(fault.NotFound, "account: there is no user with e-mail address %s", email)
	case len(ids) > 1:
		return 0, fault.Wrap(fault.Invalid, ErrAmbiguousEmail, "account: the users %v have e-mail addresses like %s",
			ids, email)
	default:
		return ids[0], nil
	}
}

// usersWith returns the user who has exactly this spelling of an address. If there is no such user,
// it returns all users who have other spellings of the address.
func (a *Accounts) usersWith(ctx context.Context, email string) (ids []cluster.UserID, err error) {
	r, err := a.record(ctx, mailName(email))
	records := []cluster.Record{r}
	if errors.Is(err, fault.NotFound) {
		records, err = a.otherSpellings(ctx, email)
	}
	if err != nil {
		return nil, err
	}
	for _, r := range records {
		id, err := decodeID(r.Name, r.Value)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// otherSpellings returns the index records of the other spellings of an address. Call it only if
// the given spelling has no record.
//
// It does not scan the whole index, because there are only two cases. An ASCII spelling is stored
// under the name of the folded address. Any other spelling agrees with the folded address up to its
// first non-ASCII byte, which is escaped with "%" in the record's name. So it is enough to list,
// for each prefix of the folded address, the names that continue with "%". The cost does not grow
// with the number of users whose addresses are ASCII.
func (a *Accounts) otherSpellings(ctx context.Context, email string) (found []cluster.Record, err error) {
	const pageSize = 100
	want := folded(email)

	// Look up the ASCII spelling, if the address has one. Skip this lookup if the given spelling is
	// ASCII, because the caller has then made the same lookup.
	if isASCII(want) && !isASCII(email) && len(want) <= maxEmailBytes {
		if r, err := a.record(ctx, mailName(want)); err == nil {
			found = append(found, r)
		} else if !errors.Is(err, fault.NotFound) {
			return nil, err
		}
	}

	// Find the non-ASCII spellings, by trying each position i for their first non-ASCII byte. Each
	// position gives a prefix of record names, such as "%", "a%" and "an%" (after mailPrefix) for
	// the address "ann@example.com".
	//
	// These prefixes come in ascending order, because "%" sorts before all characters that are not
	// escaped. So one listing of the whole index, which only moves forward, serves all prefixes.
	// The listing skips ahead to each prefix that it has not reached yet. A page can extend beyond
	// the names with the current prefix, and then saves the calls for the prefixes that it passes.
	after := "" // the last name that was listed; the cursor that all prefixes share
	for i := 0; i <= min(len(want), maxEmailBytes) && isASCII(want[:i]); i++ {
		prefix := mailName(want[:i]) + "%"
		// List pages while the cursor is before the names that begin with prefix, or among them. If
		// an earlier page has passed these names, they have been checked, and nothing is listed.
		for after < prefix || strings.HasPrefix(after, prefix) {
			// Skip ahead to prefix, or continue at the cursor if the cursor is further on.
			page, more, err := a.list(ctx, mailPrefix, max(after, prefix), pageSize)
			if err != nil {
				return nil, err
			}
			for _, r := range page {
				spelling, err := url.PathUnescape(strings.TrimPrefix(r.Name, mailPrefix))
				if err == nil && !isASCII(spelling) && folded(spelling) == want {
					found = append(found, r)
				}
				after = r.Name
			}
			// If the listing has reached the end of the whole index, no names are left for the
			// later prefixes either.
			if !more {
				return found, nil
			}
		}
	}
	return found, nil
}

// reserveEmail returns the changes that give an address to a new user, or fault.Exists. Applying
// the changes fails if another user has taken any spelling of the address meanwhile.
func (a *Accounts) reserveEmail(ctx context.Context, email string, id cluster.UserID) ([]cluster.RecordChange, error) {
	// All spellings of the address share one record, which detects races between them. Read it
	// before searching the spellings. Whoever takes a non-ASCII spelling after the search then
	// changes this record's epoch, and our batch fails.
	guard := cluster.RecordChange{Name: spelledName(email)}
	r, err := a.record(ctx, guard.Name)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return nil, err
	}
	guard.Expect = r.Epoch
	// Only a non-ASCII spelling creates the shared record. Once it exists (its epoch is not 0),
	// every spelling rewrites it. A change without a value and with the epoch 0 only demands that
	// its record is still missing.
	if r.Epoch != 0 || !isASCII(email) {
		guard.Value = encodeID(id)
	}
	switch ids, err := a.usersWith(ctx, email); {
	case err != nil:
		return nil, err
	case len(ids) > 0:
		return nil, fault.New(fault.Exists, "account: there is a user with e-mail address %s already", email)
	}
	changes := []cluster.RecordChange{guard, {Name: mailName(email), Value: encodeID(id)}}
	if ascii := folded(email); isASCII(ascii) && !isASCII(email) && len(ascii) <= maxEmailBytes {
		// Another user could take the ASCII spelling meanwhile without writing the shared record.
		// So the batch also demands that the ASCII spelling still has no index record.
		changes = append(changes, cluster.RecordChange{Name: mailName(ascii)})
	}
	return changes, nil
}

// spelledName returns the name of the record that all spellings of an address have in common.
func spelledName(email string) string {
	sum := sha256.Sum256([]byte(folded(email)))
	return spelledPrefix + hex.EncodeToString(sum[:16])
}

// newEmail checks the address of a new user, and removes its invisible characters. An address that
// was read from a file may begin with a byte order mark, for example.
func newEmail(email string) (string, error) {
	if err := checkEmail(email); err != nil {
		return "", err
	}
	if strings.ContainsFunc(email, unicode.IsSpace) || folded(email) == "" {
		return "", fault.New(fault.Invalid, "e-mail address %+q has a space, or nothing that people can see", email)
	}
	return string(slices.DeleteFunc([]rune(email), escape.Hidden)), nil
}

// FoldEmail returns the same text for all spellings of an address, or fault.Invalid if no new user
// can have the address.
func FoldEmail(email string) (string, error) {
	email, err := newEmail(email)
	return folded(email), err
}

// folded returns the same text for all spellings of an address.
func folded(email string) string {
	if isASCII(email) {
		return strings.ToLower(email)
	}
	return norm.NFKD.String(strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point) {
			return -1 // drop the invisible character
		}
		// Of all letters that differ only in case, such as Σ, ς and σ, take the lowest code point.
		first := r
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			first = min(first, other)
		}
		return unicode.ToLower(first)
	}, norm.NFKD.String(email)))
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf })
}
