// Package goldentest compares stored formats with their golden files, in testdata/golden/v1 of the
// package that is tested. It never replaces a file: a change of the bytes needs a new format
// version, and a new file.
package goldentest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"
)

// Check fails the test unless encoded is the content of a golden file.
func Check(t testing.TB, name string, encoded []byte) {
	t.Helper()
	if want := Read(t, name, func() []byte { return encoded }); !bytes.Equal(encoded, want) {
		t.Errorf("the format of %s has changed: give it a new version and a new golden file "+
			"(docs/reference/formats.md)\n"+
			"got  %q\nwant %q", name, encoded, want)
	}
}

// Read returns the content of a golden file, for formats with random bytes. If the file is missing,
// Read makes it with encode, and fails the test.
func Read(t testing.TB, name string, encode func() []byte) []byte {
	t.Helper()
	file := filepath.Join("testdata", "golden", "v1", name)
	b, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		b = encode()
		t.Errorf("%s was missing: look at the new file, and commit it", file)
		err = errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, b, 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// CheckJSON is Check for a format that is the JSON of T, with all its fields.
func CheckJSON[T any](t testing.TB, name string) {
	t.Helper()
	b, err := json.Marshal(Full[T]())
	if err != nil {
		t.Fatal(err)
	}
	Check(t, name, b)
}

// Full returns a T in which every exported field has a value, at all depths. So its encoding
// changes when a field is added, renamed or removed.
func Full[T any]() *T {
	v := new(T)
	fill(reflect.ValueOf(v).Elem(), nil)
	return v
}

// fill sets v, and everything in it, to a value that is not zero. outer lists the types that
// enclose v. With that list, fill ends the recursion in a type that contains itself: such a type is
// nested only once.
func fill(v reflect.Value, outer []reflect.Type) {
	// Leave a pointer, slice or map nil if its type encloses it already.
	if slices.Contains(outer, v.Type()) && v.Kind() != reflect.Struct {
		return
	}
	outer = append(outer, v.Type())
	switch v.Type() {
	case reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.UnixMilli(1767323045678).UTC()))
		return
	case reflect.TypeFor[json.RawMessage]():
		v.SetBytes([]byte("{}"))
		return
	}
	switch kind := v.Kind(); {
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1)
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString("text")
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), outer)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), outer)
	case kind == reflect.Map:
		key := reflect.New(v.Type().Key()).Elem()
		value := reflect.New(v.Type().Elem()).Elem()
		fill(key, outer)
		fill(value, outer)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				fill(v.Field(i), outer)
			}
		}
	}
}
