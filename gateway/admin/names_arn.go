package admin

import (
	"context"
	"regexp"
	"strings"

	"ostor/internal/cluster"
	"ostor/internal/iam/entity"
)

// principalARN matches the ARN of an account, a user, a role, or the session of a role. Its groups
// are the account, the kind, and the name with its path.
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
		name, _, _ = strings.Cut(name, "/") // the name of the session follows
	}
	name = name[strings.LastIndex(name, "/")+1:]

	// ostor prints ids in place of names, too. An id wins, because customers choose the names.
	ids, err := byID(ctx, name)
	if err != nil {
		return nil, err
	}
	found, err := m.existing(ctx, ids)
	if err != nil {
		return nil, err
	}
	if len(found) == 1 && (owner == "" || owner == found[0].AccountID) {
		return ids, nil
	}
	return m.byNameIn(ctx, owner, kind == "user/", name)
}

// byNameIn returns the user, or else the role, that has a name in the account with an id.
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
