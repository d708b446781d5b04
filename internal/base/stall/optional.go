package stall

import (
	"errors"
	"log/slog"

	"ostor/internal/observe/logkey"
)

// Optional filters the error from checking a file that the server can do without. If the error says
// that the file's file system hangs, Optional logs a warning and returns nil. It returns any other
// error unchanged. The warning names setting, the option that has the file's path.
func Optional(log *slog.Logger, setting string, err error) error {
	if !errors.Is(err, ErrNoAnswer) {
		return err
	}
	log.Warn("starting without a file that does not answer", "setting", setting, logkey.Error, err)
	return nil
}
