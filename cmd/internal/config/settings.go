package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"ostor/daemon"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// settings has the index of each setting's field in daemon.Config, by the name of the setting.
var settings = func() map[string]int {
	all := map[string]int{}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[daemon.Config]()) {
		if name := f.Tag.Get("mapstructure"); name != "-" {
			all[name] = f.Index[0]
		}
	}
	return all
}()

// field returns a pointer to the field of a setting.
func field(c *daemon.Config, name string) any {
	return reflect.ValueOf(c).Elem().Field(settings[name]).Addr().Interface()
}

// inMiB are the settings that are sizes.
var inMiB = []string{"memory", "cache", "memtable", "log-size", "scrub-rate", "access-log-size"}

// addFlag defines the flag of a setting.
func addFlag(flags *pflag.FlagSet, name string) {
	text, ok := help[name]
	if !ok {
		panic("config: there is no setting " + name)
	}
	defaults := daemon.Defaults()
	switch d := field(&defaults, name).(type) {
	case *string:
		flags.String(name, *d, text)
	case *[]string:
		flags.StringSlice(name, *d, text)
	case *bool:
		flags.Bool(name, *d, text)
	case **bool:
		flags.Bool(name, true, text)
	case *time.Duration:
		flags.Var(&textFlag{"duration", parse.FormatDuration(*d)}, name, text)
	default:
		flags.Var(&textFlag{"number", fmt.Sprint(reflect.ValueOf(d).Elem())}, name, text)
	}
}

// textFlag keeps the text of a flag for loader.set.
type textFlag struct{ kind, text string }

func (f *textFlag) Type() string   { return f.kind }
func (f *textFlag) String() string { return f.text }

func (f *textFlag) Set(text string) error {
	f.text = text
	return nil
}

// set reads a value into the field of its setting.
func (l *loader) set(name string, v value) (err error) {
	to := field(&l.config, name)
	if v.preset.IsValid() {
		reflect.ValueOf(to).Elem().Set(v.preset)
		return nil
	}
	if _, wantsList := to.(*[]string); v.isList && !wantsList {
		return fault.New(fault.Invalid, "this is a list; write one value, without brackets or a dash")
	}
	switch to := to.(type) {
	case *string:
		*to, err = l.text(name, v)
	case *[]string:
		*to, err = l.list(name, v)
	case *bool:
		*to, err = parse.Bool(v.text)
	case **bool:
		*to = new(bool)
		**to, err = parse.Bool(v.text)
	case *time.Duration:
		*to, err = l.duration(name, v)
	case *int:
		*to, err = parse.Whole[int](v.text)
	case *int64:
		*to, err = amount(name, v.text)
	case *uint64:
		*to, err = parse.Whole[uint64](v.text)
	default:
		panic("config: setting " + name + " has a type that nothing reads")
	}
	return err
}

// spell returns the value of a setting as one would write it.
func spell(c *daemon.Config, name string) string {
	switch v := field(c, name).(type) {
	case *[]string:
		return strings.Join(*v, ",")
	case **bool:
		return fmt.Sprint(*v == nil || **v)
	case *time.Duration:
		return parse.FormatDuration(*v)
	case *int64:
		if *v != 0 && slices.Contains(inMiB, name) {
			return fmt.Sprintf("%dMiB", *v)
		}
	}
	return fmt.Sprint(reflect.ValueOf(field(c, name)).Elem())
}

// uses reports whether the command has a setting as its own. The file is shared, so a command does
// not judge what the settings of other commands say.
func (l *loader) uses(name string) bool { return slices.Contains(l.own, name) }

// note adds a warning about a setting that the command uses.
func (l *loader) note(name string, v value, message, advice string) {
	if l.uses(name) {
		l.warnings = append(l.warnings, warning{message, v.where(name), advice})
	}
}

// amount reads a number or a size.
func amount(name, text string) (int64, error) {
	if (name == "memory" || name == "scrub-rate" || name == "access-log-size") && parse.IsOff(text) {
		return 0, nil
	}
	if strings.HasPrefix(name, "scrub-") {
		text = strings.TrimSuffix(strings.TrimSpace(text), "/s")
	}
	if slices.Contains(inMiB, name) {
		return parse.SizeIn(text, parse.MiB)
	}
	return parse.Whole[int64](text)
}

// duration reads a delay. Both delays say how long deleted data can still be saved.
func (l *loader) duration(name string, v value) (time.Duration, error) {
	// Programs in Go write a duration into a file as nanoseconds. Whole seconds can have no other
	// unit: a billion seconds are 31 years.
	if n, err := parse.Whole[time.Duration](v.text); v.isNumber && err == nil &&
		n >= time.Second && n%time.Second == 0 {
		l.note(name, v, "a duration without a unit counts as nanoseconds", "write "+parse.FormatDuration(n))
		return n, nil
	}
	if name == "backup-every" && parse.IsOff(v.text) {
		return 0, nil
	}
	d, err := parse.Duration(v.text)
	switch {
	case err != nil:
	case name == "trash-for" && d == 0:
		l.note(name, v, "0 stands for the default time in the trash", "write 7d, or a short time such as 1h")
	case name == "trash-for" && d < time.Hour:
		l.note(name, v, "orphans leave the trash before anybody can look at them", minutesAdvice)
	case 0 < d && d < time.Millisecond:
		l.note(name, v, "the delay is too short to have an effect", "write 0, or a time such as 1h")
	}
	return d, err
}

const minutesAdvice = "m stands for minutes; write a month as 30d"
