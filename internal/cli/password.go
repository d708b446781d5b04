package cli

import (
	"errors"
	"os"

	"golang.org/x/term"

	"ostor/internal/text/parse"
)

// ReadPassword reads a line from a terminal without echoing it. A signal ends the wait. In any case
// the terminal echoes its input again afterwards.
func ReadPassword(terminal *os.File) ([]byte, error) {
	fd := int(terminal.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	line, err := parse.Await(parse.Stdin, func() ([]byte, error) { return term.ReadPassword(fd) })
	return line, errors.Join(err, term.Restore(fd, before))
}
