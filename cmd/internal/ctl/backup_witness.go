package ctl

import (
	"context"
	"log/slog"
	"path/filepath"
	"time"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/backup"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// witnessOf returns what tells ostor status about this command. flags choose its task.
func witnessOf(out result, fsys fsbackend.FS, dir string, c daemon.Config, every time.Duration,
	flags ...string) *backup.Witness {
	for _, file := range [][2]string{{"--key-file", c.BackupKeyFile}, {"--cluster-key", c.Key}} {
		if abs, err := filepath.Abs(file[1]); err == nil && file[1] != "" {
			flags = append(flags, file[0], abs)
		}
	}
	if c.BackupProfile != "" {
		flags = append(flags, "--backup-profile", c.BackupProfile)
	}
	if every > 0 {
		flags = append(flags, "--every", parse.FormatDuration(every))
	}
	log := slog.New(slog.NewTextHandler(escape.Writer(out.cmd.ErrOrStderr()), nil))
	return backup.NewWitness(fsys, dir, c.BackupDir, c.BackupProfile, log).OfCommand(every, flags...)
}

// witnessIn is witnessOf for the store that the arguments name.
func witnessIn(out result, args []string, c daemon.Config, flags ...string) (*backup.Witness, error) {
	if _, err := backupDir(c); err != nil {
		return nil, err
	}
	fsys, err := openCluster(args)
	if err != nil {
		return nil, err
	}
	dir, _ := config.DirArg(args) // openCluster has checked it
	return witnessOf(out, fsys, dir, c, 0, flags...), nil
}

func forgetRepository(args []string, c daemon.Config, out result) error {
	w, err := witnessIn(out, args, c)
	if err != nil {
		return err
	}
	if err := w.Forget(); err != nil {
		return err
	}
	return out.print(fields{"forgotten": w.Location}, "%s", escape.Sprintf("the store has forgotten %s; its files "+
		"stay, and the next backup may begin afresh there", w.Location))
}

// lookAtBackups lets ostor status notice at once that the directory of a repository is gone.
func lookAtBackups(ctx context.Context, fsys fsbackend.FS) {
	const limit = 5 * time.Second
	// A user who may not write to the store sees what a server has recorded.
	_ = backup.NewWitness(fsys, "", "", "", slog.New(slog.DiscardHandler)).Glance(ctx, limit)
}
