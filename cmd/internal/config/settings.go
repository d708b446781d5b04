package config

import (
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"ostor/daemon"
	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/text/parse"
)

// hostSettings are the settings that a host can set, and hostNames are their names. Both are
// sorted.
var (
	hostSettings = settings.Where((*settings.Setting).OfHost)
	hostNames    = settings.Names(hostSettings)
)

// addFlag defines the flag of a setting.
func addFlag(flags *pflag.FlagSet, s *settings.Setting) {
	switch preset := s.DefaultValue(); s.Type.Form {
	case settings.FormText:
		flags.String(s.Name, preset.Text, s.Help)
	case settings.FormList:
		flags.StringSlice(s.Name, preset.Items, s.Help)
	case settings.FormSwitch:
		flags.Bool(s.Name, preset.Number != 0, s.Help)
	case settings.FormDuration:
		flags.Var(&textFlag{"duration", preset.Text}, s.Name, s.Help)
	case settings.FormNumber:
		flags.Var(&textFlag{"number", strconv.FormatInt(preset.Number, 10)}, s.Name, s.Help)
	}
}

// textFlag is a flag that keeps its text unparsed, so that loader.set can parse it.
type textFlag struct{ kind, text string }

func (f *textFlag) Type() string   { return f.kind }
func (f *textFlag) String() string { return f.text }

func (f *textFlag) Set(text string) error {
	f.text = text
	return nil
}

// set reads a value into the field of its setting.
func (l *loader) set(fields settings.Fields, s *settings.Setting, v value) error {
	if v.isDefault {
		fields.Reset(s)
		return nil
	}
	parsed, err := l.parse(s, v)
	if err != nil {
		return err
	}
	l.warnOfDoubts(s, v, parsed)
	// For most settings, "off" is the same as not set. For these three, it turns off what ostor
	// would do by default.
	switch {
	case parsed.Off && s.Name == "console":
		parsed = settings.Value{Text: daemon.NoConsole}
	case parsed.Off && s.Name == "backup-keep":
		l.config.KeepAllBackups = true
	case parsed.Off && s.Name == "access-log":
		l.config.NoAccessLog = true
	}
	fields.Set(s, parsed)
	return nil
}

// parse parses a value. All commands share the configuration files, so a bad text or list is only
// an error if this command uses the setting.
func (l *loader) parse(s *settings.Setting, v value) (settings.Value, error) {
	if d, ok := asNanoseconds(s, v); ok {
		l.note(s.Name, v, "a duration without a unit counts as nanoseconds", "write "+parse.FormatDuration(d))
		return settings.Value{Number: int64(d)}, nil
	}
	var parsed settings.Value
	var err error
	if v.isList {
		parsed, err = s.ParseItems(v.items)
	} else {
		parsed, err = s.Parse(v.text)
	}
	// For a setting that this command does not use, tolerate a bad list or text.
	switch {
	case err == nil || l.uses(s.Name):
		return parsed, err
	case s.Type.Form == settings.FormList:
		return parsed, nil
	case s.Type.Form == settings.FormText && !v.isList:
		return settings.Value{Text: parse.Line(v.text)}, nil
	}
	return parsed, err
}

// asNanoseconds recognises a duration that a Go program has written into a file as a number of
// nanoseconds. It accepts only multiples of a billion, which cannot be meant as seconds: a billion
// seconds are 31 years.
func asNanoseconds(s *settings.Setting, v value) (d time.Duration, ok bool) {
	if s.Type != settings.Duration || !v.isNumber {
		return 0, false
	}
	d, err := parse.Whole[time.Duration](v.text)
	return d, err == nil && d >= time.Second && d%time.Second == 0
}

var inQuotes = regexp.MustCompile(`^["'“„‘].*["'”“’]$`)

const minutesAdvice = "m stands for minutes; write a month as 30d"

// warnOfDoubts notes a value that works, but probably not as its author thinks.
func (l *loader) warnOfDoubts(s *settings.Setting, v value, parsed settings.Value) {
	if s.Type.Form == settings.FormText && inQuotes.MatchString(parse.Line(v.text)) {
		l.warnings = append(l.warnings, warning{"quotes are a part of the value", v.where(s.Name),
			"remove them, unless you mean that; docker --env-file keeps quotes, and YAML knows only straight ones"})
	}
	// d means something only for the settings that are durations.
	d := time.Duration(parsed.Number)
	switch {
	case s.Name == "trash-for" && d == 0:
		l.note(s.Name, v, "0 stands for the default time in the trash", "write 7d, or a short time such as 1h")
	case s.Name == "trash-for" && d < time.Hour:
		l.note(s.Name, v, "orphans leave the trash before anybody can look at them", minutesAdvice)
	case s.Type == settings.Duration && 0 < d && d < time.Millisecond:
		l.note(s.Name, v, "the delay is too short to have an effect", "write 0, or a time such as 1h")
	case s.Name == "backup-keep" && isMinutes(parsed.Text):
		l.note(s.Name, v, "each backup removes nearly all older ones", minutesAdvice)
	case s.Name == "backup-dir" && parse.IsOff(parsed.Text):
		l.note(s.Name, v, "this word names a directory, and does not switch backups off",
			"to make no backups, remove the setting")
	}
}

// isMinutes reports whether text is a duration of less than an hour, such as 6m.
func isMinutes(text string) bool {
	d, err := parse.Duration(text)
	return err == nil && d < time.Hour
}

// refusePortsAlone refuses an S3 address that is only a port. Call it after Config.Complete, which
// adds the host's address to a port in a cluster. Outside of a cluster, nobody can tell whether the
// port is meant to be open to the network.
func (l *loader) refusePortsAlone() error {
	for name, addresses := range map[string][]string{"listen": {l.config.Listen}, "gateway": l.config.Gateways} {
		if at := slices.IndexFunc(addresses, settings.IsPort); at >= 0 && l.uses(name) {
			return fault.New(fault.Invalid, "%s: %q is only a port; write 127.0.0.1:%[2]s for this host, or "+
				"0.0.0.0:%[2]s for the network", l.sources[name].where(name), addresses[at])
		}
	}
	return nil
}

// spell returns the value of a setting as one would write it.
func spell(c *daemon.Config, name string) string {
	return settings.FieldsOf(c).Get(settings.Get(name)).Text
}

// uses reports whether a setting has an effect on the command.
func (l *loader) uses(name string) bool { return slices.Contains(l.own, name) }

// note adds a warning about a setting that the command uses.
func (l *loader) note(name string, v value, message, advice string) {
	if l.uses(name) {
		l.warnings = append(l.warnings, warning{message, v.where(name), advice})
	}
}
