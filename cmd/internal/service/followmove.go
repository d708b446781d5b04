package service

import (
	"errors"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/cli"
)

// followingMoves wraps the command of an agent. If the agent was given no directory, it waits while
// an ostor cluster move is in its last step, and then uses the store's new directory. It does so
// before it reads its settings, because some of them are in the store. *follows is set to true for
// such an agent.
func followingMoves(cmd *cobra.Command, follows *bool) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, err := cli.DirArg(args)
		*follows = errors.Is(err, cli.ErrNoDir) && !cmd.Flags().Changed(cli.MountFlag)
		if !*follows {
			return run(cmd, args)
		}
		defaults := daemon.Defaults()
		log, err := defaults.Logger(cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		err = daemon.FollowMove(cmd.Context(), log)
		if cmd.Context().Err() != nil {
			return nil //nolint:nilerr // a signal has stopped the agent before it began
		}
		if err != nil {
			return err
		}
		return run(cmd, args)
	}
	return cmd
}
