package parse

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/spf13/pflag"

	"ostor/internal/fault"
)

// check calls read for each key of cases, and compares the printed result with the key's value. A
// value that begins with "!" demands an error that contains the rest of the value.
func check[T any](t *testing.T, read func(string) (T, error), cases map[string]string) {
	t.Helper()
	for text, want := range cases {
		got, err := read(text)
		cause, refused := strings.CutPrefix(want, "!")
		if !refused {
			if err != nil || fmt.Sprint(got) != want {
				t.Errorf("%q: got %v, %v; want %s", text, got, err, want)
			}
			continue
		}

		// Each error must also give advice, which follows a semicolon.
		hasCause := errors.Is(err, fault.Invalid) && strings.Contains(err.Error(), cause)
		if !hasCause || !strings.Contains(err.Error(), "; ") {
			t.Errorf("%q: got %v, %v; want an error with %q and advice", text, got, err, cause)
		}
	}
}

// TestNumbers checks the parsers of numbers and booleans. Each map leads from an input to its
// result. A value that begins with "!" is a part of the expected error.
func TestNumbers(t *testing.T) {
	t.Parallel()
	check(t, Whole[int64], map[string]string{
		"0512": "512", "08": "8", " +7\r\n": "7", "-1": "-1", "1_000": "1000", "0x10": "16", "0o17": "15",
		"1e3": "1000", "2.0": "2", "9223372036854775807": "9223372036854775807", "\ufeff5": "5",
		"9223372036854775808": "!out of range", "-9223372036854775809": "!out of range", "1e999": "!out of range",
		"1.5": "!whole", "1.000": "!point", "1,000": "!digits", "1 000": "!digits", "": "!digits", "1/1": "!digits",
		"1e9999": "!digits",
	})
	check(t, Whole[uint16], map[string]string{"080": "80", "65536": "!out of range", "-1": "!negative"})
	check(t, Whole[uint64], map[string]string{"18446744073709551615": "18446744073709551615"})
	check(t, func(s string) (int, error) { return Between(s, 1, 9) }, map[string]string{
		"09": "9", "0": "!from 1 to 9", "1e30": "!from 1 to 9", "x": "!digits"})
	check(t, Decimal, map[string]string{
		"0.5": "0.5", ".5": "0.5", "010": "10", "010.5": "10.5", "-2": "-2", "1,5": "!point", "NaN": "!not a number",
		"Inf": "!not a number", "1e400": "!out of range", "1e-400": "!out of range"})
	check(t, Bool, map[string]string{
		"yes": "true", "ON": "true", "T": "true", "1": "true", "No\r": "false", "off": "false", "0": "false",
		"enabled": "true", "Disabled": "false", "": "!true or false", "2": "!true or false", "flase": "!true or false"})
}

func TestSizes(t *testing.T) {
	t.Parallel()
	// A wanted value that begins with "!" is a part of the expected error.
	check(t, func(s string) (int64, error) { return Size(s, GB) }, map[string]string{
		"10": "10000000000", "0.5": "500000000", "10GB": "10000000000", "10 GiB": "10737418240", "0": "0", "0B": "0",
		"1.5T": "1500000000000", "1gi": "1073741824", "010\u00a0kb": "10000", "7 bytes": "7", "1e3": "1000000000000",
		"-1": "!negative", "1,5GB": "!not a size", "GB": "!not a size", "": "!not a size", "10Gbit": "!unknown unit",
		"9000PiB": "!too large", "1e-12": "!too small"})
	check(t, func(s string) (int64, error) { return SizeIn(s, MiB) }, map[string]string{
		"512": "512", "0512": "512", "2G": "2048", "512m": "512", "1.5GiB": "1536", "1GB": "954", "0": "0",
		"1.5": "!whole number of MiB", "512K": "!at least 1MiB", "1e30": "!too large"})

	// Size must read what FormatSize prints, without a loss.
	for _, n := range []int64{0, 1, 1000, 1024, 1536, 1e10, 10 << 30, 1<<63 - 1} {
		if got, err := Size(FormatSize(n), GB); got != n || err != nil {
			t.Errorf("%d is printed as %s, which is %d, %v", n, FormatSize(n), got, err)
		}
	}
}

// TestDurations checks how durations are read and printed. In the maps for reading, a value that
// begins with "!" is a part of the expected error.
func TestDurations(t *testing.T) {
	t.Parallel()
	check(t, Duration, map[string]string{
		"0": "0s", "7d": "168h0m0s", "1h30m": "1h30m0s", "1h 30 min": "1h30m0s", "1.5D": "36h0m0s", "+.5s": "500ms",
		"2 weeks": "336h0m0s", "010s": "10s", "1µs": "1µs", "1d12h": "36h0m0s",
		"3600": "!has no unit; write 3600s", "0.5": "!no unit", "1h30": "!without a unit", "1M": "!months",
		"1y": "!unknown unit", "-1s": "!negative", "-5": "!negative", "": "!not a duration", "d": "!not a duration",
		"1,5h": "!not a duration", "01:30": "!not a duration", "999999d": "!too long", "0.1ns": "!too short"})
	check(t, func(s string) (time.Duration, error) { return DurationIn(s, time.Second) }, map[string]string{
		"3600": "1h0m0s", "2m": "2m0s", "1e19": "!too long"})
	for d, want := range map[time.Duration]string{0: "0s", 7 * Day: "7d", time.Hour: "1h", 90 * time.Minute: "1h30m",
		10 * time.Second: "10s", 10 * time.Minute: "10m", time.Hour + time.Second: "1h0m1s"} {
		if got := FormatDuration(d); got != want {
			t.Errorf("%v is printed as %s, want %s", d, got, want)
		}
	}
}

// TestTimes checks how Past and Future read times and durations. Each map leads from an input to
// its result. A value that begins with "!" is a part of the expected error.
func TestTimes(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 26, 7, 0, 0, 0, time.FixedZone("", -5*3600))
	const eight = "2026-12-01 08:00:00 +0000 UTC"
	check(t, func(s string) (time.Time, error) { return Past(s, now) }, map[string]string{
		"2026-12-01": "2026-12-01 00:00:00 +0000 UTC", "2026-12-01T08:00:00Z": eight, "2026-12-01t8:00z": eight,
		"2026-12-01 09:00 +01:00": eight, "2026-12-01 03:00:00-05": eight, "2026-12-01 08:00:00 UTC": eight,
		"2026-12-01T08:00:00.5Z": "2026-12-01 08:00:00.5 +0000 UTC", "25d4h": eight, "0": now.UTC().String(),
		"2026-12-01T08:00:00": "!no time zone", "2026-02-30": "!calendar", "01/02/2026": "!not a time",
		"20261201": "!not a time", "-7d": "!negative", "1mo": "!unknown unit", "": "!not a time"})
	check(t, func(s string) (time.Time, error) { return Future(s, now) }, map[string]string{
		"30d": "2027-01-25 12:00:00 +0000 UTC"})
}

// encodings returns a text in each encoding in which editors and shells save files.
func encodings(text string) map[string][]byte {
	wide := func(order binary.ByteOrder, units any) []byte {
		b, _ := binary.Append(nil, order, units)
		return b
	}
	marked := []rune("\ufeff" + text)
	return map[string][]byte{
		"UTF-8": []byte(text), "UTF-8 with a mark": []byte(string(marked)),
		"UTF-16LE": wide(binary.LittleEndian, utf16.Encode(marked)),
		"UTF-16BE": wide(binary.BigEndian, utf16.Encode(marked)),
	}
}

// TestSecrets checks that a secret is read correctly in each encoding, from a file and line by
// line.
func TestSecrets(t *testing.T) {
	t.Parallel()
	// In UTF-16, this secret contains the byte of a line feed.
	const secret = "gr\u00fcn \u010a\u0a01 \U0001F40E"
	file := filepath.Join(t.TempDir(), "secret")
	for name, b := range encodings(secret + "\r\n") {
		os.WriteFile(file, b, 0o600)
		if got, err := SecretFile(file); got != secret || err != nil {
			t.Errorf("a file in %s: got %q, %v", name, got, err)
		}
	}

	// Lines keeps the spaces around a secret, and needs no line end after the last one.
	for name, b := range encodings(secret + "\r\n " + secret + " \n" + secret) {
		lines := NewLines(strings.NewReader(string(b)))
		for _, want := range []string{secret, " " + secret + " ", secret} {
			if got, err := lines.Next(); got != want || err != nil {
				t.Errorf("a line in %s: got %q, %v; want %q", name, got, err, want)
			}
		}
		if _, err := lines.Next(); err != io.EOF {
			t.Errorf("after the lines in %s: %v", name, err)
		}
	}

	// UTF-16 without a mark and UTF-32 are converted. Latin-1 and broken UTF-16 stay as they are.
	for raw, want := range map[string]string{
		"a\x00b\x00\n\x00": "ab", "\xff\xfe\x00\x00a\x00\x00\x00": "a", "gr\xfcn\n": "gr\xfcn",
		"\xff\xfeabc": "\xff\xfeabc",
	} {
		if got := Secret([]byte(raw)); got != want {
			t.Errorf("%q: got %q, want %q", raw, got, want)
		}
	}
	os.WriteFile(file, []byte("\ufeff\r\n"), 0o600)
	check(t, SecretFile, map[string]string{file: "!is empty", "/dev/zero": "!larger than"})
}

// TestFlags checks that the flags of a set take this package's spellings, that a list refuses
// several lines, and that the help shows only defaults that are not zero.
func TestFlags(t *testing.T) {
	t.Parallel()
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	n := set.Int("n", 0, "")
	b := set.Bool("b", false, "")
	d := set.Duration("d", 7*Day, "")
	off := set.Bool("off", true, "")
	list := set.StringSlice("list", nil, "")
	Flags(set)
	Flags(set) // a second call must change nothing
	help := set.FlagUsages()
	err := set.Parse(strings.Fields("--n 0100 --b --off=no --d 1d"))
	if err != nil || *n != 100 || !*b || *off || *d != Day {
		t.Errorf("got %v %v %v %v, %v", *n, *b, *off, *d, err)
	}
	oneLineErr := set.Set("list", "a,b\r")
	twoLinesErr := set.Set("list", "c\nd")
	if oneLineErr != nil || !errors.Is(twoLinesErr, fault.Invalid) || fmt.Sprint(*list) != "[a b]" {
		t.Errorf("the list is %q: %v, %v", *list, oneLineErr, twoLinesErr)
	}
	// Only the flags "d" and "off" have a default that is not zero.
	if !strings.Contains(help, "(default 7d)") || strings.Count(help, "default") != 2 {
		t.Errorf("the help is\n%s", help)
	}
}

// TestPath checks that a path is cleaned and that ~/ is expanded, unless a file has exactly the
// given name.
func TestPath(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", "/home/somebody")
	os.MkdirAll("~/there", 0o700)
	os.Mkdir("store\r", 0o700)
	check(t, Path, map[string]string{"~/s3\r": "/home/somebody/s3", "\ufeffa b ": "a b ", "~a": "~a", "": "",
		"~/there": "~/there", "store\r": "store\r"})
	t.Setenv("HOME", "")
	check(t, Path, map[string]string{"~/s3": "!HOME is not set"})
}

// TestUnexpanded checks that placeholders of shells and templates are recognised, but that random
// secrets with similar characters are not.
func TestUnexpanded(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{"$APP", "${APP}", "${{ secrets.APP }}", `"${APP_SECRET}"`, "'$APP'", "$app_secret",
		"app-${APP_SECRET}", "app-$APP_SECRET", "app-$(APP_SECRET)", "app-{{ .Values.key }}", "<your-secret-key>"} {
		if !Unexpanded(secret) {
			t.Errorf("%s is accepted", secret)
		}
	}
	for _, secret := range []string{"$aB3dE9xQ7", "k9$ZQ2<x>p", "x${q}7Lm2", "x${aB3}7Lm2", "<9f$Kq2!>", "pa$$word",
		"7f{{q}x$(Z)", "$2b$12$KIXQ4", "ab$CD1", "$upersecret"} {
		if Unexpanded(secret) {
			t.Errorf("%s is refused", secret)
		}
	}
}
