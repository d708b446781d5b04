package ctl

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/backup"
	"ostor/internal/backup/backend"
	"ostor/internal/cli"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// recorderOf returns the recorder that stores the result of this command for ostor status. fsys and
// dir are the store. every is the interval of a continuous backup, or 0. flags choose the command's
// task, such as --verify, and become a part of the command line that ostor status suggests for a
// retry.
func recorderOf(out result, fsys fsbackend.FS, dir string, c daemon.Config, every time.Duration,
	flags ...string) *backup.Recorder {
	flags = append(flags, flagsToRepeat(out.cmd.Flags(), c)...)
	if every > 0 {
		flags = append(flags, "--every", parse.FormatDuration(every))
	}
	log := slog.New(slog.NewTextHandler(escape.Writer(out.cmd.ErrOrStderr()), nil))
	return backup.NewRecorder(fsys, dir, c.BackupDir, c.BackupProfile, log).ForCommand(every, flags...)
}

// notRepeated are the flags that flagsToRepeat leaves out. They choose the store, the repository,
// the task or the output, or they must apply only once.
var notRepeated = []string{cli.MountFlag, "backup-dir", "all", "contents", "verify", "forget", "every", "json",
	"service", "takeover", "new-repository", repositoryAt}

// flagsToRepeat returns the flags with which the user can repeat this command in another shell and
// another directory. For that, it turns environment variables into flags, and makes paths absolute.
// The passphrase has no flag, so it is never in the result.
func flagsToRepeat(flags *pflag.FlagSet, c daemon.Config) (words []string) {
	// For the flags in this map, take the value from c, whether it came from a flag, a variable or
	// a file.
	resolved := map[string]string{"key-file": c.BackupKeyFile, "cluster-key": c.Key, "backup-profile": c.BackupProfile}
	flags.VisitAll(func(f *pflag.Flag) {
		// Three flags also have a short name without "backup-". name is the flag as it is printed.
		// setting is the full name, which also gives the name of the environment variable.
		name := f.Name
		setting := f.Name
		if short := strings.TrimPrefix(name, "backup-"); short == "keep" || short == "key-file" || short == "rate" {
			name = short
			setting = "backup-" + short
		}

		// Take the value from the settings, from the command line or from the environment.
		value := resolved[name]
		if f.Changed {
			value = cmp.Or(value, f.Value.String())
		} else if name == "keep" || name == "kms" || strings.HasPrefix(name, "tls-") || name == "local-dir" {
			value = os.Getenv("OSTOR_" + strings.ToUpper(strings.ReplaceAll(setting, "-", "_")))
		}
		isPath := slices.Contains([]string{"config", "key-file", "cluster-key", "kms"}, name) ||
			strings.HasPrefix(name, "tls-") || strings.HasSuffix(name, "-dir")

		// Leave the flag out by returning early, or adapt its value.
		switch {
		case value == "" && !f.Changed, slices.Contains(notRepeated, name):
			return
		case name == "backup-profile" && !backend.IsURL(c.BackupDir):
			return
		case f.Value.Type() == "bool":
			// A true flag is printed as --NAME, and a false one as --NAME=false.
			words = append(words, strings.TrimSuffix("--"+name+"="+value, "=true"))
			return
		case name == "keep":
			value = cmp.Or(value, "never")
		case strings.Contains(value, "://"):
			if strings.ContainsAny(value, "@?#") {
				// Leave out a URL with a user, a query or a fragment, which may hold a secret.
				return
			}
		case isPath && value != "" && !filepath.IsAbs(value):
			abs, err := filepath.Abs(value)
			if err != nil {
				return
			}
			if _, err := os.Stat(abs); err != nil && strings.Contains(name, "key") {
				// Leave the flag out. Its value names no file, so it may be the key itself, given
				// by mistake.
				return
			}
			value = abs
		}
		words = append(words, "--"+name, value)
	})
	return words
}

// recorderIn is recorderOf for the store that the arguments name.
func recorderIn(out result, args []string, c daemon.Config, flags ...string) (*backup.Recorder, error) {
	if _, err := backupDir(c); err != nil {
		return nil, err
	}
	fsys, err := openCluster(args)
	if err != nil {
		return nil, err
	}
	dir, _ := config.DirArg(args) // cannot fail: openCluster has made the same call
	const every = 0               // the task runs once, and has no interval
	return recorderOf(out, fsys, dir, c, every, flags...), nil
}

// forgetRepository runs backup --forget, after which ostor status no longer reports the repository.
func forgetRepository(args []string, c daemon.Config, out result) error {
	rec, err := recorderIn(out, args, c)
	if err != nil {
		return err
	}
	if err := rec.Forget(); err != nil {
		return err
	}
	// The text is formatted separately, so that control characters in the location are escaped.
	return out.print(fields{"forgotten": rec.Location}, "%s", escape.Sprintf("the store has forgotten %s; its files "+
		"stay, and the next backup may begin afresh there", rec.Location))
}

// checkRepositories checks that the directories of the store's repositories still exist, and
// records the result in the store. So ostor status notices at once that one is gone.
func checkRepositories(ctx context.Context, fsys fsbackend.FS, dir string) {
	const limit = 5 * time.Second
	// Without a location, the recorder checks the directories to which earlier backups have
	// written.
	const noLocation, noProfile = "", ""
	rec := backup.NewRecorder(fsys, dir, noLocation, noProfile, slog.New(slog.DiscardHandler))
	// Ignore the error. A user who may not write to the store still sees what a server has
	// recorded.
	_ = rec.CheckBriefly(ctx, limit)
}
