package awsapi

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// call is one request. The methods that read parameters record the first mistake in err and return
// a zero value. The action may go on with that value, because [Answer] then drops the transaction
// and its result.
type call struct {
	*iam.Tx
	action string
	kind   entity.Kind
	form   url.Values
	region string

	err    error
	result *Element
}

// note records err as the error of the call, unless the call has an error already.
func (c *call) note(err error) { c.err = cmp.Or(c.err, err) }

// invalid records a bad parameter as the error of the call.
func (c *call) invalid(format string, args ...any) { c.note(fault.New(fault.Invalid, format, args...)) }

// reply sets the result of the call. It always returns nil, so that an action can end with it.
func (c *call) reply(content ...Element) error {
	c.result = &Element{Children: content}
	return nil
}

// required returns a parameter, and records an error if it is missing or empty.
func (c *call) required(name string) string {
	v := c.form.Get(name)
	if v == "" {
		c.invalid("the parameter %s needs a value", name)
	}
	return v
}

// optional returns a parameter, or "" if it is missing. A parameter that is present but empty is a
// mistake. Otherwise an unset variable in a script would give an empty UserName, which means the
// caller.
func (c *call) optional(name string) string {
	if !c.form.Has(name) {
		return ""
	}
	return c.required(name)
}

// choice returns a parameter that must be one of values, or "" if it is missing.
func (c *call) choice(name string, values ...string) string {
	v := c.optional(name)
	if v != "" && !slices.Contains(values, v) {
		c.invalid("%s must be one of %s", name, strings.Join(values, ", "))
	}
	return v
}

func (c *call) flag(name string) bool { return c.choice(name, "true", "false") == "true" }

// number returns a parameter that must be a number from 1 to most, or 0 if it is missing.
func (c *call) number(name string, most int) int {
	if !c.form.Has(name) {
		return 0
	}
	n, err := strconv.Atoi(c.form.Get(name))
	if err != nil || n < 1 || n > most {
		c.invalid("%s must be a number from 1 to %d", name, most)
		return 0
	}
	return n
}

// texts returns the items of a list parameter if field is "". With a field such as ".Key", it
// returns that field of each item.
func (c *call) texts(name, field string) (values []string) {
	for {
		v, ok := c.form[item(name, len(values))+field]
		if !ok {
			return values
		}
		values = append(values, v[0])
	}
}

// item returns the name of the parameter for one item of a list. The argument "at" is the index of
// the item. The first item has the index 0, and the name LIST.member.1.
func item(list string, at int) string { return list + ".member." + strconv.Itoa(at+1) }

// tags returns the tags in the parameters Tags.member.N.Key and Tags.member.N.Value.
func (c *call) tags() (tags []entity.Tag) {
	for i, key := range c.texts("Tags", ".Key") {
		tags = append(tags, entity.Tag{Key: key, Value: c.form.Get(item("Tags", i) + ".Value")})
	}
	return tags
}

func (c *call) document() entity.Document { return entity.Document{Text: c.required("PolicyDocument")} }

// ref returns the entity that the action is about.
func (c *call) ref() entity.Ref {
	if c.kind == entity.Policy || c.kind == entity.IdentityProvider {
		return c.arn(c.kind.Noun()+"Arn", c.kind)
	}
	return c.kind.Named(c.required(c.kind.Noun() + "Name"))
}

// refOrCaller is [call.ref] for the actions in which a missing UserName means the caller.
func (c *call) refOrCaller() entity.Ref {
	if c.kind == entity.User {
		return c.kind.Named(c.optional("UserName"))
	}
	return c.ref()
}

// arn returns a reference to the entity of kind k whose ARN is in the parameter name. For a bad
// ARN, it records an error and returns a reference without a name. An entity of another account is
// reported as not found.
func (c *call) arn(name string, k entity.Kind) entity.Ref {
	text := c.required(name)
	switch a, ok := entity.ParseARN(text, c.Account()); {
	case !ok || a.Kind != k:
		c.note(errInput.With(fmt.Sprintf("%.700q is not the ARN of a %s.", text, k)))
	case !a.BuiltIn && a.Owner != c.Account():
		c.note(fault.New(fault.NotFound, "the %s %.700s is not in your account", k, text))
	default:
		return a.Ref
	}
	return k.Named("")
}

// query returns the page that the request asks for.
func (c *call) query() iam.Query {
	after, err := base64.RawURLEncoding.DecodeString(c.form.Get("Marker"))
	if err != nil {
		c.invalid("the Marker is not from a previous reply")
	}
	const maxItems, defaultItems = 1000, 100
	return iam.Query{After: string(after), PathPrefix: c.form.Get("PathPrefix"),
		Limit: cmp.Or(c.number("MaxItems", maxItems), defaultItems)}
}

// page sorts a list by key, which must be unique, and returns the part that the request asks for.
// It also returns the elements IsTruncated and Marker. The marker is the last key, not a position,
// so a deletion between two pages skips nothing.
func page[T any](c *call, all []T, key func(T) string) ([]T, []Element) {
	q := c.query()
	all = slices.DeleteFunc(slices.Clone(all), func(v T) bool { return key(v) <= q.After })
	slices.SortFunc(all, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
	if len(all) <= q.Limit {
		return all, []Element{boolean("IsTruncated", false)}
	}
	marker := base64.RawURLEncoding.EncodeToString([]byte(key(all[q.Limit-1])))
	return all[:q.Limit], []Element{boolean("IsTruncated", true), text("Marker", marker)}
}

// replyPage replies with the requested page of all, in an element called name. key gives the sort
// key of an item, and show its element.
func replyPage[T any](c *call, name string, all []T, key func(T) string, show func(T) Element) error {
	items, next := page(c, all, key)
	return c.reply(append(next, list(name, items, show))...)
}

// byName is the sort key for entities of one kind.
func byName(e *entity.Entity) string { return entity.Fold(e.Name) }

// byNameAndID is the sort key for entities that may have the same name.
func byNameAndID(e *entity.Entity) string { return byName(e) + " " + e.ID.String() }

// resolve returns the entities with these ids, except for those outside the request's PathPrefix.
func (c *call) resolve(ids []entity.ID) []*entity.Entity {
	all, err := c.Resolve(ids...)
	c.note(err)
	return slices.DeleteFunc(all, c.isOutsidePath)
}

// isOutsidePath reports whether an entity is outside the request's PathPrefix.
func (c *call) isOutsidePath(e *entity.Entity) bool {
	return !strings.HasPrefix(e.Path, c.form.Get("PathPrefix"))
}
