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
	Definitions map[string]*jsonSchema `yaml:",omitempty"` // what $ref can name in the chart
	Items       *jsonSchema            `yaml:",omitempty"`
	Others      *jsonSchema            `yaml:"additionalProperties,omitempty"`
	Keywords    map[string]any         `yaml:",inline"` // all others, such as minimum and default
}

// UnmarshalYAML also reads the schemas true, which allows all values, and false. It drops the
// keywords that are only for people.
func (s *jsonSchema) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode {
		type plain jsonSchema
		if err := n.Decode((*plain)(s)); err != nil {
			return err
		}
		for _, name := range []string{"description", "title", "examples", "deprecated"} {
			delete(s.Keywords, name)
		}
		return nil
	}
	if n.Value == "false" {
		s.Type = schemaTypes{noType}
	}
	return nil
}

// schemaTypes are the types that a value can have. None means any.
type schemaTypes []string

// noType is the type of the schema false.
const noType = "nothing"

func (l *schemaTypes) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		*l = schemaTypes{n.Value}
		return nil
	}
	return n.Decode((*[]string)(l))
}

// within reports whether each value of these types has one of the other types.
func (l schemaTypes) within(other schemaTypes) bool {
	return len(other) == 0 || len(l) > 0 && !slices.ContainsFunc(l, func(t string) bool {
		return t != noType && !slices.Contains(other, t) && !(t == "integer" && slices.Contains(other, "number"))
	})
}

// schemaSide says who writes the values of a schema.
type schemaSide bool

const (
	fromUser  schemaSide = true  // today's schema must accept all that the old one accepted
	fromOstor schemaSide = false // today's schema must promise all that the old one promised
)

// schemaComparison collects what breaks the users of old schemas.
type schemaComparison struct {
	old, now map[string]*jsonSchema // what $ref can name
	entered  []string               // the references that are being compared
	breaks   []string
}

func (c *schemaComparison) note(where, format string, args ...any) {
	c.breaks = append(c.breaks, where+": "+fmt.Sprintf(format, args...))
}

func (c *schemaComparison) compare(where string, side schemaSide, old, now *jsonSchema) {
	if old == nil && now == nil {
		return
	}
	if old != nil && old.Ref != "" {
		if slices.Contains(c.entered, old.Ref) {
			return
		}
		c.entered = append(c.entered, old.Ref)
		defer func() { c.entered = c.entered[:len(c.entered)-1] }()
	}
	old = resolveSchema(c.old, old)
	now = resolveSchema(c.now, now)
	if slices.Contains(old.Type, noType) {
		return
	}
	if side == fromUser && !old.Type.within(now.Type) || side == fromOstor && !now.Type.within(old.Type) {
		c.note(where, "the type was %v, and is %v", old.Type, now.Type)
		return
	}
	c.compareEnums(where, side, old.Enum, now.Enum)
	c.compareKeywords(where, side, old.Keywords, now.Keywords)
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

func resolveSchema(named map[string]*jsonSchema, s *jsonSchema) *jsonSchema {
	if s != nil && s.Ref != "" {
		s = named[path.Base(s.Ref)]
	}
	if s == nil {
		return &jsonSchema{}
	}
	return s
}

func (c *schemaComparison) compareEnums(where string, side schemaSide, old, now []string) {
	for _, value := range old {
		if now != nil && !slices.Contains(now, value) {
			c.note(where, "the value %s is gone", value)
		}
	}
	switch {
	case side == fromUser && old == nil && now != nil:
		c.note(where, "takes only %v", now)
	case side == fromOstor && old != nil && (now == nil || len(now) > len(old)):
		c.note(where, "has other values than %v", old) // generated clients refuse them
	}
}

// compareKeywords lets the bounds of input become wider, and the bounds of replies narrower. A
// keyword that it does not know must not change.
func (c *schemaComparison) compareKeywords(where string, side schemaSide, old, now map[string]any) {
	all := map[string]any{}
	maps.Copy(all, old)
	maps.Copy(all, now)
	for name := range all {
		narrow := old[name]
		wide := now[name]
		if side == fromOstor {
			narrow, wide = wide, narrow
		}
		lower, upper := strings.HasPrefix(name, "min"), strings.HasPrefix(name, "max")
		switch {
		case reflect.DeepEqual(narrow, wide):
		case wide == nil && (lower || upper || name == "pattern"):
		case narrow != nil && lower && schemaNumber(wide) <= schemaNumber(narrow):
		case narrow != nil && upper && schemaNumber(wide) >= schemaNumber(narrow):
		default:
			c.note(where, "%s was %v, and is %v", name, old[name], now[name])
		}
	}
}

func schemaNumber(v any) float64 {
	return reflect.ValueOf(v).Convert(reflect.TypeFor[float64]()).Float()
}

// reportBreaks fails for each break of a release, by its version, unless meant has a reason for it.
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
