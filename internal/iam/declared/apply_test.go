package declared

import (
	"context"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/iam"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
)

// overtaken is a store in which another run makes an account and its bucket at the moment when the
// bucket is first looked up.
type overtaken struct {
	Operator
	service *iam.Service
	email   string
	owner   account.User
}

// Bucket creates the account at its first call, as the other run would, and returns a bucket that
// this account owns.
func (o *overtaken) Bucket(ctx context.Context, name string) (b cluster.Bucket, err error) {
	if o.owner.ID == 0 {
		o.owner, err = o.service.Accounts.Create(ctx, account.CreateOptions{Email: o.email})
	}
	return cluster.Bucket{Name: name, Owner: o.owner.ID}, err
}

func (o *overtaken) Session(_ context.Context, id cluster.UserID) *iam.Session {
	return o.service.AsOperator(id, audit.Entry{})
}

// TestDryRunThatIsOvertaken checks a dry run during which another run makes the bucket. That is a
// conflict only if the bucket goes to another account.
func TestDryRunThatIsOvertaken(t *testing.T) {
	t.Parallel()
	for email, isConflict := range map[string]bool{"acme@example.com": false, "other@example.com": true} {
		topology := testcluster.Start(t, testcluster.Options{}).Topology
		accounts, err := account.New(account.Options{Topology: topology,
			Keys: account.OneKey(make([]byte, account.KeyBytes))})
		must.Succeed(t, err)
		service := &iam.Service{Accounts: accounts, Clock: time.Now,
			Settings: func() iam.Settings { return iam.Defaults }}
		acme := Account{Email: "acme@example.com", Buckets: []Bucket{{Name: "acme"}}}
		request := &Request{DryRun: true, Account: acme}

		report, err := Apply(t.Context(), service, &overtaken{service: service, email: email}, request)
		if (err != nil) != isConflict || len(report.Changes) > 0 {
			t.Errorf("after %s has got the bucket: %+v, %v", email, report.Changes, err)
		}
	}
}
