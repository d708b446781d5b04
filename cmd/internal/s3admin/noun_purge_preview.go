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

	principalIDs   []string
	administrators bool // true if the account or one of its users may use the management API
}

type bucketToPurge struct {
	Name       string       `json:"name"`
	Usage      *admin.Usage `json:"usage,omitempty"` // nil while a name server cannot report it
	ObjectLock bool         `json:"objectLock"`
	Locks      admin.Locks  `json:"locks,omitzero"`
}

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
	people, err := readPeople(ctx, p.c, p.who, false)
	if err != nil {
		return nil, err
	}
	for _, person := range people {
		has.addPerson(person)
	}
	err = eachBucket(ctx, p.c, p.who.ID, false, func(page *admin.BucketPage) error {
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

func (h *holdings) addPerson(p *person) {
	h.Keys += int64(len(p.Keys))
	h.administrators = h.administrators || p.System || len(p.Roles) > 0
	switch {
	case p.User == "":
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
	bar.SetTotal(total, true)
	for _, b := range buckets {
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

// versions counts the versions and delete markers.
func (b *bucketToPurge) versions() int64 {
	if b.Usage == nil {
		return 0
	}
	return b.Usage.Objects + b.Usage.OldVersions + b.Usage.DeleteMarkers
}

func (h *holdings) versions() (n int64) {
	for i := range h.Buckets {
		n += h.Buckets[i].versions()
	}
	return n
}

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

func locksText(l *admin.Locks) string {
	return fmt.Sprintf("%s, such as %s: ", countText(l.Protected, "version"), l.FirstKey) + notes(
		when(l.Compliance > 0, numberText(l.Compliance)+" in compliance mode"),
		when(l.Governance > 0, numberText(l.Governance)+" in governance mode"),
		when(!l.Until.IsZero(), "retained until "+timeText(&l.Until)),
		when(l.LegalHolds > 0, countText(l.LegalHolds, "legal hold")))
}
