package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"ostor/daemon"
	"ostor/internal/backup"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/passphrase"
	"ostor/internal/backup/repository"
	"ostor/internal/cli"
	"ostor/internal/fault"
)

// repositoryFlags are the settings that open backups.
var repositoryFlags = []string{"backup-dir", "backup-key-file", "backup-profile"}

// openBackend returns --backup-dir, and the passphrase with which a backup writes to it.
func openBackend(cmd *cobra.Command, c daemon.Config, newDir bool) (p backend.Backend, text string, err error) {
	p, key, err := findBackend(cmd, c)
	if err != nil {
		return nil, "", err
	}
	if dir, isDir := p.(backend.Dir); isDir && newDir && key.Refusal() != nil && backup.IsNewDir(c, string(dir)) {
		return nil, "", key.Refusal()
	}
	warn := warningsOf(result{cmd: cmd})
	text, err = key.ForBackup(cmd.Context(), p, c, warn)
	if dir, isDir := p.(backend.Dir); isDir && text != "" {
		warnOfPlainNames(string(dir), warn)
	}
	return p, text, err
}

// maxBackupMemory keeps a command with its garbage below the 512 MiB that the manual promises.
const maxBackupMemory = 384 << 20

// findBackend returns --backup-dir, and its key.
func findBackend(cmd *cobra.Command, c daemon.Config) (p backend.Backend, key passphrase.Key, err error) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(maxBackupMemory)
	}
	c.BackupDir, err = backupDir(c)
	if err != nil {
		return nil, key, err
	}
	key, err = passphrase.Of(c)
	if err == nil {
		p, err = backup.OpenBackend(cmd.Context(), c)
	}
	return p, key, cli.Usage(err)
}

const repositoryAt = "repository-at"

// formerFlags has the names that some flags had in releases. They work, and no help shows them.
var formerFlags = map[string]string{"place-at": repositoryAt, "new-place": "new-repository"}

func currentFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(cmp.Or(formerFlags[name], name))
}

func addRepositoryAt(cmd *cobra.Command) {
	cmd.Flags().SetNormalizeFunc(currentFlag)
	cmd.Flags().String(repositoryAt, "", "read a repository in a bucket with versioning as it was at `TIME`, before "+
		"its files were overwritten or deleted")
}

// openRepository opens the repository, as of --repository-at.
func openRepository(cmd *cobra.Command, c daemon.Config) (*repository.Repository, error) {
	at, err := cli.ParseTime(repositoryAt, cmd.Flag(repositoryAt).Value.String(), time.Now())
	if err != nil {
		return nil, err
	}
	p, key, err := findBackend(cmd, c)
	if err != nil {
		return nil, err
	}
	if !at.IsZero() {
		p, err = backend.AsOf(p, at)
		if err != nil {
			return nil, cli.Usage(err)
		}
	}
	return unlock(cmd, c, p, key)
}

// adviseRepositoryAt is for an error that an attack on the backend can cause.
func adviseRepositoryAt(cmd *cobra.Command, c daemon.Config, err error) error {
	if !looksAttacked(err) || !backend.IsURL(c.BackupDir) || cmd.Flags().Changed(repositoryAt) {
		return err
	}
	return fmt.Errorf("%w. If the bucket has versioning, --repository-at TIME reads it as it was before", err)
}

func looksAttacked(err error) bool {
	return fault.KindOf(err) == fault.Corrupt || errors.Is(err, repository.ErrNone) ||
		errors.Is(err, backup.ErrNoSnapshot)
}

// unlock asks for a missing passphrase on a terminal.
func unlock(cmd *cobra.Command, c daemon.Config, p backend.Backend, key passphrase.Key) (*repository.Repository,
	error) {
	warn := warningsOf(result{cmd: cmd})
	a, _, err := key.Open(cmd.Context(), p, repository.Open, warn)
	in, ok := cmd.InOrStdin().(*os.File)
	if errors.Is(err, repository.ErrEncrypted) && ok && term.IsTerminal(int(in.Fd())) {
		typed, readErr := readPassword(cmd, "Passphrase of the backups: ")
		if readErr != nil {
			return nil, readErr
		}
		a, _, err = passphrase.Typed(typed).Open(cmd.Context(), p, repository.Open, warn)
	}
	if err != nil {
		return nil, err
	}
	backup.UseHost(a, c)
	return a, nil
}

// mayHaveContents is false for a directory that has at most backups of names.
func mayHaveContents(cmd *cobra.Command, dir string) bool {
	return backend.IsURL(dir) || dir != "" && repository.Exists(cmd.Context(), backend.Dir(dir))
}
