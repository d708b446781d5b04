package account

import (
	"encoding/json"
	"testing"

	"ostor/gateway/policy"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

// TestImportStaysCorrected checks that the policies of an imported user stay corrected after the
// key by which the user was recognised is revoked.
func TestImportStaysCorrected(t *testing.T) {
	t.Parallel()
	imported := json.RawMessage(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],` +
		`"Resource":["arn:aws:s3:::*"]}]}`)
	for name, revoke := range map[string]func(w *team) error{
		"by the provider": func(w *team) error { return w.admin.RevokeKey(w.Context(), w.iamUser, "app") },
		"by the customer": func(w *team) error {
			return w.edit(func(tx *Tx, e *entity.Entity) error {
				tx.DeleteKey(e, "app")
				return nil
			})
		},
	} {
		w := newTeam(t)

		// The user looks imported from MinIO, because their address is their first access key.
		const mustBeNew = 0 // the epoch of a group that does not exist
		_, err := w.admin.PutGroup(t.Context(), "team", mustBeNew, imported)
		must.Succeed(t, err)
		u, err := w.admin.Create(t.Context(), CreateOptions{Email: "app", Owner: w.root, Policy: imported,
			Groups: []string{"team"}, Keys: []NewKey{{AccessKey: "app", Secret: "app's secret"}, {}}})
		must.Succeed(t, err)
		w.iamUser = u.ID

		// check expects the policies of the user and of the group in their corrected form, in which
		// s3:* does not include s3:PutBucketWebsite.
		check := func(when string) {
			c, err := open(t, w.fake).Identity(t.Context(), u.ID)
			must.Succeed(t, err)
			for action, want := range map[string]policy.Decision{"s3:ListBucket": policy.Allow,
				"s3:PutBucketWebsite": policy.None} {
				if got, _ := c.Identity.Decide(&policy.Request{Action: action, Resource: "box"}); got != want {
					t.Errorf("%s the key is revoked %s: %s is %s", when, name, action, got)
				}
			}
			stored := w.allPolicies()
			if len(stored) != 2 || !stored[0].MinIO || !stored[1].MinIO {
				t.Errorf("%s the key is revoked %s: the policies are %+v", when, name, stored)
			}
		}
		check("before")
		must.Succeed(t, revoke(w))
		check("after")
	}
}

// allPolicies returns the stored policies of all pages.
func (w *team) allPolicies() (all []StoredPolicy) {
	w.Helper()
	after := ""
	for {
		page, next, err := w.admin.Policies(w.Context(), after, 100)
		must.Succeed(w, err)
		all = append(all, page...)
		if next == "" {
			return all
		}
		after = next
	}
}
