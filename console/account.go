package console

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// The pages below /account show and change the user's own account. The operator has the same
// pages below /admin/accounts/ID. Package iam makes every decision. A page asks it for the IAM
// action that would return the same facts.

// accountID is the account that a page is about.
type accountID string

const ownAccount accountID = ""

// in returns the account of the request.
func (req *request) in() accountID {
	if req.account == nil {
		return ownAccount
	}
	return accountID(req.account.ID)
}

// url returns a page of the account. The page "" is the operator's overview.
func (a accountID) url(page string) string {
	if a == ownAccount {
		return "./account/" + page
	}
	return strings.TrimSuffix(accountsURL+"/"+string(a)+"/"+page, "/")
}

// pages returns the links to the lists of the account.
func (a accountID) pages() (items []navItem) {
	for _, kind := range listedKinds {
		items = append(items, a.kind(kind).link())
	}
	return items
}

var listedKinds = []entity.Kind{entity.User, entity.Group, entity.Role, entity.Policy}

// inNamedAccount returns the handler of a route for the account that the path names.
func inNamedAccount(h func(*request) error) func(*request) error {
	return func(req *request) error {
		var root admin.User
		if err := req.manage("GET", userPath(req.r.PathValue("account")), nil, &root); err != nil {
			return err
		}
		if root.Owner != "" {
			return req.noPage()
		}
		req.account = &root
		return h(req)
	}
}

// selfService is the part of a gateway that these pages need.
type selfService interface {
	AsCustomer(incoming *http.Request, who s3.Credential, f func(*iam.Tx) error) error
}

// administration is the part of a gateway that these pages need in other accounts.
type administration interface {
	AsAdministrator(incoming *http.Request, who s3.Credential, account entity.ID, f func(*iam.Tx) error) error
}

// inAccount runs a transaction with the rights of the user. f must not call the gateway.
func (req *request) inAccount(f func(*iam.Tx) error) error {
	g, ok := req.Gateway.(selfService)
	if !ok {
		return req.noPage()
	}
	err := req.transact(g, f)
	if err == nil || fault.KindOf(err) == fault.Other {
		return err
	}
	return errors.Join(accountProblem(err), err)
}

func (req *request) transact(g selfService, f func(*iam.Tx) error) error {
	if req.account == nil {
		return g.AsCustomer(req.r, req.who, f)
	}
	id, err := strconv.ParseUint(req.account.ID, 16, 64)
	if err != nil {
		return err
	}
	other, ok := g.(administration)
	if !ok {
		return req.noPage()
	}
	return other.AsAdministrator(req.r, req.who, entity.ID(id), f)
}

// accountProblem explains an error of package iam to a customer.
func accountProblem(err error) *problem {
	p := *problemOf(err)
	switch {
	case p.Status >= http.StatusInternalServerError: // its text is for the operator
		p.Title = "The account cannot be reached"
		p.Detail = "Try again in a moment"
	case errors.Is(err, fault.TooLarge):
		p.Title = "A limit is reached"
	case errors.Is(err, fault.Exists):
		p.Title = "This name is taken"
	}
	p.Detail = sentence(strings.TrimSuffix(p.Detail, ".") + ".")
	return &p
}

// changeIAM makes a change, and leads to a page with a text about the result.
func (req *request) changeIAM(back, text string, f func(*iam.Tx) error) error {
	if err := req.inAccount(f); err != nil {
		return err
	}
	return req.done(back, text)
}

// showRefusal explains why the user may not see a page, and returns other errors. Unlike an
// error it shows the result of the last change: some users may change what they may not see.
func (req *request) showRefusal(section string, err error) error {
	if !errors.Is(err, fault.Denied) || req.isPart() {
		return err
	}
	p := *problemOf(err)
	p.Title = "You may not see this page"
	return req.show("problem", section, section, &p)
}

// reader collects the parts of a page, of which the user may be allowed only some.
type reader struct {
	*iam.Tx
	in      accountID
	failed  error // the first error other than a refusal
	refused error // the first refusal
	shown   bool  // a part is allowed
}

// readAccount calls f, and fails if a part has failed or if all parts were refused.
func (req *request) readAccount(f func(*reader)) error {
	return req.inAccount(func(t *iam.Tx) error {
		r := &reader{Tx: t, in: req.in()}
		f(r)
		if r.failed != nil || r.shown {
			return r.failed
		}
		return r.refused
	})
}

// ok notes an error, and reports whether there is none.
func (r *reader) ok(err error) bool {
	first := &r.failed
	if errors.Is(err, fault.Denied) {
		first = &r.refused
	}
	if *first == nil {
		*first = err
	}
	return err == nil
}

// listPart is a list on a page.
type listPart[T any] struct {
	Items []T
	Needs string // the action that the user lacks to see it
}

// readPart returns what an action shows of an entity.
func readPart[T any](r *reader, action string, of entity.Ref, items func(*entity.Entity) []T) listPart[T] {
	if e := r.get(action, of); e != nil {
		return listPart[T]{Items: items(e)}
	}
	return listPart[T]{Needs: action}
}

// get returns an entity, or nil.
func (r *reader) get(action string, ref entity.Ref) *entity.Entity {
	e, err := r.Get(action, ref)
	r.shown = r.ok(err) || r.shown
	return e
}

// links returns the names of entities, in the order of entity.Fold.
func (r *reader) links(ids ...entity.ID) []entityLink {
	all, err := r.Resolve(ids...)
	r.ok(err)
	return r.in.links(all)
}

// picker offers the names for a field.
type picker struct {
	Options []pickerOption
	BuiltIn []pickerOption // policies
	Partial bool           // there may be others, so the user can type a name
}

type pickerOption struct{ Value, Text string }

// maxOptions bounds the names that a field offers.
const maxOptions = 200

// accountBuckets offers the buckets of the account that the page is about.
func (req *request) accountBuckets() picker {
	if req.account == nil {
		return req.bucketPicker()
	}
	var page admin.BucketPage
	err := req.manage("GET", withParams("/buckets", "owner", req.account.ID, "limit", strconv.Itoa(maxOptions)),
		nil, &page)
	p := picker{Partial: err != nil || len(page.Buckets) > bucketButtons}
	for i := range page.Buckets {
		p.Options = append(p.Options, pickerOption{page.Buckets[i].Name, page.Buckets[i].Name})
	}
	return p
}

func (r *reader) picker(k entity.Kind) picker {
	all, more, err := r.List(k, iam.Query{Limit: maxOptions})
	if k == entity.Policy {
		all = append(all, entity.BuiltIn()...)
	}
	p := picker{Partial: !r.ok(err) || more}
	for _, l := range r.in.links(all) {
		if o := (pickerOption{l.Value(), l.Name}); l.BuiltIn {
			p.BuiltIn = append(p.BuiltIn, o)
		} else {
			p.Options = append(p.Options, o)
		}
	}
	return p
}

// entityKind is how pages present a kind of entity.
type entityKind struct {
	Kind                     entity.Kind
	Noun, Title, Icon, Intro string
	In                       accountID
}

var entityKinds = map[entity.Kind]entityKind{
	entity.User: {Noun: "user", Title: "Users", Icon: "user",
		Intro: "Users are people and programs that work in the account's buckets, with keys of their own."},
	entity.Group: {Noun: "group", Title: "Groups", Icon: "group",
		Intro: "A group gives the same policies to several users."},
	entity.Role: {Noun: "role", Title: "Roles", Icon: "role",
		Intro: "A role has policies but no keys. Those whom it trusts get temporary keys with its rights."},
	entity.Policy: {Noun: "policy", Title: "Policies", Icon: "lock",
		Intro: "A policy says what is allowed. Attach it to users, groups and roles."},
}

func (a accountID) kind(kind entity.Kind) entityKind {
	k := entityKinds[kind]
	k.Kind = kind
	k.In = a
	return k
}

// List returns the URL of the list of this kind.
func (k entityKind) List() string { return k.In.url(strings.ToLower(k.Title)) }

func (k entityKind) link() navItem { return navItem{Icon: k.Icon, Text: k.Title, URL: k.List()} }

// Page returns the URL of one entity, without its name.
func (k entityKind) Page() string { return k.In.url(k.Noun) }

// ofKind returns the handler of a route for one kind.
func ofKind(k entity.Kind, h func(*request, entityKind) error) func(*request) error {
	return func(req *request) error { return h(req, req.in().kind(k)) }
}

// ofNamed returns the handler of a route for the entity that the query names.
func ofNamed(k entity.Kind, h func(*request, entityLink) error) func(*request) error {
	return func(req *request) error {
		l := req.parseLink(k, req.r.URL.Query().Get("name"))
		if l.Name == "" { // package iam would take it for the user
			return req.noPage()
		}
		return h(req, l)
	}
}

// entityLink names an entity on a page.
type entityLink struct {
	entity.Ref
	In accountID
}

// builtInPrefix tells a built-in policy from a customer's policy of the same name. No name has a
// colon.
const builtInPrefix = "aws:"

// parseLink reads an [entityLink.Value].
func (req *request) parseLink(k entity.Kind, value string) entityLink {
	l := entityLink{k.Named(strings.TrimSpace(value)), req.in()}
	if k == entity.Policy {
		l.Name, l.BuiltIn = strings.CutPrefix(l.Name, builtInPrefix)
	}
	return l
}

func (a accountID) links(all []*entity.Entity) (links []entityLink) {
	for _, e := range all {
		links = append(links, entityLink{e.Ref(), a})
	}
	return links
}

// Value stands for the entity in forms and URLs.
func (l entityLink) Value() string {
	if l.BuiltIn {
		return builtInPrefix + l.Name
	}
	return l.Name
}

// Of returns the kind of the entity.
func (l entityLink) Of() entityKind { return l.In.kind(l.Kind) }

// URL returns the page of the entity, with more parameters. The name is in the query, because it
// may be "..".
func (l entityLink) URL(params ...string) string {
	return withParams(l.Of().Page(), append([]string{"name", l.Value()}, params...)...)
}

// entitiesPage lists users, groups, roles or policies.
type entitiesPage struct {
	entityKind
	Rows         listPart[*entity.Entity]
	Find, Next   string
	Count, Limit int64

	Policies picker // for a new user
	Trust    string // for a new role
	Buckets  picker // for a new policy
}

const entityRows = 100

// newTrustPolicy lets the users of the account assume a role, if their own policies allow it.
const newTrustPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` +
	`"Principal":{"AWS":"arn:aws:iam::ACCOUNT:root"},"Action":"sts:AssumeRole"}]}`

func (req *request) listEntities(k entityKind) error {
	q := req.r.URL.Query()
	p := &entitiesPage{entityKind: k, Find: strings.TrimSpace(q.Get("find"))}
	err := req.readAccount(func(r *reader) {
		r.shown = true // without the list, the user can still create one or open one by name
		p.read(r, q.Get("after"))
		if k.Kind == entity.User && !req.isPart() {
			p.Policies = r.picker(entity.Policy)
		}
		if k.Kind == entity.Role {
			p.Trust = indented(strings.ReplaceAll(newTrustPolicy, "ACCOUNT", r.Account().String()))
		}
	})
	switch {
	case err != nil:
		return req.showRefusal(k.Title, err)
	case req.isPart():
		return req.fragment("account-list", "rows", p)
	case k.Kind == entity.Policy:
		p.Buckets = req.accountBuckets()
	}
	return req.show("account-list", k.Title, k.Title, p)
}

func (p *entitiesPage) read(r *reader, after string) {
	rows, more, err := r.List(p.Kind, iam.Query{After: after, Contains: p.Find, Limit: entityRows})
	if !r.ok(err) {
		p.Rows.Needs = p.Kind.ListAction()
		return
	}
	if more {
		p.Next = withParams(p.List(), "find", p.Find, "after", rows[len(rows)-1].Name)
	} else if p.Kind == entity.Policy {
		for _, e := range entity.BuiltIn() {
			if nameHas(e.Name, p.Find) {
				rows = append(rows, e)
			}
		}
	}
	count, limit, err := r.Usage(p.Kind)
	r.ok(err)
	p.Rows.Items = rows
	p.Count = int64(count)
	p.Limit = int64(limit)
}

// Link returns the link of a row.
func (p *entitiesPage) Link(e *entity.Entity) entityLink { return entityLink{e.Ref(), p.In} }

func nameHas(name, text string) bool { return strings.Contains(entity.Fold(name), entity.Fold(text)) }

// identitiesPart has some of the users of a group, or of the entities that have a policy.
type identitiesPart struct {
	listPart[entityLink]
	Of         entityLink
	Count      int64
	Find, Next string
}

func (req *request) readIdentities(r *reader, action string, of entityLink) identitiesPart {
	q := req.r.URL.Query()
	p := identitiesPart{Of: of, Find: strings.TrimSpace(q.Get("find"))}
	p.listPart = readPart(r, action, of.Ref, func(e *entity.Entity) (rows []entityLink) {
		rights, boundary, err := r.IdentitiesOf(e)
		r.ok(err)
		all := slices.Compact(r.links(slices.Concat(rights, boundary)...))
		p.Count = int64(len(all))
		after := q.Get("after")
		last := ""
		for _, l := range all {
			switch name := entity.Fold(l.Name); {
			case name <= after || !nameHas(name, p.Find):
			case len(rows) >= entityRows && name != last: // a user and a group may have one name
				p.Next = of.URL("find", p.Find, "after", last)
				return rows
			default:
				rows = append(rows, l)
				last = name
			}
		}
		return rows
	})
	return p
}

func (req *request) deleteEntity(l entityLink) error {
	return req.changeIAM(l.Of().List(), sentence(l.Of().Noun)+" "+l.Name+" deleted.",
		func(t *iam.Tx) error { return t.Purge(l.Ref) })
}

// field returns a field of the form, without spaces around it.
func (req *request) field(name string) string { return strings.TrimSpace(req.r.PostForm.Get(name)) }
