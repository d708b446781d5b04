package minioapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"ostor/gateway/policy"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/miniopolicy"
	"ostor/internal/text/parse"
)

// putPolicy makes or replaces a policy. As in MinIO, a policy with the name of a built-in policy
// takes the place of that policy.
func putPolicy(t *iam.Tx, r *request) error {
	doc, err := translate(r.Body)
	if err != nil {
		return err
	}
	name := r.query.Get("name")
	old, err := t.PolicyNamed(name)
	if err != nil {
		return err
	}
	// Store the policy. More is needed only if the name has meant a built-in policy so far.
	if err := t.PutPolicy(name, doc); err != nil || !old.BuiltIn {
		return explainCase(err)
	}
	return replaceBuiltIn(t, old)
}

// replaceBuiltIn detaches a built-in policy from all identities, and attaches the account's policy
// with the same name in its place. Identities refer to a policy by id, so they would otherwise keep
// the rights that the caller has just replaced.
func replaceBuiltIn(t *iam.Tx, old entity.Ref) error {
	p, err := get(t, old, "ListEntitiesForPolicy")
	if err != nil {
		return err
	}
	ids, _, err := t.IdentitiesOf(p)
	if err != nil {
		return err
	}
	identities, err := t.Resolve(ids...)
	if err != nil {
		return err
	}
	for _, e := range identities {
		if err := t.Detach(e.Ref(), old); err != nil {
			return err
		}
		if err := t.Attach(e.Ref(), entity.Policy.Named(old.Name)); err != nil {
			return err
		}
	}
	return nil
}

// translate returns the document for a policy in MinIO's language. It keeps the source, so that mc
// gets back what it has sent, and so that a translation can be corrected later.
func translate(doc []byte) (entity.Document, error) {
	var source bytes.Buffer
	doc = parse.Text(doc)
	if err := json.Compact(&source, doc); err != nil {
		_, where := parse.ParseJSON(doc) // parse again, for an error that names the line
		return entity.Document{}, errPolicy.With("The policy is refused: " + cmp.Or(where, err).Error())
	}
	var head struct{ Version string }
	_ = json.Unmarshal(doc, &head) // Translate reports wrong types
	if !slices.Contains([]string{"", "2012-10-17", "2008-10-17"}, head.Version) {
		return entity.Document{}, errPolicy.With("The policy is refused: its Version must be 2012-10-17.")
	}
	if source.Len() > policy.MaxBytes {
		return entity.Document{}, fault.New(fault.TooLarge, "the policy has more than %d bytes", policy.MaxBytes)
	}
	text, err := miniopolicy.Translate(source.Bytes())
	if err != nil {
		return entity.Document{}, errPolicy.With("The policy is refused: " + err.Error())
	}
	return entity.Document{Text: string(text), Source: source.String()}, nil
}

// removePolicy deletes a policy. As in MinIO, it also succeeds if the policy does not exist.
func removePolicy(t *iam.Tx, r *request) error {
	name := r.query.Get("name")
	if err := iam.CheckName(entity.Policy, name); err != nil {
		return err
	}
	p, err := t.PolicyNamed(name)
	if err != nil {
		return err
	}
	if err := t.Purge(p); !errors.Is(err, fault.NotFound) {
		return coded(err, fault.NotEmpty, errPolicyInUse)
	}
	return nil
}

type policyInfo struct {
	PolicyName string
	Policy     json.RawMessage
	CreateDate time.Time `json:",omitzero"`
	UpdateDate time.Time `json:",omitzero"`
}

// getPolicy replies with the document of a policy. With v=2, it also sends the name and the dates.
func getPolicy(t *iam.Tx, r *request) (any, error) {
	info, err := describePolicy(t, r.query.Get("name"))
	if r.query.Get("v") != "2" {
		return info.Policy, err
	}
	return info, err
}

// listPolicies returns the documents of the built-in policies and the account's policies, by name.
// A policy of the account replaces a built-in one with the same name.
func listPolicies(t *iam.Tx, _ *request) (map[string]json.RawMessage, error) {
	own, _, err := t.List(entity.Policy, iam.Query{})
	if err != nil {
		return nil, err
	}
	all := map[string]json.RawMessage{}
	for _, p := range append(entity.BuiltIn(), own...) {
		if _, err := get(t, p.Ref(), "GetPolicyVersion"); err != nil {
			return nil, err
		}
		all[p.Name] = sourceOfPolicy(p)
	}
	return all, nil
}

// mc shows rights that are not managed policies under names with these prefixes. The name of a
// managed policy cannot have a colon, so the names never collide.
const (
	operatorGroup  = "provider:"        // followed by the name of an operator group, which an import may have made
	operatorInline = "provider-inline:" // followed by the name of the user who has a policy from the operator
	inline         = "inline:"          // followed by KIND/POLICY/NAME, such as user/read/ann
)

// policiesOf returns the names of all policies of a user or group, without those that a user has
// through IAM groups. The operator's policies come last.
func policiesOf(t *iam.Tx, e *entity.Entity) ([]string, error) {
	list := e.Kind.Noun() + "Policies"
	if _, err := get(t, e.Ref(), "ListAttached"+list, "List"+list); err != nil {
		return nil, err
	}
	all, err := namesOf(t, e.Attached)
	for _, p := range e.Inline {
		all = append(all, inlineName(e, p))
	}
	for _, group := range e.ProviderGroups {
		all = append(all, operatorGroup+group)
	}
	if len(e.ProviderPolicy) > 0 {
		all = append(all, operatorInline+e.Name)
	}
	return all, err
}

// inlineName returns the name under which mc shows an inline policy, such as inline:user/read/ann.
func inlineName(of *entity.Entity, p entity.Inline) string {
	return inline + string(of.Kind) + "/" + p.Name + "/" + of.Name
}

// describePolicy describes a policy. name is one of the names that [policiesOf] returns.
func describePolicy(t *iam.Tx, name string) (info policyInfo, err error) {
	info.PolicyName = name
	// A name with a colon is that of an inline policy, or of a policy from the operator.
	if strings.Contains(name, ":") {
		info.Policy, err = unmanagedPolicy(t, name)
		return info, err
	}
	ref, err := t.PolicyNamed(name)
	if err != nil {
		return info, err
	}
	p, err := get(t, ref, "GetPolicyVersion")
	if err != nil {
		return info, err
	}
	info.Policy = sourceOfPolicy(p)
	if !ref.BuiltIn {
		info.CreateDate = p.Created
		info.UpdateDate = p.Versions.Current().Created
	}
	return info, nil
}

// unmanagedPolicy returns an inline policy or a policy from the operator. name is one of the names
// with a colon that [policiesOf] returns.
func unmanagedPolicy(t *iam.Tx, name string) (json.RawMessage, error) {
	missing := fault.New(fault.NotFound, "the policy with name %.256s cannot be found", name)
	if group, ok := strings.CutPrefix(name, operatorGroup); ok {
		return t.OperatorGroupPolicy(group)
	}
	if user, ok := strings.CutPrefix(name, operatorInline); ok {
		u, err := get(t, entity.User.Named(user), "GetUserPolicy")
		if err != nil || len(u.ProviderPolicy) == 0 {
			return nil, cmp.Or(err, missing)
		}
		return u.ProviderPolicy, nil
	}

	// The name has the form inline:KIND/POLICY/NAME.
	parts := strings.SplitN(strings.TrimPrefix(name, inline), "/", 3)
	kind := entity.Kind(parts[0])
	isUserOrGroup := kind == entity.User || kind == entity.Group
	if len(parts) < 3 || !isUserOrGroup {
		return nil, missing
	}
	e, err := get(t, kind.Named(parts[2]), "Get"+kind.Noun()+"Policy")
	if err != nil {
		return nil, err
	}
	p, err := iam.InlineOf(e, parts[1])
	return sourceOf(p.Document), err
}

// sourceOfPolicy returns the default version of a managed policy as its author wrote it. For a
// built-in policy that MinIO has too, it returns MinIO's text.
func sourceOfPolicy(p *entity.Entity) json.RawMessage {
	if doc := miniopolicy.Canned[p.Name]; doc != nil && p.Ref().BuiltIn {
		return doc
	}
	return sourceOf(p.Versions.Current().Document)
}

// sourceOf returns a document as its author wrote it.
func sourceOf(d entity.Document) json.RawMessage { return json.RawMessage(cmp.Or(d.Source, d.Text)) }
