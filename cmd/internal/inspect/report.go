package inspect

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// noOffset is printed as the offset of an item that has no exact position in its file.
const noOffset = 0

// report writes the lines of an inspection, as text or JSON, and counts the findings.
type report struct {
	Summary
	w     *bufio.Writer
	opts  Options
	under string // only damage in files at or below this path is reported
	name  func(abs string) string
	seen  map[string]bool // the locations (file and offset) that were already reported
	lines int             // how many lines were printed for the current file
}

func newReport(w io.Writer, o Options) *report {
	return &report{w: bufio.NewWriter(w), opts: o, seen: make(map[string]bool),
		name: func(s string) string { return s }}
}

func (r *report) flush() error { return r.w.Flush() }

// field is one named value of a line. If the value is a key of the engine, it has the type
// [quoted].
type field struct {
	name  string
	value any
}

// quoted is a sequence of bytes that is printed as a Go string literal.
type quoted string

func (q quoted) MarshalText() ([]byte, error) { return []byte(strconv.Quote(string(q))), nil }

// line prints a fact about a file at an offset. With Check it prints nothing. It returns false when
// the file's limit of lines is reached.
func (r *report) line(abs string, off int64, kind string, fields ...field) bool {
	if r.opts.Check {
		return true
	}
	if r.opts.Limit > 0 && r.lines >= r.opts.Limit {
		return false
	}
	r.lines++
	r.print(kind, abs, off, fields)
	return true
}

// print writes one line as text or JSON, regardless of the limit. If abs is "", the line names no
// file and offset.
func (r *report) print(kind, abs string, off int64, fields []field) {
	all := []field{{"kind", strings.TrimSpace(kind)}}
	if abs != "" {
		all = append(all, field{"file", r.name(abs)}, field{"offset", off})
	}
	all = append(all, fields...)
	if r.opts.JSON {
		_, _ = r.w.Write(jsonLine(all)) // The writer keeps an error, and flush returns it.
		return
	}
	var b []byte
	if abs != "" {
		b = fmt.Appendf(b, "%s+%d ", r.name(abs), off)
	}
	b = append(b, kind...)
	for _, f := range fields {
		switch v := f.value.(type) {
		case quoted:
			b = fmt.Appendf(b, " %s=%q", f.name, string(v))
		case string:
			if v == "" || strings.ContainsAny(v, " \n\"=") {
				b = fmt.Appendf(b, " %s=%q", f.name, v)
				continue
			}
			b = fmt.Appendf(b, " %s=%s", f.name, v)
		default:
			b = fmt.Appendf(b, " %s=%v", f.name, v)
		}
	}
	_, _ = r.w.WriteString(escape.Line(string(b)) + "\n")
}

// jsonLine encodes fields as one JSON object. Unlike a map, it keeps their order.
func jsonLine(fields []field) []byte {
	b := []byte{'{'}
	for i, f := range fields {
		if i > 0 {
			b = append(b, ',')
		}
		v, err := json.Marshal(f.value)
		if err != nil {
			v = []byte("null")
		}
		b = append(fmt.Appendf(b, "%q:", f.name), v...)
	}
	return append(b, '}', '\n')
}

// damage reports a damaged location, unless it was already reported.
func (r *report) damage(abs string, off int64, what, want, got string) {
	if r.first(abs, off) {
		r.Damages++
		r.print("DAMAGE", abs, off, []field{{"what", what}, {"want", want}, {"got", got}})
	}
}

// refused reports the error of a decoder. It counts as damage, unless a newer ostor wrote the data.
func (r *report) refused(abs string, off int64, what, want string, err error) {
	if !fault.IsNewer(err) {
		r.damage(abs, off, what, want, err.Error())
	} else if r.first(abs, off) {
		r.Newer++
		r.print("newer", abs, off, []field{{"what", what}, {"text", err.Error()}})
	}
}

// first reports whether a location is in the path that the user named, and has not been reported
// yet. It marks the location as reported.
func (r *report) first(abs string, off int64) bool {
	key := abs + "+" + strconv.FormatInt(off, 10)
	isNamed := abs == r.under || strings.HasPrefix(abs, strings.TrimSuffix(r.under, "/")+"/")
	if !isNamed || r.seen[key] {
		return false
	}
	r.seen[key] = true
	return true
}

// failed reports an error as damage. A fault.Corruption is reported at the file and offset that it
// names, relative to the directory base. Any other error is passed to the method refused, with the
// offset 0.
func (r *report) failed(base, abs, what string, err error) {
	var c *fault.Corruption
	if errors.As(err, &c) {
		r.damage(join(base, abs, c.File), c.Offset, c.What, c.Want, c.Got)
		return
	}
	r.refused(abs, 0, what, "a valid one", err)
}

// note prints a remark that is not damage.
func (r *report) note(abs string, off int64, text string) {
	r.Notes++
	r.print("note", abs, off, []field{{"text", text}})
}

// summary prints the totals as the last line of a check.
func (r *report) summary() {
	fields := []field{{"files", r.Files}, {"items", r.Items}, {"damages", r.Damages}, {"notes", r.Notes}}
	if r.Newer > 0 || r.opts.JSON {
		fields = append(fields, field{"newer", r.Newer})
	}
	const noFile, noOffset = "", 0
	r.print("summary", noFile, noOffset, fields)
}
