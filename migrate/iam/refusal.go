package iam

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"ostor/internal/iam/miniopolicy"
)

// This file finds the reasons for which MinIO refuses a key. An export does not name its release,
// so a key is disabled if any release refuses it. Package miniodrive has the reasons that only a
// drive shows.

// leftOut returns the reason to leave out a key that no release of MinIO will ever accept, or "".
func (p *plan) leftOut(key, secret string, expires time.Time) string {
	const minKey, minSecret = 3, 8
	switch {
	case key == p.root && key != "":
		return "it was left out, because MinIO takes this access key for its root user"
	case len(key) < minKey || len(secret) < minSecret:
		return "it was left out, because MinIO refuses keys that are so short"
	case !expires.IsZero() && !expires.After(p.now):
		return "it expired on " + expires.Format(time.DateOnly)
	}
	return ""
}

// expiry returns the earliest of some expiry times, or zero if all mean "never". MinIO writes
// "never" as the zero time or as the start of 1970.
func expiry(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if t.IsZero() || t.Equal(time.Unix(0, 0)) {
			continue
		}
		if first.IsZero() || t.Before(first) {
			first = t
		}
	}
	return first
}

// claimedTime returns the time in the named claim of the service account's token. The time is zero
// if the claim is missing, 0 or absurdly late. ok is false if the claim is no number.
func (k *serviceAccount) claimedTime(name string) (t time.Time, ok bool) {
	const year9999 = 253_370_764_800
	if k.Claims[name] == nil {
		return t, true
	}
	seconds, err := strconv.ParseFloat(fmt.Sprint(k.Claims[name]), 64)
	if seconds == 0 || seconds > year9999 {
		return t, err == nil
	}
	// Any time before 1970 counts as one second before it, so that a huge negative number cannot
	// overflow.
	return time.Unix(int64(max(seconds, -1)), 0).UTC(), err == nil
}

// doubt returns why MinIO may have refused a service account, or have given it other rights. It
// returns "" if there is no such reason.
func (p *plan) doubt(e *Export, key string, k *serviceAccount) string {
	_, isUser := e.users[key]
	_, parentIsUser := e.users[k.Parent]
	// isForeign reports whether a group has policies, and the service account's parent is not a
	// member of it.
	isForeign := func(group string) bool {
		return len(e.groupPolicies[group].names()) > 0 && !slices.Contains(e.groups[group].Members, k.Parent)
	}
	switch {
	// Whoever has read the drive has found a reason already.
	case k.Doubt != "":
		return k.Doubt
	case isUser:
		return "MinIO has a user with the same access key"
	case parentIsUser && k.Parent == p.root:
		return "it belongs either to MinIO's root user or to the user of the same name"
	case slices.ContainsFunc(k.Groups, isForeign), k.Claims["roleArn"] != nil, k.Claims["ldapUser"] != nil:
		return "MinIO gives it the rights of other groups or of a role"
	}
	if reason := miniopolicy.Refusal(k.SessionPolicy); reason != "" {
		return "some or all releases of MinIO refuse its policy, which " + reason
	}
	return k.tokenDoubt(p.now)
}

// tokenDoubt returns why MinIO may refuse the claims of the service account's token, or "". The
// exports of some releases have no claims.
func (k *serviceAccount) tokenDoubt(now time.Time) string {
	if k.Claims == nil {
		return ""
	}
	// These are the JWT claims for the expiry, the start of validity and the time of issue.
	for _, name := range []string{"exp", "nbf", "iat"} {
		t, ok := k.claimedTime(name)
		isNotYetValid := name != "exp" && t.After(now)
		if !ok || isNotYetValid {
			return "MinIO refuses the time " + name + " in its token"
		}
	}
	// The claim "sa-policy" says whether the service account inherits its user's policy, or has its
	// own.
	kind, hasKind := k.Claims["sa-policy"].(string)
	hasInlinePolicy := len(k.SessionPolicy) > 0 && string(k.SessionPolicy) != "null"
	hasPolicy := k.Claims["sessionPolicy"] != nil || hasInlinePolicy
	switch {
	case k.Claims["parent"] != k.Parent:
		return "its token names another user"
	case k.Claims["accessKey"] == nil && k.Claims["sub"] == nil:
		return "its token names no access key"
	case !hasKind, kind != "inherited-policy" && !hasPolicy:
		return "its token neither has a policy nor inherits one"
	}
	return ""
}

// Accepted tells the export about a key that MinIO accepts today. If the export has this access key
// with another secret key, that entry is imported as disabled. It is either outdated, or without
// effect because MinIO's root user has the same access key.
func (e *Export) Accepted(accessKey, secretKey string) {
	const reason = "the source accepts this access key with another secret key"
	if u, ok := e.users[accessKey]; ok && u.SecretKey != secretKey {
		u.Doubt = reason
		e.users[accessKey] = u
	}
	if k, ok := e.keys[accessKey]; ok && k.SecretKey != secretKey {
		k.Doubt = reason
		e.keys[accessKey] = k
	}
}
