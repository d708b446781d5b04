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
	Section entityKind
	Holder  string // of an inline policy
	URL     string // takes the form, and is the way back
	Name    string // "" = a new policy
	Policy  policyPart
}

// showDraft opens the editor with the policy of the scope in the form.
func (v *visit) showDraft(p *editorPage) error {
	s, err := v.readScope()
	if err != nil {
		return err
	}
	p.Policy = customerPolicy(indented(s.policy()))
	return v.show("account-editor", p.Section.Title, "New policy", p)
}

// customerPolicy checks and explains a policy for users, groups and roles.
func customerPolicy(doc string) policyPart {
	p := policyPart{URL: "./account/check-policy", Text: doc, Without: "Type or paste a policy in JSON."}
	return p.checked(policyPlace{customer: true}, func() error {
		_, err := iam.CheckDocument(entity.Document{Text: doc})
		return err
	})
}

func (v *visit) checkCustomerPolicy() error {
	if err := v.readForm(); err != nil {
		return err
	}
	return v.fragment("account-editor", "explained", customerPolicy(v.document().Text))
}

// document returns the policy in the form as it was typed, so that errors name the right line.
func (v *visit) document() entity.Document { return entity.Document{Text: v.r.PostForm.Get("policy")} }

func (v *visit) showInline(of entityLink, name string) error {
	var inline entity.Inline
	if err := v.inAccount(func(t *iam.Tx) error {
		e, err := t.Get("Get"+of.Kind.Noun()+"Policy", of.Ref)
		if err == nil {
			inline, err = iam.InlineOf(e, name)
		}
		return err
	}); err != nil {
		return v.showRefusal(of.Of().Title, err)
	}
	return v.show("account-editor", of.Of().Title, inline.Name,
		&editorPage{of.Of(), of.Name, of.URL(), inline.Name,
			customerPolicy(indented(iam.Enforced(inline.Document)))})
}

// putInline stores the inline policy in the form. A new one does not replace another.
func (v *visit) putInline(t *iam.Tx, of entity.Ref, isNew bool) error {
	e, err := t.Get("Put"+of.Kind.Noun()+"Policy", of)
	if err != nil {
		return err
	}
	if old, err := iam.InlineOf(e, v.field("name")); err == nil && isNew {
		return fault.New(fault.Exists, "there is already an inline policy %s: choose another name", old.Name)
	}
	return t.PutInline(of, v.field("name"), v.document())
}

func (v *visit) createManaged(k entityKind) error {
	if err := v.readForm(); err != nil {
		return err
	}
	if v.field("do") == "draft" {
		return v.showDraft(&editorPage{Section: k, URL: k.List()})
	}
	l := entityLink{k.Kind.Named(v.field("name")), k.In}
	return v.changeIAM(l.URL(), "Policy "+l.Name+" created.", func(t *iam.Tx) error {
		_, err := t.Create(iam.New{Kind: l.Kind, Name: l.Name, Description: v.field("description"),
			Document: v.document()})
		return err
	})
}

// managedPage is the page of a managed policy.
type managedPage struct {
	entityLink
	Entity   *entity.Entity // nil without GetPolicy
	Policy   policyPart     // has no text without GetPolicyVersion
	Versions listPart[entity.Version]
	Default  int
	Dropped  int // the version that makes room for the next one; 0 = there is room
	Holders  holdersPart
}

func (v *visit) showManaged(l entityLink) error {
	p := &managedPage{entityLink: l}
	err := v.readAccount(func(r *reader) {
		p.Entity = r.get("GetPolicy", l.Ref)
		if e := r.get("GetPolicyVersion", l.Ref); e != nil {
			p.Policy = customerPolicy(indented(iam.Enforced(e.Versions.Current().Document)))
		}
		p.Versions = readPart(r, "ListPolicyVersions", l.Ref, func(e *entity.Entity) []entity.Version {
			all := slices.Clone(e.Versions.All)
			p.Default = e.Versions.Default
			if len(all) >= iam.MaxVersions {
				oldest := slices.IndexFunc(all, func(v entity.Version) bool { return v.Number != p.Default })
				p.Dropped = all[oldest].Number
			}
			slices.Reverse(all)
			return all
		})
		p.Holders = v.readHolders(r, "ListEntitiesForPolicy", l)
	})
	switch {
	case err != nil:
		return v.showRefusal(l.Of().Title, err)
	case v.isPart():
		return v.fragment("account-policy", "holder-rows", p.Holders)
	}
	return v.show("account-policy", l.Of().Title, l.Name, p)
}

func (v *visit) changeManaged(l entityLink) error {
	if err := v.readForm(); err != nil {
		return err
	}
	version, _ := strconv.Atoi(v.field("version")) // no version has the number 0
	switch v.field("do") {
	case "delete":
		return v.deleteEntity(l)
	case "use-version":
		return v.changeIAM(l.URL(), "Version "+strconv.Itoa(version)+" is in use.",
			func(t *iam.Tx) error { return t.SetDefaultVersion(l.Ref, version) })
	case "delete-version":
		return v.changeIAM(l.URL(), "Version deleted.",
			func(t *iam.Tx) error { return t.DeleteVersion(l.Ref, version) })
	case "save":
		return v.changeIAM(l.URL(), "Policy saved.", func(t *iam.Tx) error {
			if version != 0 { // the visitor has agreed to drop it
				if err := t.DeleteVersion(l.Ref, version); err != nil {
					return err
				}
			}
			_, err := t.AddVersion(l.Ref, v.document(), true)
			return err
		})
	}
	return errOldPage
}
