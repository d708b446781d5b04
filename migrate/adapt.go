package migrate

import (
	"encoding/xml"
	"slices"
	"strings"

	"ostor/internal/cluster/lifecycle"
)

// adapt returns a configuration of another store in the form of Amazon S3, or nil if nothing of it
// is left.
//
// It removes only what makes a rule do more, never a condition. So it does not touch elements that
// it does not know: the target refuses them, and configure reports that.
func adapt(name string, doc []byte) []byte {
	var root element
	if xml.Unmarshal(doc, &root) != nil {
		return doc
	}
	switch name {
	case "lifecycle":
		adaptLifecycle(&root)
	case blockName:
		root.XMLName.Local = "PublicAccessBlockConfiguration" // Ceph 16 has another name
	default:
		return doc
	}
	if len(root.Children) == 0 {
		return nil
	}
	root.tidy()
	adapted, _ := xml.Marshal(&root) // it has only texts
	return adapted
}

// adaptLifecycle removes the actions that only MinIO has, which examine reports, and the rules that
// have no other action.
func adaptLifecycle(root *element) {
	root.remove("ExpiryUpdatedAt") // when MinIO has stored the rules
	adaptFilters(root)
	root.Children = slices.DeleteFunc(root.Children, func(rule *element) bool {
		removed := rule.remove("DelMarkerExpiration")
		if e := rule.child("Expiration"); e != nil && e.remove("ExpiredObjectAllVersions") && len(e.Children) == 0 {
			removed = rule.remove("Expiration")
		}
		return removed && !slices.ContainsFunc(rule.Children, func(e *element) bool {
			return !slices.Contains([]string{"ID", "Status", "Filter", "Prefix"}, e.XMLName.Local)
		})
	})
}

// adaptFilters writes the conditions of the rules as Amazon S3 wants them. Ceph lists several
// conditions without And, and mixes rules that have a Filter with rules that have a Prefix.
// Garage leaves out a Filter that is empty.
func adaptFilters(root *element) {
	rules := slices.DeleteFunc(slices.Clone(root.Children), func(e *element) bool { return e.XMLName.Local != "Rule" })
	lifecycle.GiveFiltersTo(rules, func(rule *element) (prefix, filter bool) {
		return rule.child("Prefix") != nil, rule.child("Filter") != nil
	}, withFilter)
	for _, rule := range rules {
		if filter := rule.child("Filter"); filter != nil && len(filter.Children) > 1 && filter.child("And") == nil {
			filter.Children = []*element{newElement("And", filter.Children...)}
		}
	}
}

// withFilter adds a Filter to a rule, and moves its Prefix there.
func withFilter(rule *element) *element {
	filter := newElement("Filter")
	if prefix := rule.child("Prefix"); prefix != nil {
		rule.remove("Prefix")
		filter.Children = []*element{prefix}
	}
	rule.Children = append(rule.Children, filter)
	return rule
}

// element is any element of an XML document.
type element struct {
	XMLName  xml.Name
	Text     string     `xml:",chardata"`
	Children []*element `xml:",any"`
}

func newElement(name string, children ...*element) *element {
	return &element{XMLName: xml.Name{Local: name}, Children: children}
}

// child returns the first child with a name, or nil.
func (e *element) child(name string) *element {
	for _, c := range e.Children {
		if c.XMLName.Local == name {
			return c
		}
	}
	return nil
}

// says reports whether a child has a text.
func (e *element) says(text string) bool {
	return slices.ContainsFunc(e.Children, func(c *element) bool { return strings.TrimSpace(c.Text) == text })
}

// hasText reports whether there is any text in an element or below it.
func (e *element) hasText() bool {
	return strings.TrimSpace(e.Text) != "" || slices.ContainsFunc(e.Children, (*element).hasText)
}

// remove removes the children with a name, and reports whether there were any.
func (e *element) remove(name string) bool {
	n := len(e.Children)
	e.Children = slices.DeleteFunc(e.Children, func(c *element) bool { return c.XMLName.Local == name })
	return len(e.Children) < n
}

// tidy removes namespaces, and the white space between elements.
func (e *element) tidy() {
	if e.XMLName.Space = ""; len(e.Children) > 0 {
		e.Text = strings.TrimSpace(e.Text)
	}
	for _, c := range e.Children {
		c.tidy()
	}
}
