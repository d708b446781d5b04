package miniodrive

import (
	"slices"
	"time"
)

// A fork of MinIO records when a user or a group was deleted. If it is created again, the rights
// and service accounts from before the deletion do not count, although their files may stay.

// revocations collects the times of grants and deletions. The files with the grants sort before
// "users/", so they are all known when a user is read.
type revocations struct {
	oldest map[string]time.Time // the time of the oldest grant, by "users/NAME" or "groups/NAME"
	groups []revokedGroup
}

type revokedGroup struct {
	name    string
	at      time.Time
	members []string
}

func (r *revocations) grant(identity string, at time.Time) {
	if r.oldest == nil {
		r.oldest = map[string]time.Time{}
	}
	if oldest, ok := r.oldest[identity]; !ok || at.Before(oldest) {
		r.oldest[identity] = at
	}
}

func (r *revocations) isStale(identity string, revoked time.Time) bool {
	oldest, ok := r.oldest[identity]
	return ok && !revoked.IsZero() && !oldest.After(revoked)
}

// hasStale reports whether a user has a grant that is older than a deletion.
func (r *revocations) hasStale(user string, revoked time.Time) bool {
	return r.isStale("users/"+user, revoked) || slices.ContainsFunc(r.groups, func(g revokedGroup) bool {
		return slices.Contains(g.members, user) && r.isStale("groups/"+g.name, g.at)
	})
}
