// Package unitguard keeps the systemd units in contrib from making unencrypted backups by mistake.
//
// The units read the passphrase with EnvironmentFile=. systemd skips a line that begins with export
// or a byte order mark, and drops backslashes outside of single quotes. Only root may read that
// file, so the service cannot notice. Therefore each unit first runs this guard as root:
//
//	ostor --guard-passphrase FILE [FALLBACK]
//
// The guard compares FILE with its own environment, which systemd has read from FILE. It warns of a
// passphrase that systemd has changed. If systemd has skipped the passphrase, the guard fails,
// which stops a backup unit.
//
// A server must start all the same, unless it makes backups. So its unit names FALLBACK, a second
// file of variables. The guard then does not fail, but writes an empty passphrase to FALLBACK. With
// that, the server refuses the setting backup-every.
package unitguard

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"ostor/internal/text/parse"
)

// Flag must be the first argument of the program.
const Flag = "--guard-passphrase"

const variable = "OSTOR_BACKUP_PASSPHRASE"

// mention matches a line that has the variable outside of a comment.
var mention = regexp.MustCompile(`(?m)^[^#;\n]*` + variable + `.*`)

// Run runs the guard with the arguments after Flag, which are FILE and perhaps FALLBACK. It returns
// the exit code: 1 after an error, or if systemd has ignored the passphrase and there is no
// FALLBACK, and 2 for wrong usage.
func Run(args []string, stderr io.Writer) int {
	if len(args) != 1 && len(args) != 2 {
		fmt.Fprintln(stderr, "usage: ostor", Flag, "FILE [FALLBACK]")
		return 2
	}
	ignored, err := check(args[0], stderr)
	if err == nil && len(args) == 2 {
		err = setFallback(args[1], ignored)
	}
	switch {
	case err != nil:
		fmt.Fprintln(stderr, "ostor: check the passphrase of the backups:", err)
		return 1
	case ignored && len(args) == 1:
		return 1
	}
	return 0
}

// check warns if the passphrase in our environment differs from what file has. It reports whether
// systemd has ignored the passphrase entirely.
func check(file string, stderr io.Writer) (ignored bool, err error) {
	text, err := parse.ReadFile(file, parse.SettingsLimit)
	if err != nil {
		return false, unlessMissing(err)
	}
	lines := mention.FindAllString(string(text), -1)
	switch got := os.Getenv(variable); {
	case len(lines) == 0:
		// The file sets no passphrase, so there is nothing to compare.
	case got == "":
		fmt.Fprintf(stderr, "systemd ignores the passphrase in %s. It needs single quotes, without export or a BOM\n",
			file)
		return true, nil
	// The last line that sets the variable counts, so it must contain the passphrase that has
	// arrived.
	case !strings.Contains(lines[len(lines)-1], got):
		fmt.Fprintf(stderr, "systemd ignores or changes the passphrase in %s. A new repository needs it in single "+
			"quotes, without export or a BOM\n", file)
	}
	return false, nil
}

// setFallback writes an empty passphrase to the file if systemd has ignored the real one. Otherwise
// it removes the file.
func setFallback(file string, ignored bool) error {
	if ignored {
		return os.WriteFile(file, []byte(variable+"=\n"), 0o600)
	}
	return unlessMissing(os.Remove(file))
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
