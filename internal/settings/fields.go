package settings

import (
	"reflect"
	"strings"

	"ostor/internal/base/invariant"
)

// Fields gives access by setting to the struct in which a program keeps its settings. The
// mapstructure tag of each field is the name of its setting.
type Fields struct{ byName map[string]reflect.Value }

// FieldsOf returns the fields of a struct such as daemon.Config.
func FieldsOf[T any](config *T) Fields {
	f := Fields{map[string]reflect.Value{}}
	for field, value := range reflect.ValueOf(config).Elem().Fields() {
		f.byName[field.Tag.Get("mapstructure")] = value
	}
	return f
}

// of returns the field of a setting. It panics if there is none.
func (f Fields) of(s *Setting) reflect.Value {
	field, found := f.byName[s.Name]
	invariant.Assert(found, "daemon.Config has no field with the tag mapstructure:%q", s.Name)
	return field
}

// Set stores a value in the field of a setting. A text setting that is switched off gets the empty
// string.
func (f Fields) Set(s *Setting, v Value) {
	switch field := f.of(s); {
	case s.Type.Form == FormText && v.Off:
		field.SetString("")
	case s.Type.Form == FormText:
		field.SetString(v.Text)
	case s.Type.Form == FormList:
		field.Set(reflect.ValueOf(v.Items))
	case field.Kind() == reflect.Pointer: // a switch whose field is a *bool
		field.Set(reflect.ValueOf(new(v.Number != 0)))
	case s.Type.Form == FormSwitch:
		field.SetBool(v.Number != 0)
	case field.CanUint():
		field.SetUint(uint64(v.Number))
	default:
		field.SetInt(v.Number)
	}
}

// Reset sets the field of a setting to its default. A pointer field becomes nil, which stands for
// the default.
func (f Fields) Reset(s *Setting) {
	if field := f.of(s); field.Kind() == reflect.Pointer {
		field.SetZero()
		return
	}
	f.Set(s, s.DefaultValue())
}

// Get returns the value of a setting.
func (f Fields) Get(s *Setting) Value {
	switch field := reflect.Indirect(f.of(s)); {
	case !field.IsValid(): // The field is a nil pointer.
		return s.DefaultValue()
	case s.Type.Form == FormText:
		return Value{Text: field.String()}
	case s.Type.Form == FormList:
		items := field.Interface().([]string)
		return Value{Text: strings.Join(items, ","), Items: items}
	case s.Type.Form == FormSwitch && field.Bool():
		return s.Type.number(1)
	case s.Type.Form == FormSwitch:
		return s.Type.number(0)
	case field.CanUint():
		return s.Type.number(int64(field.Uint()))
	default:
		return s.Type.number(field.Int())
	}
}
