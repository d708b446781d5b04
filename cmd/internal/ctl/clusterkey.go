package ctl

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
)

// newClusterKeyCommand returns ostor ctl new-cluster-key, which replaces a lost cluster key.
func newClusterKeyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "new-cluster-key [DIR]",
		Short: "replace a lost cluster key, and the access keys of all users",
		Long: `new-cluster-key replaces a cluster key that is lost or damaged: the file control/cluster.key in DIR
(or OSTOR_MOUNT). It is the last resort. If you have a copy of the old key, put that copy back
instead, and all access keys work again. To replace a key that you still have, use ostor ctl
rotate-cluster-key.

The old key encrypted all secret keys, so they cannot be recovered. The command gives each account
and user a new access key and secret key, and prints them. Users, buckets and objects stay. However,
objects that were encrypted with SSE-S3 cannot be read without the old key.

Stop all services of the volume first. To supply the new key yourself, put 32 random bytes into a
file, and name it with --cluster-key.

` + exitCodes,
		Example: `  ostor ctl new-cluster-key /mnt/cluster/ostor`,
		Args:    cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, "local-dir", "run-dir", "profile", "takeover", "volume", "cluster-key",
		"log", "log-json")
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		v, err := daemon.FindVolume(e.FS, e.Config.Volume)
		if err != nil {
			return err
		}
		changed, err := daemon.ReplaceClusterKey(cmd.Context(), e, v)
		if err != nil && len(changed) == 0 {
			return err
		}
		users := []fields{}
		text := "there is a new cluster key\n"
		for _, u := range changed {
			newKey := u.Keys[len(u.Keys)-1]
			users = append(users, fields{"email": u.Email, "access_key": newKey.AccessKey, "secret_key": newKey.Secret})
			text += fmt.Sprintf("user %s has a new key pair: access key %s, secret key %s\n", u.Email, newKey.AccessKey,
				newKey.Secret)
		}
		// Print the new keys even after an error, because nobody can read the secret keys later.
		return errors.Join(err, out.print(fields{"users": users}, "%s", text))
	}
	return cmd
}

func rotateClusterKeyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rotate-cluster-key [DIR]",
		Short: "replace the cluster key while the cluster runs",
		Long: `rotate-cluster-key makes a new cluster key for the running store in DIR (or OSTOR_MOUNT), and
encrypts all secret keys with it. Users keep their access keys, and clients keep working. If the
command fails, run it again.

The new key gets its own file: control/cluster.key-2, then control/cluster.key-3, and so on. Keep a
copy of it in a safe place. Never delete the old key files, because earlier backups need them.

If the old key may have been stolen, add --end-sessions, which ends all temporary keys within 5
seconds. If files of the name servers may have been stolen too, also give your users new access
keys.

If you keep the key outside the store with --cluster-key FILE, you supply the new key yourself.
Before you run the command, put the same 32 random bytes into FILE-2 on all hosts. Next time use
FILE-3, and so on. Never overwrite a key file.

` + exitCodes,
		Example: `  ostor ctl rotate-cluster-key /mnt/cluster/ostor`,
		Args:    cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, "run-dir", "cluster-key", "log", "log-json", "tls-cert", "tls-key", "tls-ca")
	endSessions := cmd.Flags().Bool("end-sessions", false, "end all temporary keys")
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := settings()
		if err != nil {
			return err
		}
		dir, err := config.DirArg(args)
		if err != nil {
			return err
		}
		err = daemon.RotateClusterKey(cmd.Context(), c, dir, *endSessions, func(text string) {
			_, _ = fmt.Fprintln(cmd.ErrOrStderr(), text)
		})
		if err != nil {
			return daemon.ExplainUnreachable(err, dir)
		}
		return out.print(fields{"changed": true}, "there is a new cluster key: copy it to your backup")
	}
	return cmd
}
