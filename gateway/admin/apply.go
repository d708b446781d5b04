package admin

import (
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/declared"
)

const applyPath = "/apply"

func (m *Manager) registerApply(api huma.API) {
	operation(api, "apply", http.MethodPost, applyPath,
		"Make an account agree with a list of buckets, users, policies and keys. Send a dry run first.", http.StatusOK,
		func(ctx context.Context, in *struct{ Body declared.Request }) (*struct{ Body declared.Report }, error) {
			if m.Tenants == nil {
				return nil, fault.New(fault.NotSupported, "this program does not manage accounts")
			}
			if err := m.permitApply(ctx, in.Body.Account.Address()); err != nil {
				return nil, err
			}
			report, err := declared.Apply(ctx, m.Tenants, operator{m}, &in.Body)
			return &struct{ Body declared.Report }{report}, err
		})
}

// operator implements declared.Operator, through which the package "declared" makes those changes
// that only the operator may make. It checks the caller's rights, and writes the audit log.
type operator struct{ m *Manager }

func (p operator) Session(ctx context.Context, owner cluster.UserID) *iam.Session {
	return p.m.SessionIn(ctx, owner)
}

func (p operator) CreateAccount(ctx context.Context, email string, system bool) error {
	if err := p.m.permitNewUser(ctx, &NewUser{Email: email, System: system}); err != nil {
		return err
	}
	return p.m.change(ctx, "create-user", email, p.m.userStateByEmail(email), func() error {
		// The list of keys is empty but not nil, so the account gets no generated key.
		o := account.CreateOptions{Email: email, System: system, Keys: []account.NewKey{}}
		_, err := p.m.Accounts.Create(ctx, o)
		return err
	})
}

func (p operator) SetQuota(ctx context.Context, owner cluster.UserID, bytes int64) error {
	_, err := p.m.ChangeUser(ctx, owner, cluster.AnyEpoch,
		&UserChange{Limits: limits.Change{"quotaBytes": new(float64(bytes))}})
	return err
}

func (p operator) Bucket(ctx context.Context, name string) (cluster.Bucket, error) {
	return p.m.readBucket(ctx, name)
}

func (p operator) CreateBucket(ctx context.Context, b cluster.Bucket) error {
	// Every setting of a new bucket counts as a change from an empty bucket.
	if err := p.m.permitBucketSettings(ctx, &cluster.Bucket{}, &b); err != nil {
		return err
	}
	return p.m.change(ctx, "create-bucket", b.Name, p.m.bucketState(b.Name), func() error {
		ns, err := p.m.Topology.NameServerOfBucket(b.Name)
		if err == nil {
			_, err = ns.CreateBucket(ctx, b)
		}
		return err
	})
}

// UpdateBucket changes a bucket. It first applies the change to a copy, to learn which actions the
// caller must be allowed.
func (p operator) UpdateBucket(ctx context.Context, name string, change func(*cluster.Bucket) error) error {
	before, err := p.m.readBucket(ctx, name)
	if err != nil {
		return err
	}
	after := before
	after.Attrs = slices.Clone(before.Attrs)
	if err := change(&after); err != nil {
		return err
	}
	if err := p.m.permitBucketSettings(ctx, &before, &after); err != nil {
		return err
	}
	return p.m.change(ctx, "change-bucket", name, p.m.bucketState(name), func() error {
		return p.m.updateBucket(ctx, name, change)
	})
}
