package console

import (
	"slices"
	"strconv"

	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// editorPage edits an inline policy, or a managed policy that does not exist yet.
type editorPage struct {
	Section  entityKind
	Identity string // the user, group or role that has the inline policy
	URL      string // the URL that receives the form, which is also the page to go back to
	Name     string // "" = a new policy
	Policy   policyPart
}

// showDraft opens the editor with a policy for the bucket, folder and access that the form names.
func (req *request) showDraft(p *editorPage) error {
	s, err := req.readScope()
	if err != nil {
		return err
	}
	p.Policy = customerPolicy(indented(s.policy()))
	return req.show("account-editor", p.Section.Title, "New policy", p)
}

// customerPolicy checks and explains a policy for users, groups and roles.
func customerPolicy(doc string) policyPart {
	p := policyPart{URL: "./account/check-policy", Text: doc, Without: "Type or paste a policy in JSON."}
	return p.checked(policyScope{customer: true}, func() error {
		_, err := iam.CheckDocument(entity.Document{Text: doc})
		return err
	})
}

// checkCustomerPolicy sends the editor the explanation of the typed policy, or its error. It saves
// nothing.
func (req *request) checkCustomerPolicy() error {
	if err := req.readForm(); err != nil {
		return err
	}
	return req.fragment("account-editor", "explained", customerPolicy(req.document().Text))
}

// document returns the policy in the form as it was typed, so that errors name the right line.
func (req *request) document() entity.Document {
	return entity.Document{Text: req.r.PostForm.Get("policy")}
}

// showInline opens the editor with an inline policy of a user, group or role.
func (req *request) showInline(of entityLink, name string) error {
	var inline entity.Inline
	if err := req.inAccount(func(t *iam.Tx) error {
		e, err := t.Get("Get"+of.Kind.Noun()+"Policy", of.Ref)
		if err == nil {
			inline, err = iam.InlineOf(e, name)
		}
		return err
	}); err != nil {
		return req.showRefusal(of.Of().Title, err)
	}
	return req.show("account-editor", of.Of().Title, inline.Name,
		&editorPage{of.Of(), of.Name, of.URL(), inline.Name,
			customerPolicy(indented(iam.Enforced(inline.Document)))})
}

// putInline stores the inline policy from the form. If isNew is set, it refuses to replace a policy
// of the same name.
func (req *request) putInline(t *iam.Tx, of entity.Ref, isNew bool) error {
	e, err := t.Get("Put"+of.Kind.Noun()+"Policy", of)
	if err != nil {
		return err
	}
	if old, err := iam.InlineOf(e, req.field("name")); err == nil && isNew {
		return fault.New(fault.Exists, "there is already an inline policy %s: choose another name", old.Name)
	}
	return t.PutInline(of, req.field("name"), req.document())
}

// createManaged creates a managed policy. The form "draft" only opens the editor with a suggested
// text.
func (req *request) createManaged(k entityKind) error {
	if err := req.readForm(); err != nil {
		return err
	}
	if req.field("do") == "draft" {
		return req.showDraft(&editorPage{Section: k, URL: k.List()})
	}
	l := entityLink{k.Kind.Named(req.field("name")), k.In}
	return req.changeIAM(l.URL(), "Policy "+l.Name+" created.", func(t *iam.Tx) error {
		_, err := t.Create(iam.New{Kind: l.Kind, Name: l.Name, Description: req.field("description"),
			Document: req.document()})
		return err
	})
}

// managedPage is the page of a managed policy.
type managedPage struct {
	entityLink
	Entity   *entity.Entity // nil if the user may not call GetPolicy
	Policy   policyPart     // empty if the user may not call GetPolicyVersion
	Versions listPart[entity.Version]
	Default  int // the number of the version in use
	// Dropped is the old version of the policy that will be deleted to make room when a new version
	// is saved. It is 0 if there is room.
	Dropped    int
	Identities identitiesPart
}

// showManaged shows the page of a managed policy: its text, its versions, and the identities that
// have it.
func (req *request) showManaged(l entityLink) error {
	p := &managedPage{entityLink: l}
	err := req.readAccount(func(r *reader) {
		p.Entity = r.get("GetPolicy", l.Ref)
		if e := r.get("GetPolicyVersion", l.Ref); e != nil {
			p.Policy = customerPolicy(indented(iam.Enforced(e.Versions.Current().Document)))
		}
		p.Versions = readPart(r, "ListPolicyVersions", l.Ref, func(e *entity.Entity) []entity.Version {
			all := slices.Clone(e.Versions.All)
			p.Default = e.Versions.Default
			// If the policy has no room for another version, saving drops the oldest one that is
			// not in use.
			if len(all) >= iam.MaxVersions {
				oldest := slices.IndexFunc(all, func(v entity.Version) bool { return v.Number != p.Default })
				p.Dropped = all[oldest].Number
			}
			slices.Reverse(all)
			return all
		})
		p.Identities = req.readIdentities(r, "ListEntitiesForPolicy", l)
	})
	switch {
	case err != nil:
		return req.showRefusal(l.Of().Title, err)
	case req.isPart():
		return req.fragment("account-policy", "identity-rows", p.Identities)
	}
	return req.show("account-policy", l.Of().Title, l.Name, p)
}

// changeManaged makes one of the changes that the page of a managed policy offers.
func (req *request) changeManaged(l entityLink) error {
	if err := req.readForm(); err != nil {
		return err
	}
	// A missing or invalid number gives 0, which no version has.
	version, _ := strconv.Atoi(req.field("version"))
	switch req.field("do") {
	case "delete":
		return req.deleteEntity(l)
	case "use-version":
		return req.changeIAM(l.URL(), "Version "+strconv.Itoa(version)+" is in use.",
			func(t *iam.Tx) error { return t.SetDefaultVersion(l.Ref, version) })
	case "delete-version":
		return req.changeIAM(l.URL(), "Version deleted.",
			func(t *iam.Tx) error { return t.DeleteVersion(l.Ref, version) })
	case "save":
		return req.changeIAM(l.URL(), "Policy saved.", func(t *iam.Tx) error {
			// The form names a version only if the policy has no room for another one. The user has
			// then agreed to drop that version.
			if version != 0 {
				if err := t.DeleteVersion(l.Ref, version); err != nil {
					return err
				}
			}
			const asDefault = true
			_, err := t.AddVersion(l.Ref, req.document(), asDefault)
			return err
		})
	}
	return errOldPage
}
