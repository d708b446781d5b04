package stall

import (
	"errors"
	"log/slog"

	"ostor/internal/observe/logkey"
)

// Optional returns the error of a check of a file that serving does not need. If the file system of
// that file hangs, Optional only warns. setting is the name of the setting that names the file.
func Optional(log *slog.Logger, setting string, err error) error {
	if !errors.Is(err, ErrNoAnswer) {
		return err
	}
	log.Warn("starting without a file that does not answer", "setting", setting, logkey.Error, err)
	return nil
}
