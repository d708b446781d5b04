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

// The pages below /account show and change the user's own account. The operator has the same pages
// below /admin/accounts/ID. Package iam makes every decision about access. To read something, a
// page names the action of the IAM API that would return the same facts, and package iam checks
// that action.

// accountID is the account that a page is about.
type accountID string

const ownAccount accountID = ""

// in returns the account that the request is about.
func (req *request) in() accountID {
	if req.account == nil {
		return ownAccount
	}
	return accountID(req.account.ID)
}

// url returns the URL of a page of the account. An empty page name stands for the account's
// overview, which only the operator has.
func (a accountID) url(page string) string {
	if a == ownAccount {
		return "./account/" + page
	}
	return strings.TrimSuffix(accountsURL+"/"+string(a)+"/"+page, "/")
}

// pages returns the links to the account's lists of users, groups, roles and policies.
func (a accountID) pages() (items []navItem) {
	for _, kind := range listedKinds {
		items = append(items, a.kind(kind).link())
	}
	return items
}

var listedKinds = []entity.Kind{entity.User, entity.Group, entity.Role, entity.Policy}

// inNamedAccount wraps the handler of a route below /admin/accounts/{account}. The wrapper looks up
// that account and stores it in the request.
func inNamedAccount(h func(*request) error) func(*request) error {
	return func(req *request) error {
		var root admin.User
		if err := req.manage("GET", userPath(req.r.PathValue("account")), nil, &root); err != nil {
			return err
		}
		// A "user" of the management API that has an owner is an IAM user or role, and no account.
		if root.Owner != "" {
			return req.noPage()
		}
		req.account = &root
		return h(req)
	}
}

// selfService is the method of a gateway that runs IAM transactions in the user's own account.
type selfService interface {
	AsCustomer(incoming *http.Request, who s3.Credential, f func(*iam.Tx) error) error
}

// administration is the method of a gateway that runs an administrator's IAM transactions in any
// account.
type administration interface {
	AsAdministrator(incoming *http.Request, who s3.Credential, account entity.ID, f func(*iam.Tx) error) error
}

// inAccount runs f as an IAM transaction with the rights of the user, and words its errors for
// people. f must not call the gateway.
func (req *request) inAccount(f func(*iam.Tx) error) error {
	g, ok := req.Gateway.(selfService)
	if !ok {
		return req.noPage()
	}
	err := req.transact(g, f)
	// An error without a fault kind needs no new wording: it is either a message for people
	// already, or an internal error.
	if err == nil || fault.KindOf(err) == fault.Other {
		return err
	}
	return errors.Join(accountProblem(err), err)
}

// transact runs f in the account that the page is about: as a customer in the user's own account,
// and as an administrator in an account that the path names.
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
	case p.Status >= http.StatusInternalServerError:
		// The text of an internal error is meant for the operator, so customers do not get it.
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

// changeIAM runs f as an IAM transaction. It then redirects to the URL in back, whose page shows
// text as a notice.
func (req *request) changeIAM(back, text string, f func(*iam.Tx) error) error {
	if err := req.inAccount(f); err != nil {
		return err
	}
	return req.done(back, text)
}

// showRefusal shows a page that explains a denied access. It returns any other error unchanged.
// Unlike the usual error page, this one includes the notice about the last change, because some
// users may change what they may not see.
func (req *request) showRefusal(section string, err error) error {
	if !errors.Is(err, fault.Denied) || req.isPart() {
		return err
	}
	p := *problemOf(err)
	p.Title = "You may not see this page"
	const page = "problem"
	return req.show(page, section, section, &p)
}

// reader collects the parts of an account's page. The user may be allowed to see only some of them.
type reader struct {
	*iam.Tx
	in      accountID
	failed  error // the first error other than a refusal
	refused error // the first error that has denied the user access
	shown   bool  // the user may see at least one part of the page
}

// readAccount lets f read the parts of a page in one transaction. It fails if reading a part has
// failed, or if the user may see none of the parts.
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

// ok reports whether err is nil. It remembers the first refusal and the first other error.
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
	Needs string // the IAM action that the user lacks to see the list; "" = none
}

// readPart reads one list of a page. It reads an entity with an IAM action, and calls items to take
// the list from the entity. If the entity cannot be read, the result names the action instead.
func readPart[T any](r *reader, action string, of entity.Ref, items func(*entity.Entity) []T) listPart[T] {
	if e := r.get(action, of); e != nil {
		return listPart[T]{Items: items(e)}
	}
	return listPart[T]{Needs: action}
}

// get reads an entity with an IAM action. It returns nil if that fails or is refused.
func (r *reader) get(action string, ref entity.Ref) *entity.Entity {
	e, err := r.Get(action, ref)
	if r.ok(err) {
		r.shown = true
	}
	return e
}

// links returns links to the entities with these ids, sorted by name without regard to case.
func (r *reader) links(ids ...entity.ID) []entityLink {
	all, err := r.Resolve(ids...)
	r.ok(err) // r.ok records the error, and readAccount returns it later.
	return r.in.links(all)
}

// picker has the names that a form field offers for selection.
type picker struct {
	Options []pickerOption
	BuiltIn []pickerOption // the built-in policies, if the field selects a policy
	Partial bool           // there may be more names than options, so the user can type one
}

type pickerOption struct{ Value, Text string }

// maxOptions is the most names that a form field offers for selection.
const maxOptions = 200

// accountBuckets returns the buckets that a form offers for selection: those of the account that
// the page is about.
func (req *request) accountBuckets() picker {
	if req.account == nil {
		return req.bucketPicker()
	}
	var page admin.BucketPage
	err := req.manage("GET", withParams("/buckets", "owner", req.account.ID, "limit", strconv.Itoa(maxOptions)),
		nil, &page)
	// The user can type a name if listing the buckets has failed, or if there are more buckets than
	// the form has buttons.
	p := picker{Partial: err != nil || len(page.Buckets) > bucketButtons}
	for i := range page.Buckets {
		p.Options = append(p.Options, pickerOption{page.Buckets[i].Name, page.Buckets[i].Name})
	}
	return p
}

// picker returns the names that a form offers for selecting one of the account's entities of a
// kind.
func (r *reader) picker(k entity.Kind) picker {
	all, more, err := r.List(k, iam.Query{Limit: maxOptions})
	if k == entity.Policy {
		all = append(all, entity.BuiltIn()...)
	}
	p := picker{Partial: !r.ok(err) || more}
	for _, l := range r.in.links(all) {
		o := pickerOption{l.Value(), l.Name}
		if l.BuiltIn {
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

// kind returns how the pages of this account present a kind of entity.
func (a accountID) kind(kind entity.Kind) entityKind {
	k := entityKinds[kind]
	k.Kind = kind
	k.In = a
	return k
}

// List returns the URL of the page that lists the entities of this kind.
func (k entityKind) List() string { return k.In.url(strings.ToLower(k.Title)) }

func (k entityKind) link() navItem { return navItem{Icon: k.Icon, Text: k.Title, URL: k.List()} }

// Page returns the URL of the page for a single entity of this kind. The caller adds the name.
func (k entityKind) Page() string { return k.In.url(k.Noun) }

// ofKind returns a route's handler that calls h with the entity kind k.
func ofKind(k entity.Kind, h func(*request, entityKind) error) func(*request) error {
	return func(req *request) error { return h(req, req.in().kind(k)) }
}

// ofNamed returns a route's handler that calls h with the entity that the query parameter "name"
// identifies.
func ofNamed(k entity.Kind, h func(*request, entityLink) error) func(*request) error {
	return func(req *request) error {
		l := req.parseLink(k, req.r.URL.Query().Get("name"))
		// Package iam would take an empty name to mean the signed-in user.
		if l.Name == "" {
			return req.noPage()
		}
		return h(req, l)
	}
}

// entityLink identifies a user, group, role or policy, so that a page can link to it.
type entityLink struct {
	entity.Ref
	In accountID
}

// builtInPrefix marks the name of a built-in policy in forms and URLs, because a customer's policy
// may have the same name. No real name has a colon.
const builtInPrefix = "aws:"

// parseLink returns the entity that a value in a form or URL identifies. It is the inverse of
// [entityLink.Value].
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

// Value returns the text that identifies the entity in forms and URLs.
func (l entityLink) Value() string {
	if l.BuiltIn {
		return builtInPrefix + l.Name
	}
	return l.Name
}

// Of returns the kind of the entity.
func (l entityLink) Of() entityKind { return l.In.kind(l.Kind) }

// URL returns the URL of the entity's page, with further query parameters. The entity's name is in
// the query, because it may be "..", which browsers remove from a path.
func (l entityLink) URL(params ...string) string {
	return withParams(l.Of().Page(), append([]string{"name", l.Value()}, params...)...)
}

// entitiesPage lists users, groups, roles or policies.
type entitiesPage struct {
	entityKind
	Rows         listPart[*entity.Entity]
	Find, Next   string
	Count, Limit int64

	// These fields fill the form that creates an entity.
	Policies picker // the policies that a new user can get
	Trust    string // the suggested trust policy of a new role
	Buckets  picker // the buckets that a new policy can cover
}

const entityRows = 100

// newTrustPolicy lets the users of the account assume a role, if their own policies allow it.
const newTrustPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` +
	`"Principal":{"AWS":"arn:aws:iam::ACCOUNT:root"},"Action":"sts:AssumeRole"}]}`

// listEntities shows the list of an account's users, groups, roles or policies, with the form that
// creates one. If the browser already shows the page and asks for more rows, it sends only these
// rows.
func (req *request) listEntities(k entityKind) error {
	q := req.r.URL.Query()
	p := &entitiesPage{entityKind: k, Find: strings.TrimSpace(q.Get("find"))}
	err := req.readAccount(func(r *reader) {
		// Show the page even if the user may not list. They can still create an entity, or open one
		// by its name.
		r.shown = true
		p.read(r, q.Get("after"))

		// Fill in what the form for a new entity needs.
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

// read fills in the page's rows, beginning behind the name in after. The built-in policies come at
// the end of the last page.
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

	// The page also shows how many such entities the account has, and may have.
	count, limit, err := r.Usage(p.Kind)
	// The reader remembers an error for the caller.
	r.ok(err)
	p.Rows.Items = rows
	p.Count = int64(count)
	p.Limit = int64(limit)
}

// Link returns the link to the entity of a row.
func (p *entitiesPage) Link(e *entity.Entity) entityLink { return entityLink{e.Ref(), p.In} }

// nameHas reports whether a name contains a search text, without regard to case.
func nameHas(name, text string) bool { return strings.Contains(entity.Fold(name), entity.Fold(text)) }

// identitiesPart is one page of the members of a group, or of the identities that have a policy.
type identitiesPart struct {
	listPart[entityLink]
	Of         entityLink
	Count      int64
	Find, Next string
}

// readIdentities reads the members of a group, or the identities that have a policy attached or as
// their boundary. The query parameters "find" and "after" select the rows.
func (req *request) readIdentities(r *reader, action string, of entityLink) identitiesPart {
	q := req.r.URL.Query()
	p := identitiesPart{Of: of, Find: strings.TrimSpace(q.Get("find"))}
	p.listPart = readPart(r, action, of.Ref, func(e *entity.Entity) (rows []entityLink) {
		// An identity can have a policy both attached (the list "rights") and as its boundary. List
		// such an identity only once.
		rights, boundary, err := r.IdentitiesOf(e)
		r.ok(err)
		all := slices.Compact(r.links(slices.Concat(rights, boundary)...))
		p.Count = int64(len(all))

		// Take one page of the identities that follow the previous page and match the search.
		after := q.Get("after")
		last := ""
		for _, l := range all {
			name := entity.Fold(l.Name)
			if name <= after || !nameHas(name, p.Find) {
				continue
			}
			// A user and a group may have the same name. They must be on the same page, because the
			// next page begins after that name.
			if len(rows) >= entityRows && name != last {
				p.Next = of.URL("find", p.Find, "after", last)
				return rows
			}
			rows = append(rows, l)
			last = name
		}
		return rows
	})
	return p
}

// deleteEntity deletes a user, group, role or policy, and returns to their list.
func (req *request) deleteEntity(l entityLink) error {
	return req.changeIAM(l.Of().List(), sentence(l.Of().Noun)+" "+l.Name+" deleted.",
		func(t *iam.Tx) error { return t.Purge(l.Ref) })
}

// field returns a field of the form, without spaces around it.
func (req *request) field(name string) string { return strings.TrimSpace(req.r.PostForm.Get(name)) }
