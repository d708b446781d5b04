// Package parse reads values as people type them: durations, sizes, numbers, booleans, times, text
// files and secrets. Flags, variables, configuration files, the management API and the console all
// use it, so a value has one spelling everywhere.
//
// It is generous with spelling and strict with meaning. A text with two likely meanings is refused.
// Each error is a fault.Invalid that has the text, the cause and an example. The caller adds the
// name of the value:
//
//	d, err := parse.Duration(text)
//	return fault.Wrap(fault.Invalid, err, "garbage-delay")
//	// garbage-delay: "3600" has no unit; write 3600s, 1h or 2d
//
// Errors about secrets never contain the secret. Nothing depends on the locale or the time zone.
//
// Each kind of file has a [Limit] on its size. A read runs in a goroutine, so that a signal can end
// the wait: see [Await].
package parse

import "ostor/internal/fault"

// refuse returns a fault.Invalid that quotes text, followed by the formatted message, as in `"3600"
// has no unit`.
func refuse(text, format string, args ...any) error {
	return fault.New(fault.Invalid, "%.80q "+format, append([]any{text}, args...)...)
}
