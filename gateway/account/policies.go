package account

import (
	"bytes"
	"context"
	"encoding/json"
	"strconv"
	"strings"

	"ostor/gateway/policy"
	"ostor/internal/cluster"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/miniopolicy"
)

// StoredPolicy is a policy together with the bucket, user or other entity that has it.
type StoredPolicy struct {
	Kind    string          `json:"kind" enum:"bucket,user,key,group,role,trust,managed"`
	Account string          `json:"account,omitempty" doc:"Id of the account. Operator groups have none."`
	Name    string          `json:"name" doc:"Of what has the policy. The policy's name or version may follow."`
	Policy  json.RawMessage `json:"policy"`
	MinIO   bool            `json:"minio,omitempty" doc:"It counts as the translation of a policy of MinIO."`
}

// Policies reads up to limit records whose names sort behind the argument "after", and returns the
// policies in them. Many records have no policy, so a page can be empty. The result "next" is the
// value of after for the next call, or "" at the end.
func (a *Accounts) Policies(ctx context.Context, after string, limit int) (all []StoredPolicy, next string, _ error) {
	page, more, err := a.list(ctx, directory, after, limit)
	if err != nil {
		return nil, "", err
	}
	for i := range page {
		found, err := policiesIn(&page[i])
		if err != nil {
			return nil, "", err
		}
		all = append(all, found...)
	}
	if more {
		next = page[len(page)-1].Name
	}
	return all, next, nil
}

// policiesIn returns the policies in the record of an operator group, a user, or another entity.
// Other records have none.
func policiesIn(r *cluster.Record) ([]StoredPolicy, error) {
	// The record of an entity has the name iamPrefix + "<account>:id:<id>". The index records of
	// the account have the same prefix, but no "id:" after the first colon.
	_, rest, _ := strings.Cut(r.Name, ":")
	switch {
	case strings.HasPrefix(r.Name, groupPrefix):
		g, err := decodeGroup(r)
		// Some users of the group may have been imported from MinIO, so check whether the policy
		// counts as translated from MinIO for such users.
		const imported = true
		minio := isTranslation(g.Policy, imported)
		return []StoredPolicy{{Kind: "group", Name: g.Name, Policy: g.Policy, MinIO: minio}}, err
	case strings.HasPrefix(r.Name, userPrefix):
		u, err := decodeUser(r.Name, r.Value)
		if err != nil {
			return nil, err
		}
		return policiesOf(u.entity(), u.isImported()), nil
	case strings.HasPrefix(r.Name, iamPrefix) && strings.HasPrefix(rest, "id:"):
		e, err := decodeEntity(r.Name, r.Value)
		if err != nil {
			return nil, err
		}
		const imported = false // only users are recognised as imported from MinIO
		return policiesOf(e, imported), nil
	}
	return nil, nil
}

// isTranslation reports whether a policy counts as translated from MinIO, which the policy's field
// Id says. If imported is set, it first corrects the policy, as for a user whom release 0.3.0 has
// imported from MinIO.
func isTranslation(doc []byte, imported bool) bool {
	if imported {
		doc = miniopolicy.CorrectImport(doc)
	}
	return bytes.Contains(doc, []byte(policy.MinIOID))
}

// policiesOf returns all policies of an entity, including those of its keys and all versions of a
// managed policy. imported says that the entity is a user who was imported from MinIO.
func policiesOf(e *entity.Entity, imported bool) (all []StoredPolicy) {
	// add appends a policy unless it is empty. detail tells it from the entity's other policies.
	add := func(kind, detail string, d entity.Document) {
		if doc := []byte(d.Text); len(doc) > 0 {
			all = append(all, StoredPolicy{Kind: kind, Account: e.Owner.String(), Policy: doc,
				Name: strings.TrimSpace(e.Name + " " + detail), MinIO: d.Source != "" || isTranslation(doc, imported)})
		}
	}
	add("user", "", entity.Document{Text: string(e.ProviderPolicy)})
	add("trust", "", entity.Document{Text: e.Trust.Text})
	for _, p := range e.Inline {
		add(string(e.Kind), p.Name, p.Document)
	}
	for _, v := range e.Versions.All {
		add("managed", "v"+strconv.Itoa(v.Number), v.Document)
	}
	for i := range e.Keys {
		add("key", e.Keys[i].AccessKey, e.Keys[i].Policy)
	}
	return all
}
