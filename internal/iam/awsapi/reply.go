package awsapi

import (
	"encoding/xml"
	"net/url"
	"strconv"
	"strings"
	"time"

	"ostor/internal/iam/entity"
)

// Element is an XML element of a reply. Replies about users, roles and groups differ only in the
// names of their elements, so they are built as trees and not as structs.
type Element struct {
	XMLName  xml.Name
	Text     string `xml:",chardata"`
	Children []Element
}

func (e Element) named(name string) Element {
	e.XMLName.Local = name
	return e
}

func fields(children ...Element) Element    { return Element{Children: children} }
func plain(value string) Element            { return Element{Text: value} }
func text(name, value string) Element       { return plain(value).named(name) }
func number(name string, n int) Element     { return text(name, strconv.Itoa(n)) }
func boolean(name string, b bool) Element   { return text(name, strconv.FormatBool(b)) }
func date(name string, t time.Time) Element { return text(name, t.UTC().Format(time.RFC3339)) }

// document returns an element with the text of a policy, escaped as in a URL.
func document(name, policy string) Element {
	return text(name, strings.ReplaceAll(url.QueryEscape(policy), "+", "%20"))
}

// list returns the element name, with a child "member" for each item, which show describes.
func list[T any](name string, items []T, show func(T) Element) Element {
	var members []Element
	for _, v := range items {
		members = append(members, show(v).named("member"))
	}
	return fields(members...).named(name)
}

func showTag(t entity.Tag) Element { return fields(text("Key", t.Key), text("Value", t.Value)) }

func showName(e *entity.Entity) Element {
	return fields(text(e.Kind.Noun()+"Name", e.Name), text(e.Kind.Noun()+"Id", e.ID.String()))
}

// showBrief returns the element that describes an entity in a list.
func (c *call) showBrief(e *entity.Entity) Element {
	all := append(showName(e).Children, text("Path", e.Path), text("Arn", e.ARN()), date("CreateDate", e.Created))
	if e.Description != "" {
		all = append(all, text("Description", e.Description))
	}
	switch e.Kind {
	case entity.Role:
		trust, err := c.Trust(e)
		c.note(err)
		all = append(all, document("AssumeRolePolicyDocument", trust), number("MaxSessionDuration", e.Trust.Seconds))
	case entity.Policy:
		rights, boundary, err := c.IdentitiesOf(e)
		c.note(err)
		all = append(all, text("DefaultVersionId", versionID(e.Versions.Default)), boolean("IsAttachable", true),
			number("AttachmentCount", len(rights)), number("PermissionsBoundaryUsageCount", len(boundary)),
			date("UpdateDate", e.Versions.All[len(e.Versions.All)-1].Created))
	}
	return fields(all...)
}

// showWhole returns the element that describes a single entity. It adds the tags and the boundary
// to what [call.showBrief] has.
func (c *call) showWhole(e *entity.Entity) Element {
	all := c.showBrief(e).Children
	if len(e.Tags) > 0 {
		all = append(all, list("Tags", e.Tags, showTag))
	}
	if e.Boundary != 0 {
		// The loop runs at most once, for the policy that is the boundary.
		for _, p := range c.resolve([]entity.ID{e.Boundary}) {
			all = append(all, fields(text("PermissionsBoundaryType", "Policy"),
				text("PermissionsBoundaryArn", p.ARN())).named("PermissionsBoundary"))
		}
	}
	return fields(all...).named(e.Kind.Noun())
}
