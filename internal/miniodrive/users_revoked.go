package miniodrive

import (
	"slices"
	"time"
)

// A fork of MinIO records when a user or a group was deleted. If such a user or group is created
// again, the rights and service accounts from before the deletion do not count, although their
// files may stay.

// revocations collects when users and groups were granted something, such as a policy, a membership
// or a service account, and when they were deleted. The files with the grants sort before "users/",
// so all grants are known when a user is read.
type revocations struct {
	oldest map[string]time.Time // the time of the oldest grant, by "users/NAME" or "groups/NAME"
	groups []revokedGroup
}

// revokedGroup is a group that was deleted at the time at, and created again.
type revokedGroup struct {
	name    string
	at      time.Time
	members []string
}

// grant records that identity, which is "users/NAME" or "groups/NAME", was granted something at the
// time at.
func (r *revocations) grant(identity string, at time.Time) {
	if r.oldest == nil {
		r.oldest = map[string]time.Time{}
	}
	if oldest, ok := r.oldest[identity]; !ok || at.Before(oldest) {
		r.oldest[identity] = at
	}
}

// isStale reports whether a user or group has a grant from before it was deleted. revoked is the
// time of that deletion, or zero if the user or group was never deleted.
func (r *revocations) isStale(identity string, revoked time.Time) bool {
	oldest, ok := r.oldest[identity]
	return ok && !revoked.IsZero() && !oldest.After(revoked)
}

// hasStale reports whether a user has a grant from before the user was deleted, or is in a group
// that has a grant from before the group was deleted. revoked is when the user was deleted, or
// zero.
func (r *revocations) hasStale(user string, revoked time.Time) bool {
	return r.isStale("users/"+user, revoked) || slices.ContainsFunc(r.groups, func(g revokedGroup) bool {
		return slices.Contains(g.members, user) && r.isStale("groups/"+g.name, g.at)
	})
}
