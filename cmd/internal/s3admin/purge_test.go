package s3admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/admin"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
)

// customer is a server with the account shop@example.com. That account has the bucket plain, and
// the bucket vault with object lock.
type customer struct {
	*server
	id string
	s3 *s3api.Client
}

// newCustomer starts a server, and creates a customer's account on it. Each bucket has the object
// "a", and the account has the user "web".
func newCustomer(t *testing.T) *customer {
	t.Helper()
	s := startServer(t)
	made := printed[struct{ ID, AccessKey, SecretKey string }](t, s, "account create shop@example.com")
	c := &customer{s, made.ID, s.client(made.AccessKey, made.SecretKey)}
	const withLock, withoutLock = true, false
	must.Succeed(t, c.s3.CreateBucket(t.Context(), "plain", withoutLock))
	must.Succeed(t, c.s3.CreateBucket(t.Context(), "vault", withLock))
	c.put(t, "plain", "a")
	c.put(t, "vault", "a")
	s.succeeds(t, "user create web --account shop@example.com --read plain")
	return c
}

// put uploads an object of 5 bytes with the customer's keys.
func (c *customer) put(t *testing.T, bucket, key string) {
	t.Helper()
	must.Succeed(t, c.s3.PutObject(t.Context(), s3api.Object{Bucket: bucket, Key: key}, []byte("12345"), nil))
}

// want runs a command line of ostor, and checks that its output matches a regular expression.
func (c *customer) want(t *testing.T, line, pattern string) {
	t.Helper()
	if out := c.ostor(line); !regexp.MustCompile("(?s)" + pattern).MatchString(out) {
		t.Errorf("%s: want %s, got\n%s", line, pattern, out)
	}
}

// purgeWith purges the customer, and calls hook once in between: before the first API request that
// begins with request, such as "DELETE /buckets/plain". If hook returns an error, that request
// fails.
func (c *customer) purgeWith(request string, hook func() error) error {
	var once sync.Once
	cmd := accountPurge(func(ctx context.Context, t target) (*client, error) {
		opened, err := open(ctx, t)
		if err != nil {
			return nil, err
		}
		send := opened.do
		opened.do = func(r *http.Request) (_ *http.Response, err error) {
			if strings.HasPrefix(r.Method+" "+strings.TrimPrefix(r.URL.Path, admin.Prefix), request) {
				once.Do(func() { err = hook() })
			}
			if err != nil {
				return nil, err
			}
			return send(r)
		}
		return opened, nil
	})
	cmd.SetOut(&bytes.Buffer{})
	cmd.SetErr(&bytes.Buffer{})
	cmd.SetArgs([]string{c.id, "--yes", "--mount", c.dir, "--run-dir", c.runDir})
	return cmd.Execute()
}

// TestPurge removes a customer through an endpoint, and reads their usage afterwards.
func TestPurge(t *testing.T) {
	c := newCustomer(t)
	c.useProfile(t)
	// The first account gets a bucket and a user too, which the purge must leave alone.
	c.store(t, "others")
	c.succeeds(t, "user create web")
	c.addEntity(t, c.id, entity.Details{Kind: entity.Role, Name: "ci"})
	c.addEntity(t, c.id, entity.Details{Kind: entity.Group, Name: "staff"})
	c.addEntity(t, c.id, managedPolicy("reader", "s3:GetObject"))
	var work errgroup.Group
	work.SetLimit(32)
	// Write more versions than fit on one page, so that a page ends among the versions of a key.
	for i := range 1100 {
		work.Go(func() error {
			return c.s3.PutObject(t.Context(), s3api.Object{Bucket: "vault", Key: fmt.Sprint("k", i%3)}, nil, nil)
		})
	}
	must.Succeed(t, work.Wait())
	must.Succeed(t, c.s3.DeleteObject(t.Context(), "vault", "k0", nil))
	_, err := c.s3.CreateMultipartUpload(t.Context(), s3api.Object{Bucket: "vault", Key: "big"}, nil)
	must.Succeed(t, err)
	c.recordUsage(t)

	// A dry run, a missing --yes and a wrong name all delete nothing.
	preview := `users +web\nroles +ci\ngroups +staff\npolicies +reader\naccess keys +2\n` +
		`bucket +plain: 5 B in 1 object\n` +
		`bucket +vault: 5 B in 3 objects, 1098 old versions, 1 delete marker, 1 unfinished upload\n`
	c.want(t, "account purge shop@example.com --dry-run --yes", preview+`$`)
	c.want(t, "account purge shop@example.com", preview+`Error: nothing is deleted: add --yes`)
	c.want(t, "account purge shop@example.com/web --yes", `^Error: .* is a user`)
	c.want(t, "account purge typo@example.com --yes", `^Error: no account`)
	c.want(t, "account show shop@example.com", `state +enabled.*buckets +2\nusers +2`)

	// The purge removes all that the customer has, and can be repeated.
	var got holdings
	out := c.ostor("account purge shop@example.com --yes --json", "--aws-profile", "shop")
	if json.Unmarshal([]byte(out), &got) != nil || got.State != "deleted" || len(got.Buckets) != 2 {
		t.Fatal(out)
	}
	c.want(t, "bucket list", `CREATED\nothers +admin@ostor.local +5 B [^\n]*\n$`)
	c.want(t, "user list", `STATE\nweb +admin@ostor.local [^\n]*\n$`)
	c.want(t, "admin list-policies", `^No|^$|^KIND[^\n]*\n$`)
	c.want(t, "account purge shop@example.com --yes", `^The account shop@example.com is deleted.\n$`)
	c.want(t, "account show shop@example.com", `^Error: .* was deleted at .* ostor account usage `+c.id)

	// The usage history of the deleted account stays: 10 bytes in 4 objects.
	for _, name := range []string{"Shop@example.com", c.id, "arn:aws:iam::" + c.id + ":root"} {
		c.want(t, "account usage --from 2d "+name, ` 10 B +4 `)
	}
	c.want(t, "admin query-usage --from 2d -e shop@example.com", ` 10 +4 `)
	c.want(t, "account usage 0123456789abcdef", `^Error: `)

	// A new account with the same e-mail address does not inherit the history.
	c.succeeds(t, "account create shop@example.com")
	c.want(t, "account usage --from 2d shop@example.com", `^nothing is recorded`)
	c.want(t, "account usage --from 2d "+c.id, ` 10 B +4 `)

	// An administrator cannot be purged through an endpoint, and the last system account not at
	// all.
	out = c.ostor("account purge admin --yes", "--aws-profile", "shop")
	if !strings.Contains(out, "purge it on a host") {
		t.Errorf("the caller's own account: %s", out)
	}
	c.succeeds(t, "account disable admin")
	c.want(t, "account purge admin@ostor.local --yes", `^Error: .*last system account`)
}

// TestPurgeRespectsLocks checks that a purge deletes nothing if a retention or a legal hold
// protects a version, and that it names each kind of protection.
func TestPurgeRespectsLocks(t *testing.T) {
	t.Parallel()
	c := newCustomer(t)
	until := time.Now().Add(time.Hour)
	for key, mode := range map[string]string{"g": "GOVERNANCE", "c": "COMPLIANCE"} {
		c.put(t, "vault", key)
		o := s3api.Object{Bucket: "vault", Key: key}
		must.Succeed(t, c.s3.PutObjectRetention(t.Context(), o, s3api.Retention{Mode: mode, Until: until}))
	}
	const holdIsOn = true
	must.Succeed(t, c.s3.PutObjectLegalHold(t.Context(), s3api.Object{Bucket: "vault", Key: "a"}, holdIsOn))
	must.Succeed(t, c.s3.DeleteObject(t.Context(), "vault", "a", nil)) // a delete marker hides the version
	c.want(t, "account purge shop@example.com --yes", `protected +3 versions, such as a: 1 in compliance mode, `+
		`1 in governance mode, retained until .*, 1 legal hold\nError: nothing is deleted`)
	c.want(t, "account show shop@example.com", `state +enabled.*stores +20 B.*buckets +2\nusers +1`)
}

// TestPurgeAfterLateLock lets the customer lock an object after the preview. The purge must delete
// nothing, and enable the account again.
func TestPurgeAfterLateLock(t *testing.T) {
	t.Parallel()
	c := newCustomer(t)
	// The PATCH is the request that disables the account, just after the preview.
	err := c.purgeWith("PATCH /users/", func() error {
		const holdIsOn = true
		return c.s3.PutObjectLegalHold(t.Context(), s3api.Object{Bucket: "vault", Key: "a"}, holdIsOn)
	})
	if err == nil || !strings.Contains(err.Error(), "nothing is deleted") {
		t.Errorf("got %v", err)
	}
	c.want(t, "account show shop@example.com", `state +enabled.*stores +10 B.*buckets +2\nusers +1`)
}

// TestPurgeAfterLockOfOtherAccount lets another account lock an object after the purge's last
// search for locks. The purge must stop, and keep the object.
func TestPurgeAfterLockOfOtherAccount(t *testing.T) {
	t.Parallel()
	c := newCustomer(t)
	friend := printed[admin.Who](t, c.server, "account show admin@ostor.local").ID
	must.Succeed(t, c.s3.PutBucketPolicy(t.Context(), "vault", `{"Statement":[{"Effect":"Allow","Principal":{"AWS":"`+
		friend+`"},"Action":"s3:*","Resource":"arn:aws:s3:::vault/*"}]}`))
	err := c.purgeWith("DELETE /buckets/vault", func() error {
		owned := s3api.Object{Bucket: "vault", Key: "a"}
		// Set a legal hold with the keys of the first account, which the bucket's policy lets in.
		const holdIsOn = true
		return c.client(c.AccessKey, c.SecretKey).PutObjectLegalHold(t.Context(), owned, holdIsOn)
	})
	if err == nil || !strings.Contains(err.Error(), "has just protected 1 version") {
		t.Errorf("got %v", err)
	}
	c.want(t, "account show shop@example.com", `state +disabled.*stores +10 B.*buckets +2`)
}

// TestPurgeSparesTransferredBucket gives a bucket to another account just before the purge would
// delete it, and checks that the bucket stays.
func TestPurgeSparesTransferredBucket(t *testing.T) {
	t.Parallel()
	c := newCustomer(t)
	err := c.purgeWith("DELETE /buckets/plain", func() error {
		c.succeeds(t, "admin change-bucket-owner -b plain -e admin@ostor.local")
		return nil
	})
	must.Succeed(t, err)
	c.want(t, "bucket list", `CREATED\nplain +admin@ostor.local +5 B [^\n]*\n$`)
}

// TestPurgeIsRepeated interrupts a purge between two buckets, and checks that a second run finishes
// it.
func TestPurgeIsRepeated(t *testing.T) {
	t.Parallel()
	c := newCustomer(t)
	lost := fault.New(fault.Unavailable, "the connection is lost")
	err := c.purgeWith("DELETE /buckets/plain", func() error { return lost })
	if err == nil || !strings.Contains(err.Error(), "run the command again") {
		t.Errorf("got %v", err)
	}
	c.want(t, "account show shop@example.com", `state +disabled.*buckets +1`)
	const noRequest = "none" // no request begins like this, so the second run is not disturbed
	must.Succeed(t, c.purgeWith(noRequest, nil))
	c.want(t, "bucket list", `CREATED\n$`)
}

// TestPurgeAfterLateBucket checks that a purge also deletes a bucket that the customer has created
// after the preview.
func TestPurgeAfterLateBucket(t *testing.T) {
	t.Parallel()
	c := newCustomer(t)
	// The PATCH is the request that disables the account, just after the preview.
	const objectLock = false
	must.Succeed(t, c.purgeWith("PATCH /users/", func() error {
		return c.s3.CreateBucket(t.Context(), "late", objectLock)
	}))
	c.want(t, "bucket list", `CREATED\n$`)
}

// TestPurgeWithRoles checks that the role customers may purge an account, and that read-only may
// not.
func TestPurgeWithRoles(t *testing.T) {
	c := newCustomer(t)
	for _, tc := range []struct{ role, want string }{
		{"read-only", `vault: 5 B.*Error: .*no part of the role read-only`}, {"customers", `is deleted`},
	} {
		made := printed[admin.Key](t, c.server, "account create "+tc.role+"@example.com --role "+tc.role)
		c.admin.AccessKeyID = made.AccessKey
		c.admin.SecretAccessKey = made.SecretKey
		c.writeProfile(t)
		if out := c.ostor("bucket show vault", "--aws-profile", "shop"); !strings.Contains(out, "private") {
			t.Errorf("%s: %s", tc.role, out)
		}
		out := c.ostor("account purge shop@example.com --yes", "--aws-profile", "shop")
		if !regexp.MustCompile("(?s)" + tc.want).MatchString(out) {
			t.Errorf("%s: %s", tc.role, out)
		}
	}
}
