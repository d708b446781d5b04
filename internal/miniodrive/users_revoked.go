package miniodrive

import (
	"slices"
	"time"
)

// A fork of MinIO notes when a user or a group was deleted. If it is made again, the rights and
// service accounts from before that time do not count, although their files may stay.

// revocations has what the files before "users/" say about this.
type revocations struct {
	oldest map[string]time.Time // grant, by "users/NAME" or "groups/NAME"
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
