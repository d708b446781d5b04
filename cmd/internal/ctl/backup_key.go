package ctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"ostor/backups"
	"ostor/daemon"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// refusePlainNames refuses to write a name backup, which is never encrypted, where the user expects
// encryption: if a backup key is set, or if dir has encrypted snapshots.
func refusePlainNames(ctx context.Context, c daemon.Config, dir string) error {
	const lead = "a backup without --contents cannot be encrypted, and would reveal names and keys"

	// Find out which setting, if any, gives a backup key. A passphrase that the configuration file
	// spells ambiguously counts too, unless its literal text, Readings[0], is empty.
	var keySetting string
	switch unclear := c.UnclearPassphrase; {
	case c.BackupKeyFile != "":
		keySetting = "backup-key-file"
	case c.BackupPassphrase != "", unclear != nil && unclear.Readings[0] != "":
		keySetting = "backup-passphrase (OSTOR_BACKUP_PASSPHRASE)"
	}
	if keySetting != "" {
		return cli.Usage(fault.New(fault.Invalid, "%s, but %s is set: use --all --contents or set "+
			"backup-contents: true, or unset the key for this command", lead, keySetting))
	}

	// An attempt to open the repository without a passphrase shows whether it is encrypted.
	if !repository.Exists(ctx, backend.Dir(dir)) {
		return nil
	}
	const noPassphrase = ""
	_, err := repository.Open(ctx, backend.Dir(dir), noPassphrase)
	if errors.Is(err, repository.ErrEncrypted) {
		return cli.Usage(fault.New(fault.Invalid, "%s, but %s has encrypted backups: use --all --contents with "+
			"their key, or another directory", lead, dir))
	}
	if err != nil {
		return fmt.Errorf("%s, and %s may have encrypted backups: %w", lead, dir, err)
	}
	return nil
}

// warnOfPlainNames warns a user who encrypts backups if dir also has unencrypted name backups or a
// cluster key.
func warnOfPlainNames(dir string, warn func(string)) {
	// The error is ignored here, because the backup itself reports a directory that it cannot read.
	entries, _ := os.ReadDir(dir)
	if at := slices.IndexFunc(entries, backups.IsOwn); at >= 0 {
		warn(escape.Sprintf("%s also has backups of names or the cluster key, which are NOT encrypted, "+
			"such as %s. After this backup, move cluster.key*, replaced-keys and the directories with a date to a "+
			"safe place, or delete them", dir, entries[at].Name()))
	}
}

// blameKey turns the error for a wrong, missing or needless passphrase into a usage error, so that
// systemd does not restart a continuous backup. A backend's denial of access stays an ordinary
// error, because the backend may allow access later.
func blameKey(err error) error {
	if errors.Is(err, repository.ErrUnfitPassphrase) || errors.Is(err, repository.ErrEncrypted) {
		return cli.Usage(err)
	}
	return err
}
