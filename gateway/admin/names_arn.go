package admin

import (
	"context"
	"regexp"
	"strings"

	"ostor/internal/cluster"
	"ostor/internal/iam/entity"
)

// principalARN matches the ARN of an account, a user, a role, or the session of a role. Its
// submatches are the account, the kind, and the name with its path.
var principalARN = regexp.MustCompile(`^arn:aws:(?:iam|sts)::([0-9a-f]*):(root$|user/|role/|assumed-role/)(.*)$`)

// byARN returns the account, user or role that has an ARN.
func (m *Manager) byARN(ctx context.Context, text string) ([]cluster.UserID, error) {
	parts := principalARN.FindStringSubmatch(text)
	if parts == nil {
		return nil, nil
	}
	owner, kind, name := parts[1], parts[2], parts[3]
	if kind == "root" {
		return byID(ctx, owner)
	}
	if kind == "assumed-role/" {
		name, _, _ = strings.Cut(name, "/") // drop the session name, which follows the role's name
	}
	name = name[strings.LastIndex(name, "/")+1:] // drop the path

	// ostor also prints ARNs with an id in place of the name. Try the id first, because a customer
	// could choose a name that looks like an id.
	ids, err := byID(ctx, name)
	if err != nil {
		return nil, err
	}
	found, err := m.existing(ctx, ids)
	if err != nil {
		return nil, err
	}
	if len(found) == 1 {
		isInNamedAccount := owner == "" || owner == found[0].AccountID
		if isInNamedAccount {
			return ids, nil
		}
	}
	isUser := kind == "user/"
	return m.byNameIn(ctx, owner, isUser, name)
}

// byNameIn returns the IAM user with the given name, or the role if isUser is false. owner is the
// id of the account to search.
func (m *Manager) byNameIn(ctx context.Context, owner string, isUser bool, name string) ([]cluster.UserID, error) {
	accounts, err := byID(ctx, owner)
	if err != nil || len(accounts) == 0 {
		return nil, err
	}
	tx, err := m.Accounts.Begin(ctx, accounts[0])
	if isMissing(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	kind := entity.Role
	if isUser {
		kind = entity.User
	}
	e, err := tx.ByName(ctx, kind, name)
	if e == nil {
		return nil, err
	}
	return []cluster.UserID{e.ID}, nil
}
