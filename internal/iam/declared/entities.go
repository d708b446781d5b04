package declared

import (
	"errors"
	"slices"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// managedDescription is the description of the entities and keys that this package has made. The
// text is stored, so it must never change. Otherwise apply would no longer recognize what it has
// made.
const managedDescription = "Managed by ostor-s3-admin apply."

// checkManaged returns a conflict unless the entry may change or delete an existing entity or key,
// whose description is the argument. An entity or key that the command apply has not made may be
// changed only with Adopt. It is never deleted, not even after an adoption, because Adopt leaves
// the description as it is.
func (e *Entry) checkManaged(description string) error {
	switch {
	case description == managedDescription:
		return nil
	case e.Delete:
		return conflict("apply has not made it, and so does not delete it: remove the entry")
	case e.Adopt:
		return nil
	}
	return conflict("it exists, but apply has not made it: choose another name, or add adopt: true to change it")
}

// errDryRun rolls a transaction back.
var errDryRun = errors.New("dry run")

// maxTries bounds how often a transaction begins again after an error.
const maxTries = 20

// applyEntities applies everything but the quota and the buckets, in one transaction.
func (r *run) applyEntities() (err error) {
	// A dry run for an account that does not exist yet has no transaction.
	if r.root.ID == 0 {
		return newPass(r, nil).apply()
	}
	before := r.Report
	lastErrText := ""
	for range maxTries {
		err = r.operator.Session(r.ctx, r.root.ID).Do(r.ctx, func(tx *iam.Tx) error {
			r.Report = before // drop what an earlier attempt has reported
			if err := newPass(r, tx).apply(); err != nil || !r.DryRun {
				return err
			}
			return errDryRun
		})
		if err == nil || errors.Is(err, errDryRun) {
			return nil
		}
		// Try again, because a transaction can see half of what another run has just stored. The
		// same error twice in a row is a true conflict.
		if err.Error() == lastErrText || errors.Is(err, fault.Unavailable) {
			break
		}
		lastErrText = err.Error()
	}
	return err
}

// pass is one attempt at the transaction of a run.
type pass struct {
	*run
	tx     *iam.Tx              // nil in a dry run for an account that does not exist yet
	listed map[entity.Ref]Entry // the entries of the description, by kind and folded name
	// counts has the number of entities of each kind, including those that are only counted (see
	// the field "placeholder"). A kind's count is 0 until it has such an entity.
	counts  map[entity.Kind]int
	revoked map[string]bool // the access keys of the users whom this pass has deleted

	// placeholder says that the entity of the current entry is only counted against the limit, and
	// not made in tx. A dry run treats new users this way: nothing refers to them, and making them
	// would slow all later lookups down.
	placeholder bool
}

func newPass(r *run, tx *iam.Tx) *pass {
	return &pass{r, tx, map[entity.Ref]Entry{}, map[entity.Kind]int{}, map[string]bool{}, false}
}

// step is the work on one entry.
type step struct {
	Entry
	kind   entity.Kind
	update func(*entity.Entity, *diff) error // applies the entry's settings; not called for a deletion
	policy []byte                            // the document, if the entry is a policy
	keys   []Key                             // the keys, if the entry is a user
}

// steps returns the entries in an order in which no reference dangles. Deletions of users come
// first, so that a renamed user can keep their access key. Deletions of groups and policies come
// last, when nothing refers to them any more.
func (p *pass) steps() []step {
	var first, middle, last []step
	add := func(s step) {
		p.listed[s.kind.Named(entity.Fold(s.Name))] = s.Entry
		switch {
		case !s.Delete:
			middle = append(middle, s)
		case s.kind == entity.User:
			first = append(first, s)
		default:
			// Reverse the order, so that groups go before the policies that are attached to them.
			last = slices.Insert(last, 0, s)
		}
	}
	for _, want := range p.Account.Policies {
		add(step{Entry: want.Entry, kind: entity.Policy, policy: want.Policy,
			update: func(e *entity.Entity, d *diff) error { return p.setPolicy(e, d, &want) }})
	}
	for _, want := range p.Account.Groups {
		add(step{Entry: want.Entry, kind: entity.Group,
			update: func(e *entity.Entity, d *diff) error { return p.setRights(e, d, &want.Rights) }})
	}
	for _, want := range p.Account.Users {
		add(step{Entry: want.Entry, kind: entity.User, keys: want.Keys,
			update: func(e *entity.Entity, d *diff) error { return p.setUser(e, d, &want) }})
	}
	return slices.Concat(first, middle, last)
}

// apply applies the entries in order, and then the root user's keys. It stops early after a [Batch]
// of changes, but only between two entries, so that a user's rights and keys are stored in one
// transaction.
func (p *pass) apply() error {
	for _, s := range p.steps() {
		if p.full() {
			return nil
		}
		if err := p.applyEntry(&s); err != nil {
			return s.wrap(string(s.kind), s.Name, err)
		}
		if s.kind == entity.User && !s.Delete {
			if err := p.applyKeys(s.Name, s.keys); err != nil {
				return err
			}
		}
		p.placeholder = false
	}
	const rootUser = ""
	if err := p.applyKeys(rootUser, p.Account.OwnerKeys); err != nil {
		return err
	}
	return p.inStore(p.noteUnlisted)
}

// inStore calls f, unless a dry run only pretends to have made the account or the entity of the
// current entry.
func (p *pass) inStore(f func() error) error {
	if p.tx == nil || p.placeholder {
		return nil
	}
	return f()
}

// find returns an entity, nil if there is none.
func (p *pass) find(r entity.Ref) (*entity.Entity, error) {
	if p.tx == nil {
		return nil, nil
	}
	e, err := p.tx.Get("Get"+r.Kind.Noun(), r)
	if errors.Is(err, fault.NotFound) {
		return nil, nil
	}
	return e, err
}

// applyEntry creates, updates or deletes the entity of one entry, and reports the change. It does
// not apply the keys of a user.
func (p *pass) applyEntry(s *step) error {
	action := Update
	e, err := p.find(s.kind.Named(s.Name))
	switch {
	case err != nil:
		return err
	case e == nil && s.Delete:
		return nil
	case e == nil:
		action = Create
		// The entry is compared with an empty entity, so that the report lists all its settings.
		e = &entity.Entity{Kind: s.kind, Name: s.Name}
		err = p.create(s)
	// The request may only create things, and the entity exists already.
	case p.OnlyNew:
		err = errNotNew
	default:
		// An existing entity may be changed only if its description says that apply has made it, or
		// if the entry adopts it.
		err = s.checkManaged(e.Description)
	}
	if err != nil {
		return err
	}
	if s.Delete {
		return p.delete(e)
	}
	var d diff
	err = s.update(e, &d)
	p.note(action, p.item(string(s.kind), s.Name, ""), d)
	return err
}

// create makes the entity of an entry. A dry run may instead only count it, as a placeholder. The
// transaction does not know about placeholders, so create itself checks the account's limit for
// them.
func (p *pass) create(s *step) (err error) {
	if p.root.Disabled {
		return errDisabled
	}
	// A dry run for a new account has no transaction, so all its entities are placeholders. Other
	// dry runs use placeholders only for users, because nothing refers to them, and making them
	// would slow all later lookups down.
	isUserInDryRun := p.DryRun && s.kind == entity.User
	p.placeholder = p.tx == nil || isUserInDryRun
	if !p.placeholder {
		n := iam.New{Kind: s.kind, Name: s.Name, Document: entity.Document{Text: string(s.policy)}}
		// Requests with OnlyNew come from commands, and what they make is described in no file. So
		// it is not marked as managed.
		if !p.OnlyNew {
			n.Description = managedDescription
		}
		_, err := p.tx.Create(n)
		return err
	}

	// Count the placeholder. The first one of its kind starts from the number of stored entities.
	limit := p.service.Settings().Limit(s.kind)
	if p.tx != nil && p.counts[s.kind] == 0 {
		p.counts[s.kind], _, err = p.tx.Usage(s.kind)
		if err != nil {
			return err
		}
	}
	p.counts[s.kind]++
	if p.counts[s.kind] > limit {
		return fault.New(fault.TooLarge, "an account has a limit of %d for the kind %s", limit, s.kind)
	}
	return nil
}

// delete removes an entity with its keys, and reports both.
func (p *pass) delete(e *entity.Entity) error {
	p.note(Delete, p.item(string(e.Kind), e.Name, ""), nil)
	for _, k := range e.Keys {
		p.revoked[k.AccessKey] = true
		p.note(Delete, p.item("key", k.AccessKey, e.Name), nil)
	}
	return p.tx.Purge(e.Ref())
}

// setPolicy gives a managed policy the wanted document, and adds any difference to d.
func (p *pass) setPolicy(e *entity.Entity, d *diff, want *Policy) error {
	doc, err := document(want.Policy)
	if err != nil || samePolicy(e.Versions.Current().Text, doc.Text) {
		return err
	}
	d.text("policy", e.Versions.Current().Text, doc.Text)
	return p.inStore(func() error { return p.tx.PutPolicy(e.Name, doc) })
}

// setUser gives a user the wanted rights and groups, disables or enables them, and adds the
// differences to d.
func (p *pass) setUser(e *entity.Entity, d *diff, want *User) error {
	if err := p.setRights(e, d, &want.Rights); err != nil {
		return err
	}
	err := p.setLinks(d, links{"groups", entity.Group, e.Groups, want.Groups,
		func(g entity.Ref) error { return p.tx.Join(e.Name, g.Name) },
		func(g entity.Ref) error { return p.tx.Leave(e.Name, g.Name) }})
	if err != nil || !d.flag("disabled", e.Disabled(), want.Disabled) {
		return err
	}
	return p.inStore(func() error { return p.tx.SetDisabled(e.Kind.Named(e.Name), *want.Disabled) })
}

// setRights gives a user or group the wanted inline and attached policies, and adds the differences
// to d.
func (p *pass) setRights(e *entity.Entity, d *diff, want *Rights) error {
	if err := p.checkPaths(want); err != nil {
		return err
	}
	if err := p.setInline(e, d, want); err != nil {
		return err
	}
	identity := e.Kind.Named(e.Name)
	return p.setLinks(d, links{"policies", entity.Policy, e.Attached, want.Policies,
		func(policy entity.Ref) error { return p.tx.Attach(identity, policy) },
		func(policy entity.Ref) error { return p.tx.Detach(identity, policy) }})
}

// setInline replaces the inline policies that stand for the wanted rights. Other inline policies
// stay and are reported as kept, because the store may have the only copy of them.
func (p *pass) setInline(e *entity.Entity, d *diff, want *Rights) error {
	// The rights become three inline policies with fixed names. One that is not wanted has an empty
	// text.
	all, err := want.inline()
	if err != nil {
		return err
	}

	// Report what stays: other inline policies, and the policy and groups from the operator.
	for _, old := range e.Inline {
		if !slices.ContainsFunc(all, func(i entity.Inline) bool { return strings.EqualFold(i.Name, old.Name) }) {
			p.Kept = append(p.Kept, p.item("policy", old.Name, e.Name))
		}
	}
	if e.ProviderPolicy != nil {
		p.Kept = append(p.Kept, p.item("policy", "from set-policy", e.Name))
	}
	for _, group := range e.ProviderGroups {
		p.Kept = append(p.Kept, p.item("group", group, e.Name))
	}
	identity := e.Kind.Named(e.Name)

	// Put the new policies only after all removals, because one size limit applies to all inline
	// policies together.
	var put []entity.Inline
	for _, next := range all {
		old, _ := iam.InlineOf(e, next.Name) // a policy that is missing has an empty text
		if samePolicy(old.Text, next.Text) {
			continue
		}
		// Report the change: the field of the description, its old value and its new value.
		*d = append(*d, Field{strings.TrimPrefix(next.Name, inlinePrefix), summary(old), summary(next)})
		if old.Text != "" {
			if err := p.tx.DeleteInline(identity, old.Name); err != nil {
				return err
			}
		}
		if next.Text != "" {
			put = append(put, next)
		}
	}
	for _, next := range put {
		// inStore skips the call if a dry run only pretends to have made the account or the entity.
		err := p.inStore(func() error { return p.tx.PutInline(identity, next.Name, next.Document) })
		if err != nil {
			return err
		}
	}
	return nil
}

// links are the groups of a user, or the attached policies of a user or group.
type links struct {
	field       string
	kind        entity.Kind
	have        []entity.ID
	want        []string
	add, remove func(entity.Ref) error
}

// setLinks leaves an entity with exactly the wanted groups or attached policies, and adds any
// difference to d. It removes before it adds, because their number has a limit.
func (p *pass) setLinks(d *diff, l links) (err error) {
	// missing starts with all that is wanted. What the entity has already is taken out below.
	var missing []entity.Ref
	for _, name := range l.want {
		r, err := p.resolve(l.kind.Named(entity.Fold(name)))
		if err != nil {
			return err
		}
		missing = append(missing, r)
	}
	var have []*entity.Entity
	if len(l.have) > 0 {
		have, err = p.tx.Resolve(l.have...)
		if err != nil {
			return err
		}
	}

	// Remove what the entity has, but should not have. The list "names" collects all that the
	// entity had before, for the report.
	var names []string
	for _, e := range have {
		r := e.Ref()
		names = append(names, r.Name)
		r.Name = entity.Fold(r.Name)
		if at := slices.Index(missing, r); at >= 0 {
			missing = slices.Delete(missing, at, at+1)
		} else if err := l.remove(r); err != nil {
			return err
		}
	}

	// Add the missing groups or policies, and report a change if anything was added or removed.
	for _, r := range missing {
		if err := p.inStore(func() error { return l.add(r) }); err != nil {
			return err
		}
	}
	if len(missing) > 0 || len(have) != len(l.want) {
		*d = append(*d, Field{l.field, strings.Join(names, " "), strings.Join(l.want, " ")})
	}
	return nil
}

// resolve finds a group or policy by its folded name. It prefers an entry of the description, then
// a built-in policy, then what only the store has. So nobody in the account can change what the
// name of a built-in policy means.
func (p *pass) resolve(r entity.Ref) (entity.Ref, error) {
	// p.listed has the entries of the description.
	if e, ok := p.listed[r]; ok && e.Delete {
		return r, invalid("it needs the %s %s, which line %d deletes", r.Kind, e.Name, e.Line)
	} else if ok {
		return r, nil
	}
	r.BuiltIn = slices.ContainsFunc(entity.BuiltIn(),
		func(e *entity.Entity) bool { return e.Kind == r.Kind && entity.Fold(e.Name) == r.Name })
	if e, err := p.find(r); e != nil || err != nil || r.BuiltIn {
		return r, err
	}
	return r, invalid("the account has no %s %s", r.Kind, r.Name)
}

// noteUnlisted reports the entities that were declared earlier, and that no entry names.
func (p *pass) noteUnlisted() error {
	for _, k := range []entity.Kind{entity.Policy, entity.Group, entity.User} {
		all, _, err := p.tx.List(k, iam.Query{})
		if err != nil {
			return err
		}
		for _, e := range all {
			if _, listed := p.listed[k.Named(entity.Fold(e.Name))]; !listed && e.Description == managedDescription {
				p.Kept = append(p.Kept, p.item(string(k), e.Name, ""))
			}
		}
	}
	return nil
}
