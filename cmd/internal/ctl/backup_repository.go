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

// repositoryFlags are the settings that a command needs to open a repository.
var repositoryFlags = []string{"backup-dir", "backup-key-file", "backup-profile"}

// openBackend returns the backend that --backup-dir names, and the passphrase with which a backup
// writes to it. newDir says that the caller will create the directory if necessary. In that case
// openBackend refuses a passphrase that is unfit for a new repository, before the directory is
// made.
func openBackend(cmd *cobra.Command, c daemon.Config, newDir bool) (be backend.Backend, phrase string, err error) {
	be, key, err := findBackend(cmd, c)
	if err != nil {
		return nil, "", err
	}
	if dir, isDir := be.(backend.Dir); isDir && newDir && key.Refusal() != nil && backup.IsNewDir(c, string(dir)) {
		return nil, "", key.Refusal()
	}
	warn := warningsOf(result{cmd: cmd})
	phrase, err = key.ForBackup(cmd.Context(), be, c, warn)
	// An encrypted repository does not protect the name backups in the same directory.
	if dir, isDir := be.(backend.Dir); isDir && phrase != "" {
		warnOfPlainNames(string(dir), warn)
	}
	return be, phrase, err
}

// maxBackupMemory is the soft memory limit of the Go runtime in backup commands. It keeps the
// process, with its uncollected garbage, below the 512 MiB that the manual promises.
const maxBackupMemory = 384 << 20

// findBackend returns the backend that --backup-dir names, and the key from the settings. It also
// limits the memory of the process, unless GOMEMLIMIT is set.
func findBackend(cmd *cobra.Command, c daemon.Config) (be backend.Backend, key passphrase.Key, err error) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(maxBackupMemory)
	}
	c.BackupDir, err = backupDir(c)
	if err != nil {
		return nil, key, err
	}
	key, err = passphrase.Of(c)
	if err == nil {
		be, err = backup.OpenBackend(cmd.Context(), c)
	}
	return be, key, cli.Usage(err)
}

// repositoryAt is the name of the flag that reads a repository as it was at an earlier time.
const repositoryAt = "repository-at"

// formerFlags maps the names that some flags had in earlier releases to their current names. The
// old names still work, but the help does not show them.
var formerFlags = map[string]string{"place-at": repositoryAt, "new-place": "new-repository"}

// currentFlag is a normalize function for pflag. It turns the former name of a flag into its
// current name.
func currentFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(cmp.Or(formerFlags[name], name))
}

// addRepositoryAt adds the flag --repository-at to cmd, and lets cmd accept the names in
// formerFlags.
func addRepositoryAt(cmd *cobra.Command) {
	cmd.Flags().SetNormalizeFunc(currentFlag)
	cmd.Flags().String(repositoryAt, "", "read a repository in a bucket with versioning as it was at `TIME`, before "+
		"its files were overwritten or deleted")
}

// openRepository opens the repository in --backup-dir. With --repository-at, it reads the
// repository as it was at that time.
func openRepository(cmd *cobra.Command, c daemon.Config) (*repository.Repository, error) {
	at, err := cli.ParseTime(repositoryAt, cmd.Flag(repositoryAt).Value.String(), time.Now())
	if err != nil {
		return nil, err
	}
	be, key, err := findBackend(cmd, c)
	if err != nil {
		return nil, err
	}
	if !at.IsZero() {
		be, err = backend.AsOf(be, at)
		if err != nil {
			return nil, cli.Usage(err)
		}
	}
	return unlock(cmd, c, be, key)
}

// adviseRepositoryAt returns err, with the advice to try --repository-at if that may help: the
// repository is in a bucket, and err suggests that somebody has overwritten or deleted its files.
func adviseRepositoryAt(cmd *cobra.Command, c daemon.Config, err error) error {
	if !looksAttacked(err) || !backend.IsURL(c.BackupDir) || cmd.Flags().Changed(repositoryAt) {
		return err
	}
	return fmt.Errorf("%w. If the bucket has versioning, --repository-at TIME reads it as it was before", err)
}

// looksAttacked reports whether err could mean that somebody has overwritten or deleted the files
// of a repository.
func looksAttacked(err error) bool {
	return fault.KindOf(err) == fault.Corrupt || errors.Is(err, repository.ErrNone) ||
		errors.Is(err, backup.ErrNoSnapshot)
}

// unlock opens a repository with its key. If the repository is encrypted and no passphrase is set,
// it asks for one, provided that the standard input is a terminal.
func unlock(cmd *cobra.Command, c daemon.Config, be backend.Backend, key passphrase.Key) (*repository.Repository,
	error) {
	warn := warningsOf(result{cmd: cmd})
	repo, _, err := key.Open(cmd.Context(), be, repository.Open, warn)
	in, ok := cmd.InOrStdin().(*os.File)
	if errors.Is(err, repository.ErrEncrypted) && ok && term.IsTerminal(int(in.Fd())) {
		typed, readErr := readPassword(cmd, "Passphrase of the backups: ")
		if readErr != nil {
			return nil, readErr
		}
		repo, _, err = passphrase.Typed(typed).Open(cmd.Context(), be, repository.Open, warn)
	}
	if err != nil {
		return nil, err
	}
	backup.UseHost(repo, c)
	return repo, nil
}

// mayHaveContents reports whether dir may have snapshots of the whole store. It is false for a
// directory without a repository, which has at most name backups.
func mayHaveContents(cmd *cobra.Command, dir string) bool {
	if backend.IsURL(dir) {
		return true
	}
	return dir != "" && repository.Exists(cmd.Context(), backend.Dir(dir))
}
