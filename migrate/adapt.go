package migrate

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"

	"ostor/internal/cluster/lifecycle"
)

// adapt converts a bucket configuration of another store to the form of Amazon S3. It returns nil
// if nothing of the configuration is left. name is its subresource, such as "lifecycle".
//
// adapt may remove actions from a lifecycle rule, but never a condition, because the rule would
// then apply to more objects. An unknown element could be a condition, so it stays: the target
// refuses the document, and Migration.configure reports that.
func adapt(name string, doc []byte) []byte {
	var root element
	if xml.Unmarshal(doc, &root) != nil {
		return doc
	}
	switch name {
	case "lifecycle":
		adaptLifecycle(&root)
	case blockName:
		root.XMLName.Local = "PublicAccessBlockConfiguration" // Ceph 16 calls the root differently
	default:
		return doc
	}
	if len(root.Children) == 0 {
		return nil
	}
	root.tidy()
	adapted, _ := xml.Marshal(&root) // a tree of strings always marshals
	return adapted
}

// adaptLifecycle removes the actions that only MinIO has, and then the rules that are left without
// an action. examine reports these actions to the user.
func adaptLifecycle(root *element) {
	root.remove("ExpiryUpdatedAt") // MinIO's timestamp of the rules
	for _, rule := range root.Children {
		removeUnset(rule)
	}
	adaptFilters(root)
	// Remove MinIO's two actions from each rule. Drop a rule only if that removal has left it
	// without an action.
	root.Children = slices.DeleteFunc(root.Children, func(rule *element) bool {
		removed := rule.remove("DelMarkerExpiration")
		// An Expiration that had nothing but ExpiredObjectAllVersions is removed as a whole.
		if e := rule.child("Expiration"); e != nil && e.remove("ExpiredObjectAllVersions") && len(e.Children) == 0 {
			removed = rule.remove("Expiration")
		}
		return removed && !hasAction(rule)
	})
}

// removeUnset removes the placeholders that old releases of MinIO write for the actions and
// conditions that a lifecycle rule does not have.
func removeUnset(rule *element) {
	isUnset := func(e *element) bool {
		return !e.hasValue() && slices.Contains([]string{"Expiration", "Transition", "NoncurrentVersionExpiration",
			"NoncurrentVersionTransition", "And", "Tag"}, e.XMLName.Local)
	}

	// Drop the placeholders from the Expiration, from the rule itself, and from its Filter.
	if e := rule.child("Expiration"); e != nil && len(e.Children) > 1 {
		e.Children = slices.DeleteFunc(e.Children, func(c *element) bool {
			return c.XMLName.Local == "ExpiredObjectDeleteMarker" && c.Text == "false"
		})
	}
	rule.Children = slices.DeleteFunc(rule.Children, isUnset)
	filter := rule.child("Filter")
	prefix := rule.child("Prefix")
	if filter == nil {
		return
	}
	filter.Children = slices.DeleteFunc(filter.Children, isUnset)

	// The rule may have a Prefix beside its Filter. Drop that Prefix if it is empty. Otherwise move
	// it into the Filter, if the Filter has no condition.
	inner := filter.child("Prefix")
	hasOnlyEmptyPrefix := len(filter.Children) == 1 && inner != nil && inner.Text == ""
	switch {
	case prefix == nil:
	case prefix.Text == "":
		rule.remove("Prefix")
	case len(filter.Children) == 0, hasOnlyEmptyPrefix:
		rule.remove("Prefix")
		filter.Children = []*element{prefix}
	}

	// Unwrap an And that has a single condition.
	if and := filter.child("And"); and != nil && len(filter.Children) == 1 && len(and.Children) == 1 {
		filter.Children = and.Children
	}
}

// fitRules returns the lifecycle configuration of a bucket on a MinIO drive, without transitions to
// MinIO's remote tiers, and without the rules that ostor refuses. It reports each omission as a
// finding, and returns nil if no rule is left.
func (m *Migration) fitRules(bucket string, doc []byte) []byte {
	var root element
	if xml.Unmarshal(doc, &root) != nil {
		return doc
	}
	root.Children = slices.DeleteFunc(root.Children, func(rule *element) bool {
		say := func(text string) {
			id := cmp.Or(rule.child("ID"), &element{}).Text
			m.find(Finding{Bucket: bucket, What: "lifecycle", Reason: fmt.Sprintf("the rule %.80q %s", id, text)})
		}

		// Remove the transitions, and the whole rule if it has no other action.
		movedCurrent := rule.remove("Transition")
		movedNoncurrent := rule.remove("NoncurrentVersionTransition")
		if movedCurrent || movedNoncurrent {
			say("does not move objects to its tier")
			if !hasAction(rule) {
				return true
			}
		}

		// Check the rule as a configuration of its own, so that a bad rule does not cost the
		// others.
		if m.Check == nil {
			return false
		}
		alone, _ := xml.Marshal(newElement(root.XMLName.Local, rule)) // a tree of strings always marshals
		err := m.Check(bucket, "lifecycle", alone)
		if err != nil {
			say("is left out: " + err.Error())
		}
		return err != nil
	})
	if len(root.Children) == 0 {
		return nil
	}
	doc, _ = xml.Marshal(&root)
	return doc
}

// hasAction reports whether a lifecycle rule has more than its id, status and conditions.
func hasAction(rule *element) bool {
	return slices.ContainsFunc(rule.Children, func(e *element) bool {
		return !slices.Contains([]string{"ID", "Status", "Filter", "Prefix"}, e.XMLName.Local)
	})
}

// adaptFilters writes the conditions of lifecycle rules as Amazon S3 wants them. Ceph lists several
// conditions without And, and mixes rules that have a Filter with rules that have a Prefix. Garage
// leaves out a Filter that is empty.
func adaptFilters(root *element) {
	rules := slices.DeleteFunc(slices.Clone(root.Children), func(e *element) bool { return e.XMLName.Local != "Rule" })
	// Give each rule a Filter, unless all rules have only a Prefix.
	lifecycle.GiveFiltersTo(rules, func(rule *element) (prefix, filter bool) {
		return rule.child("Prefix") != nil, rule.child("Filter") != nil
	}, withFilter)

	// Wrap several conditions in an And.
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

// child returns the first child with the given name, or nil.
func (e *element) child(name string) *element {
	for _, c := range e.Children {
		if c.XMLName.Local == name {
			return c
		}
	}
	return nil
}

// hasChildText reports whether a direct child has exactly this text, apart from white space.
func (e *element) hasChildText(text string) bool {
	return slices.ContainsFunc(e.Children, func(c *element) bool { return strings.TrimSpace(c.Text) == text })
}

// hasText reports whether there is any text in an element or below it.
func (e *element) hasText() bool {
	return strings.TrimSpace(e.Text) != "" || slices.ContainsFunc(e.Children, (*element).hasText)
}

// hasValue is like hasText, but white space counts in a prefix or a tag, where it selects objects.
func (e *element) hasValue() bool {
	isCondition := slices.Contains([]string{"Prefix", "Key", "Value"}, e.XMLName.Local)
	if isCondition && e.Text != "" {
		return true
	}
	return e.hasText() || slices.ContainsFunc(e.Children, (*element).hasValue)
}

// remove removes the children with the given name, and reports whether there were any.
func (e *element) remove(name string) bool {
	n := len(e.Children)
	e.Children = slices.DeleteFunc(e.Children, func(c *element) bool { return c.XMLName.Local == name })
	return len(e.Children) < n
}

// tidy removes namespaces, and the white space between elements.
func (e *element) tidy() {
	e.XMLName.Space = ""
	if len(e.Children) > 0 {
		e.Text = strings.TrimSpace(e.Text)
	}
	for _, c := range e.Children {
		c.tidy()
	}
}
