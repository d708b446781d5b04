package admin

import (
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
	"ostor/gateway/policy"
	"ostor/internal/cluster"
	"ostor/internal/iam/miniopolicy"
)

// ListedPolicy is a stored policy, with warnings about parts that do not work as its author may
// expect.
type ListedPolicy struct {
	account.StoredPolicy
	Warnings []string `json:"warnings,omitempty" doc:"Conditions that do not work as they are written."`
}

// PolicyPage is a page of policies. It may be empty although there are more.
type PolicyPage struct {
	Policies []ListedPolicy `json:"policies"`
	Next     string         `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

// afterBucket is the prefix of the page token once the listing has passed all users and goes on
// with the buckets.
const afterBucket = "bucket:"

func (m *Manager) registerPolicies(api huma.API) {
	operation(api, "list-policies", http.MethodGet, "/policies", "List the policies of all users and buckets",
		http.StatusOK, func(ctx context.Context, in *struct {
			After string `query:"after" doc:"The value of next in the page before."`
			Limit int    `query:"limit" default:"100" minimum:"1" maximum:"1000" doc:"Users or buckets to look at."`
		}) (*struct{ Body PolicyPage }, error) {
			stored, next, err := m.storedPolicies(ctx, in.After, in.Limit)
			page := PolicyPage{Policies: []ListedPolicy{}, Next: next}
			for i := range stored {
				page.Policies = append(page.Policies, ListedPolicy{stored[i], warnings(&stored[i])})
			}
			return &struct{ Body PolicyPage }{page}, err
		})
}

// storedPolicies returns a page of policies: first those of users and their accounts, and then
// those of buckets.
func (m *Manager) storedPolicies(ctx context.Context, after string, limit int) (
	all []account.StoredPolicy, next string, err error) {
	name, inBuckets := strings.CutPrefix(after, afterBucket)
	if !inBuckets {
		all, next, err = m.Accounts.Policies(ctx, after, limit)
		if next == "" {
			next = afterBucket
		}
		return all, next, err
	}
	walk, err := cluster.WalkBuckets(m.Topology, cluster.ListBucketsRequest{After: name}, limit)
	if err != nil {
		return nil, "", err
	}
	for range limit {
		b, err := walk.Next(ctx)
		if b == nil || err != nil {
			return all, "", err
		}
		if doc := cluster.GetAttribute(b.Attrs, cluster.AttrPolicy); doc != nil {
			all = append(all,
				account.StoredPolicy{Kind: "bucket", Account: b.Owner.String(), Name: b.Name, Policy: doc})
		}
		next = afterBucket + b.Name
	}
	return all, next, nil
}

// warnings returns the parts of a stored policy that do not work as they are written. If the policy
// cannot be parsed, the error is the only warning.
func warnings(stored *account.StoredPolicy) []string {
	parse := policy.ParseCustomer
	switch stored.Kind {
	case "trust":
		parse = policy.ParseTrust
	case "bucket":
		parse = func(doc []byte) (*policy.Policy, error) { return policy.ParseWithRoles(doc, stored.Name) }
	}
	p, err := parse(stored.Policy)
	if err != nil {
		return []string{err.Error()}
	}
	if stored.MinIO && !p.OfMinIO() {
		return miniopolicy.Unenforced(stored.Policy)
	}
	return p.MissingKeys()
}
