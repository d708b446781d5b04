package compat

import (
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// jsonSchema is a JSON Schema, as in the OpenAPI document and the Helm chart.
type jsonSchema struct {
	Ref         string                 `yaml:"$ref,omitempty"`
	Type        schemaTypes            `yaml:",omitempty"`
	Enum        []string               `yaml:",omitempty"`
	Required    []string               `yaml:",omitempty"`
	Properties  map[string]*jsonSchema `yaml:",omitempty"`
	Definitions map[string]*jsonSchema `yaml:",omitempty"` // in the Helm chart, the schemas that a $ref can name
	Items       *jsonSchema            `yaml:",omitempty"`
	Others      *jsonSchema            `yaml:"additionalProperties,omitempty"`
	Keywords    map[string]any         `yaml:",inline"` // all other keywords, such as minimum
}

// UnmarshalYAML decodes a schema, including the boolean schemas: true allows every value, and false
// allows none. It drops the keywords that are only documentation.
func (s *jsonSchema) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode {
		// The type plain lacks this method, which avoids an endless recursion.
		type plain jsonSchema
		if err := n.Decode((*plain)(s)); err != nil {
			return err
		}
		for _, name := range []string{"description", "title", "examples", "deprecated"} {
			delete(s.Keywords, name)
		}
		return nil
	}

	// The schema true needs nothing, because the zero schema allows every value.
	if n.Value == "false" {
		s.Type = schemaTypes{noType}
	}
	return nil
}

// schemaTypes lists the JSON types that a value can have. An empty list allows every type.
type schemaTypes []string

// noType stands for the boolean schema false, which allows no value.
const noType = "nothing"

// UnmarshalYAML decodes the keyword type, which is a single name or a list of names.
func (l *schemaTypes) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		*l = schemaTypes{n.Value}
		return nil
	}
	return n.Decode((*[]string)(l))
}

// within reports whether other allows every value that l allows.
func (l schemaTypes) within(other schemaTypes) bool {
	// An empty list allows every type.
	if len(other) == 0 {
		return true
	}
	if len(l) == 0 {
		return false
	}
	for _, t := range l {
		// Every integer is also a number.
		isNumber := t == "integer" && slices.Contains(other, "number")
		if t != noType && !isNumber && !slices.Contains(other, t) {
			return false
		}
	}
	return true
}

// schemaSide says whether the user or ostor writes the values that a schema describes. This decides
// which changes of the schema are compatible.
type schemaSide bool

const (
	// fromUser marks input. Today's schema must accept all that the old one accepted.
	fromUser schemaSide = true
	// fromOstor marks output. Today's schema must promise all that the old one promised.
	fromOstor schemaSide = false
)

// schemaComparison compares the schemas of a release with today's, and collects the changes that
// could break their users.
type schemaComparison struct {
	old, now map[string]*jsonSchema // the schemas that a $ref can name, in the release and today
	entered  []string               // each $ref that is being compared, so that recursive schemas end
	breaks   []string
}

// note adds an incompatible change to c.breaks. where names its position in the schema.
func (c *schemaComparison) note(where, format string, args ...any) {
	c.breaks = append(c.breaks, where+": "+fmt.Sprintf(format, args...))
}

// compare notes each incompatible change between two schemas, and between the schemas inside them.
// where names their position, for the messages.
func (c *schemaComparison) compare(where string, side schemaSide, old, now *jsonSchema) {
	if old == nil && now == nil {
		return
	}

	// Follow references, but do not enter a recursive schema again.
	if old != nil && old.Ref != "" {
		if slices.Contains(c.entered, old.Ref) {
			return
		}
		c.entered = append(c.entered, old.Ref)
		defer func() { c.entered = c.entered[:len(c.entered)-1] }()
	}
	old = resolveSchema(c.old, old)
	now = resolveSchema(c.now, now)

	// Nobody can depend on a schema that allowed no value.
	if slices.Contains(old.Type, noType) {
		return
	}

	// Input may allow more types than before, and output fewer.
	compatible := old.Type.within(now.Type)
	if side == fromOstor {
		compatible = now.Type.within(old.Type)
	}
	if !compatible {
		c.note(where, "the type was %v, and is %v", old.Type, now.Type)
		return
	}
	c.compareEnums(where, side, old.Enum, now.Enum)
	c.compareKeywords(where, side, old.Keywords, now.Keywords)

	// Compare the fields of an object, and then the items of a list and any additional fields.
	for _, name := range now.Required {
		if side == fromUser && !slices.Contains(old.Required, name) {
			c.note(where+"."+name, "is newly required")
		}
	}
	for name, field := range old.Properties {
		if now.Properties[name] == nil {
			c.note(where+"."+name, "is gone")
			continue
		}
		if side == fromOstor && slices.Contains(old.Required, name) && !slices.Contains(now.Required, name) {
			c.note(where+"."+name, "may be missing")
		}
		c.compare(where+"."+name, side, field, now.Properties[name])
	}
	c.compare(where+"[]", side, old.Items, now.Items)
	c.compare(where+".*", side, old.Others, now.Others)
}

// resolveSchema returns the schema in named to which s refers, or s itself if it has no $ref. For a
// missing schema it returns one that allows every value.
func resolveSchema(named map[string]*jsonSchema, s *jsonSchema) *jsonSchema {
	if s != nil && s.Ref != "" {
		s = named[path.Base(s.Ref)]
	}
	if s == nil {
		return &jsonSchema{}
	}
	return s
}

// compareEnums reports the values that an enum has lost. It also reports input that has become an
// enum, and replies whose enum has gained values. A nil enum allows every value.
func (c *schemaComparison) compareEnums(where string, side schemaSide, old, now []string) {
	for _, value := range old {
		if now != nil && !slices.Contains(now, value) {
			c.note(where, "the value %s is gone", value)
		}
	}
	// An enum that has lost no value has gained one if it is longer, or if it allows every value
	// today.
	newlyRestricted := old == nil && now != nil
	extended := old != nil && (now == nil || len(now) > len(old))
	switch {
	case side == fromUser && newlyRestricted:
		c.note(where, "takes only %v", now)
	case side == fromOstor && extended:
		// Generated clients refuse a reply with a value that they do not know.
		c.note(where, "has other values than %v", old)
	}
}

// compareKeywords notes incompatible changes of keywords such as minimum and pattern. The bounds of
// input may widen, and the bounds of replies may narrow. Any other keyword must not change.
func (c *schemaComparison) compareKeywords(where string, side schemaSide, old, now map[string]any) {
	all := map[string]any{}
	maps.Copy(all, old)
	maps.Copy(all, now)
	for name := range all {
		// The variable "narrow" has the keyword's value in the schema that is permitted to be the
		// stricter one. That is the old schema for input, and today's for replies.
		narrow := old[name]
		wide := now[name]
		if side == fromOstor {
			narrow, wide = wide, narrow
		}
		lower := strings.HasPrefix(name, "min")
		upper := strings.HasPrefix(name, "max")
		restricts := lower || upper || name == "pattern"
		switch {
		case reflect.DeepEqual(narrow, wide):
		case wide == nil && restricts:
			// The schema that may be wider lacks this restriction, which is compatible. In the next
			// two cases, that schema has a looser bound, which is compatible too.
		case narrow != nil && lower && schemaNumber(wide) <= schemaNumber(narrow):
		case narrow != nil && upper && schemaNumber(wide) >= schemaNumber(narrow):
		default:
			c.note(where, "%s was %v, and is %v", name, old[name], now[name])
		}
	}
}

// schemaNumber converts a number of any type that YAML decodes to a float64.
func schemaNumber(v any) float64 {
	return reflect.ValueOf(v).Convert(reflect.TypeFor[float64]()).Float()
}

// reportBreaks fails the test for each incompatible change that is not intended. The map "breaks"
// lists the changes by release, and the map "meant" has a reason for each intended change. The test
// also fails if an intended change has not occurred.
func reportBreaks(t *testing.T, breaks map[string][]string, meant map[string]string) {
	t.Helper()
	needless := maps.Clone(meant)
	for _, version := range slices.Sorted(maps.Keys(breaks)) {
		for _, b := range slices.Compact(slices.Sorted(slices.Values(breaks[version]))) {
			delete(needless, b)
			if meant[b] == "" {
				t.Errorf("%s. This breaks users of %s: keep what it had, and add the new beside it", b, version)
			}
		}
	}
	for b := range needless {
		t.Errorf("the table of %s excuses %q, which is no difference: remove the row", t.Name(), b)
	}
}
