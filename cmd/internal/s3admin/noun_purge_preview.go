package s3admin

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"ostor/gateway/admin"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
)

// holdings lists everything in an account that ostor account purge deletes.
type holdings struct {
	Account           string          `json:"account"`
	ID                string          `json:"id"`
	State             string          `json:"state"` // unchanged, protected or deleted
	Users             []string        `json:"users"`
	Roles             []string        `json:"roles"`
	Groups            []string        `json:"groups"`
	Policies          []string        `json:"policies"` // only the managed policies
	IdentityProviders []string        `json:"identityProviders"`
	Keys              int64           `json:"keys"`
	Buckets           []bucketToPurge `json:"buckets"`

	principalIDs   []string // the ids of the users and roles
	administrators bool     // true if the account or one of its users may use the management API
}

// bucketToPurge is a bucket of the account that is purged, with what object lock protects in it.
type bucketToPurge struct {
	Name       string       `json:"name"`
	Usage      *admin.Usage `json:"usage,omitempty"` // nil while a name server cannot report it
	ObjectLock bool         `json:"objectLock"`
	Locks      admin.Locks  `json:"locks,omitzero"`
}

// newHoldings returns empty holdings for the account w. Its lists are not nil, so that --json
// prints them as [].
func newHoldings(w admin.Who) *holdings {
	return &holdings{Account: w.Account, ID: w.ID, Users: []string{}, Roles: []string{}, Groups: []string{},
		Policies: []string{}, IdentityProviders: []string{}, Buckets: []bucketToPurge{}}
}

// survey finds all that the account has, and searches its buckets for protected versions.
func (p *purge) survey(ctx context.Context) (*holdings, error) {
	has := newHoldings(p.who)
	access, err := call[admin.UserAccess](ctx, p.c, "GET", p.path()+"/access", nil)
	if err != nil {
		return nil, explainOld(p.c, err)
	}
	for _, g := range access.Groups {
		has.Groups = append(has.Groups, g.Name)
	}
	has.Policies = append(has.Policies, access.ManagedPolicies...)
	has.IdentityProviders = append(has.IdentityProviders, access.IdentityProviders...)
	const withSecrets, withTotal = false, false
	people, err := readPeople(ctx, p.c, p.who, withSecrets)
	if err != nil {
		return nil, err
	}
	for _, person := range people {
		has.addPerson(person)
	}
	err = eachBucket(ctx, p.c, p.who.ID, withTotal, func(page *admin.BucketPage) error {
		for i := range page.Buckets {
			b := &page.Buckets[i]
			has.Buckets = append(has.Buckets, bucketToPurge{Name: b.Name, Usage: b.Usage, ObjectLock: b.ObjectLock})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return has, p.searchLocks(ctx, has)
}

// addPerson adds the account's root user, one of its users or one of its roles to the holdings.
func (h *holdings) addPerson(p *person) {
	h.Keys += int64(len(p.Keys))
	h.administrators = h.administrators || p.System || len(p.Roles) > 0
	switch {
	case p.User == "":
		// The root user is not listed, because it goes with the account.
		return
	case p.Role:
		h.Roles = append(h.Roles, p.User)
	default:
		h.Users = append(h.Users, p.User)
	}
	h.principalIDs = append(h.principalIDs, p.ID)
}

// searchLocks counts the protected versions in each bucket with object lock, and stores them in
// has.
func (p *purge) searchLocks(ctx context.Context, has *holdings) error {
	var buckets []*bucketToPurge
	var total int64
	for i := range has.Buckets {
		if b := &has.Buckets[i]; b.ObjectLock {
			buckets = append(buckets, b)
			total += b.versions()
		}
	}
	bar := progress.Start(p.ErrOrStderr(), "searching for locks", progress.Items)
	defer bar.Finish()
	const isFinal = true // the total is not just a lower bound, so the bar may estimate the end
	bar.SetTotal(total, isFinal)
	for _, b := range buckets {
		// Read page after page, until a reply names no next page. The variable "after" is the
		// cursor that the previous reply has given for the next page. The cursor has only URL-safe
		// characters, so it goes into the query unescaped.
		for after, more := "", true; more; more = after != "" {
			path := "/buckets/" + url.PathEscape(b.Name) + "/locks?after=" + after
			page, err := call[admin.LockPage](ctx, p.c, "GET", path, nil)
			if err != nil {
				return err
			}
			b.Locks.Add(&page.Locks)
			bar.Add(int64(page.Searched))
			after = page.Next
		}
	}
	return nil
}

// versions returns the number of versions and delete markers in the bucket, or 0 if that is
// unknown.
func (b *bucketToPurge) versions() int64 {
	if b.Usage == nil {
		return 0
	}
	return b.Usage.Objects + b.Usage.OldVersions + b.Usage.DeleteMarkers
}

// versions returns the number of versions and delete markers in all buckets of the account.
func (h *holdings) versions() (n int64) {
	for i := range h.Buckets {
		n += h.Buckets[i].versions()
	}
	return n
}

// isProtected reports whether object lock protects a version in any bucket of the account.
func (h *holdings) isProtected() bool {
	return slices.ContainsFunc(h.Buckets, func(b bucketToPurge) bool { return b.Locks.Protected > 0 })
}

// refusal returns the error for an account with protected versions.
func (h *holdings) refusal() error {
	var all admin.Locks
	for i := range h.Buckets {
		all.Add(&h.Buckets[i].Locks)
	}
	return fault.New(fault.Denied, "nothing is deleted, because object lock protects %s. Wait until the retentions "+
		"have ended, and have the customer lift the legal holds. Until then, ostor account disable locks the "+
		"customer out", countText(all.Protected, "version"))
}

// table returns the preview of what a purge deletes.
func (h *holdings) table() table {
	t := table{{"account", h.Account}, {"id", h.ID}}
	t.addNames("users", h.Users)
	t.addNames("roles", h.Roles)
	t.addNames("groups", h.Groups)
	t.addNames("policies", h.Policies)
	t.addNames("identity providers", h.IdentityProviders)
	t.add("access keys", numberText(h.Keys))
	if len(h.Buckets) == 0 {
		t.add("buckets", "none")
	}
	for i := range h.Buckets {
		b := &h.Buckets[i]
		t.add("bucket", b.Name+": "+contentText(b.Usage))
		if b.Locks.Protected > 0 {
			t.add("protected", locksText(&b.Locks))
		}
	}
	return t
}

// addNames adds a line with up to ten names, and the number of the others. It adds nothing if names
// is empty.
func (t *table) addNames(label string, names []string) {
	const shown = 10
	if len(names) == 0 {
		return
	}
	text := strings.Join(names[:min(len(names), shown)], ", ")
	t.add(label, notes(text, when(len(names) > shown, fmt.Sprintf("and %d more", len(names)-shown))))
}

// locksText says how many versions of a bucket object lock protects, and in which ways.
func locksText(l *admin.Locks) string {
	return fmt.Sprintf("%s, such as %s: ", countText(l.Protected, "version"), l.FirstKey) + notes(
		when(l.Compliance > 0, numberText(l.Compliance)+" in compliance mode"),
		when(l.Governance > 0, numberText(l.Governance)+" in governance mode"),
		when(!l.Until.IsZero(), "retained until "+timeText(&l.Until)),
		when(l.LegalHolds > 0, countText(l.LegalHolds, "legal hold")))
}
