package admin

import (
	"bufio"
	"context"
	"net/http"

	may "ostor/internal/iam/adminpolicy"
)

// legacyCall implements one HTTP method of a resource of the older API. The field about returns the
// user or bucket that the request concerns. To be admitted, the caller must be allowed at least one
// of the actions on it. If there are several actions, serve checks the exact one.
type legacyCall struct {
	serve   func(*Legacy, context.Context, *bufio.Writer) error
	about   func(*Legacy) subject
	actions []may.Action
}

// legacyCalls has the calls of the older API, by resource and HTTP method.
var legacyCalls = map[string]map[string]legacyCall{
	"ostor-users": {
		http.MethodGet:    {(*Legacy).getUsers, namedUser, []may.Action{may.ListAccounts, may.GetAccount}},
		http.MethodPut:    {(*Legacy).putUser, namedUser, append([]may.Action{may.CreateAccount}, changingUser...)},
		http.MethodPost:   {(*Legacy).changeUser, namedUser, changingUser},
		http.MethodDelete: {(*Legacy).deleteUser, namedUser, []may.Action{may.DeleteAccount}},
	},
	"ostor-accounts": {
		http.MethodPost:   {(*Legacy).addAccount, namedUser, []may.Action{may.CreateKey}},
		http.MethodDelete: {(*Legacy).deleteAccount, namedUser, []may.Action{may.RevokeKey}},
	},
	"ostor-buckets": {
		http.MethodGet: {(*Legacy).getBuckets, namedUser, []may.Action{may.ListBuckets}},
	},
	"ostor-limits": {
		http.MethodGet:    {(*Legacy).getLimits, namedLimited, readingLimits},
		http.MethodPut:    {(*Legacy).putLimits, namedLimited, changingLimits},
		http.MethodDelete: {(*Legacy).deleteLimits, namedLimited, changingLimits},
	},
	"ostor-quotas": {
		http.MethodGet:    {(*Legacy).getQuota, namedLimited, readingLimits},
		http.MethodPut:    {(*Legacy).putQuota, namedLimited, changingLimits},
		http.MethodDelete: {(*Legacy).deleteQuota, namedLimited, changingLimits},
	},
	"ostor-usage": {
		http.MethodGet:    {(*Legacy).getUsage, wholeStore, []may.Action{may.GetUsage}},
		http.MethodDelete: {(*Legacy).deleteUsage, wholeStore, []may.Action{may.DeleteTraffic}},
	},
	"ostor-settings": {
		http.MethodGet: {(*Legacy).getSettings, wholeStore, []may.Action{may.GetSettings}},
		http.MethodPut: {(*Legacy).putSettings, wholeStore, []may.Action{may.SetSettings}},
	},
}

var (
	changingUser   = []may.Action{may.CreateKey, may.RevokeKey, may.SetAccountState}
	readingLimits  = []may.Action{may.GetAccount, may.GetBucket, may.GetDefaultLimits}
	changingLimits = []may.Action{may.SetLimits, may.SetDefaultLimits}
)

// wholeStore is the subject of the requests that concern no single user or bucket.
func wholeStore(*Legacy) subject { return aboutStore }

// namedUser returns the subject of a request about a user: the user that the parameters name. If
// they name no existing user, the subject is the whole store. So only a caller who is allowed the
// action on the whole store learns that the user is missing.
func namedUser(q *Legacy) subject {
	return func(ctx context.Context) (may.Target, error) {
		id, err := q.user(ctx)
		if err != nil || id == 0 {
			return may.Target{}, unlessClientError(err)
		}
		return q.manager.aboutUser(id)(ctx)
	}
}

// namedLimited returns the subject of a request about limits: the user or bucket that the request
// names. If the request names neither, the subject is the whole store.
func namedLimited(q *Legacy) subject {
	return func(ctx context.Context) (may.Target, error) {
		of, err := q.limitScope(ctx)
		if err != nil {
			return may.Target{}, unlessClientError(err)
		}
		return q.manager.aboutLimited(of)(ctx)
	}
}

// unlessClientError returns nil if the request itself has caused err, and err otherwise. Such an
// error is not lost: after the caller has been authorized, the operation meets it again and reports
// it.
func unlessClientError(err error) error {
	if StatusOf(err) < http.StatusInternalServerError {
		return nil
	}
	return err
}

// aboutLimited returns the subject against which a request about limits is authorized: the bucket,
// the user, or the whole store for the default limits.
func (m *Manager) aboutLimited(of limitScope) subject {
	switch {
	case of.bucket != "":
		return m.aboutBucket(of.bucket)
	case of.user != 0:
		return m.aboutUser(of.user)
	}
	return aboutStore
}

// reading returns the action that a caller needs to read these limits.
func (l limitScope) reading() may.Action {
	switch {
	case l.bucket != "":
		return may.GetBucket
	case l.user != 0:
		return may.GetAccount
	}
	return may.GetDefaultLimits
}
