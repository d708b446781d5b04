package s3admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/apply"
	"ostor/internal/cli"
	"ostor/internal/fault"
)

const applyHelp = `apply creates and updates the buckets, users, policies and keys that a YAML or JSON file lists. Use
it to keep the setup of a store in version control. It checks the whole file before it changes
anything, and you can run it any number of times.

This file gives the first account two buckets, and a user for an application:

  buckets: [photos, reports]
  users:
    - name: web
      readWrite: [photos]
      read: [reports/public]
      keys:
        - {accessKey: web, secretFile: web.secret}

The entries at the top level belong to the first account. Each entry under customers is another
account. ownerKeys are the keys of an account's root user. These are all the fields:

  top level   buckets, users, groups, policies, ownerKeys, customers
  customer    email, quota, buckets, users, groups, policies, ownerKeys
  bucket      name, versioning, quota
  group       name, read, readWrite, policies, policy or policyFile
  user        the fields of a group, and also groups, keys, disabled
  policy      name, policy or policyFile
  key         accessKey or accessKeyFile, secretKey or secretFile, expires, disabled,
              iam (may manage users)

A path, such as secretFile, is relative to the directory of FILE.

${NAME} in a value stands for the environment variable NAME, which must be set and not empty. Inside
{ } or [ ], put such a value in quotes. secretKey accepts only a variable, so that FILE never
contains a secret.

Removing an entry from the file deletes nothing. To delete a user, group, policy or key that apply
has created, add "delete: true" to its entry. To let apply change a user, group, policy or key that
was created in another way, add "adopt: true". Accounts and buckets need no such permission. apply
never deletes a bucket or an account.`

// Apply returns ostor apply, which is ostor admin apply with the file as an argument.
func Apply() *cobra.Command {
	cmd := cli.TakeMount(newApply(open).Command)
	cmd.Use = "apply [DIR] FILE"
	cmd.Args = cobra.MaximumNArgs(2)
	cmd.Example = `  openssl rand -hex 20 > web.secret
  ostor apply ./data store.yaml --dry-run
  ostor apply ./data store.yaml
  ostor apply store.yaml --aws-profile admin --wait 2m --json`
	for _, name := range strings.Fields("file cluster-key run-dir log log-json tls-cert tls-key tls-ca") {
		cmd.Flag(name).Hidden = true
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dir, err := takeFile(cmd, args)
		if err != nil {
			return cli.Usage(err)
		}
		return run(cmd, dir)
	}
	return cmd
}

// takeFile moves the argument FILE into --file, and returns the argument DIR if there is one.
func takeFile(cmd *cobra.Command, args []string) (dir []string, err error) {
	isDir := func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && info.IsDir()
	}
	// The arguments are [DIR] FILE, or only [DIR] if --file is given.
	last := len(args) - 1
	switch {
	case cmd.Flags().Changed("file") && len(args) == 2:
		return nil, fault.New(fault.Invalid, "name the file once: as an argument, or with --file")
	case cmd.Flags().Changed("file"):
		return args, nil
	case len(args) == 2 && isDir(args[1]) && !isDir(args[0]):
		return nil, cli.Swapped(args[0], args[1])
	case len(args) == 0 || isDir(args[last]):
		return nil, fault.New(fault.Invalid, "name the file to apply: ostor %s", cmd.Use)
	}
	return args[:last], cmd.Flags().Set("file", args[last])
}

// applyFile returns ostor admin apply, which takes the file with --file.
func applyFile(open opener) *cobra.Command {
	s := newApply(open)
	s.Args = cli.OnlyDir("ostor apply DIR FILE")
	s.require("file")
	return s.Command
}

// newApply returns the common part of ostor apply and ostor admin apply.
func newApply(open opener) *subcommand {
	s := newCommand(open, &cobra.Command{
		Use:   "apply -f FILE [--dry-run] [--wait TIME] [--watch] [-V ID]",
		Short: "make the buckets, users, policies and keys that a file lists",
		Long:  applyHelp,
		Example: `  openssl rand -hex 20 > web.secret
  ostor admin apply -f store.yaml --dry-run
  ostor admin apply -f store.yaml
  ostor admin apply -f store.yaml --aws-profile admin --wait 2m --json`,
	})
	var o apply.Options
	path := s.Flags().StringP("file", "f", "", "`FILE` to apply; - is the standard input")
	s.Flags().BoolVar(&o.DryRun, "dry-run", false, "show what would change, but change nothing")
	s.Flags().BoolVar(&o.CreateFirstUser, "create-first-user", false,
		"make the system account admin@ostor.local if the file needs it, as in a new cluster")
	wait := s.Flags().Duration("wait", 0, "wait up to this `TIME` for a store that is starting")
	watch := s.Flags().Bool("watch", false,
		"apply again whenever the file or a secret changes; exits on a mistake, except in Kubernetes")
	// The command may wait or watch for long, so the usual timeout does not apply.
	s.slow = true

	// connectAndApply makes one attempt. It is the RunE that s.run builds, which connects to the
	// store first. It takes its input from file, and leaves its result in report.
	var file *apply.File
	var report apply.Report
	connectAndApply := s.run(func(ctx context.Context, c *client) (err error) {
		// Keep the changes of earlier attempts that have failed halfway.
		earlier := report.Changes
		report, err = file.Apply(ctx, c.do, o)
		report.Changes = slices.Insert(report.Changes, 0, earlier...)
		return err
	}).RunE
	// applyAndPrint repeats the attempt for as long as --wait allows, and prints what has changed,
	// even after an error.
	applyAndPrint := func(waiting context.Context, f *apply.File, args []string) error {
		file = f
		report = apply.Report{}
		o.Progress = s.ErrOrStderr()
		err := apply.Wait(waiting, *wait, func() error { return connectAndApply(s.Command, args) },
			func(err error) { fmt.Fprintln(s.ErrOrStderr(), "waiting:", err) })
		switch {
		case err != nil && len(report.Changes) == 0:
			return err
		case *s.asJSON:
			return errors.Join(err, writeJSON(s.OutOrStdout(), report))
		}
		_, printErr := fmt.Fprint(s.OutOrStdout(), &report)
		return errors.Join(err, printErr)
	}

	// Replace the RunE from s.run with one that reads or watches the file before it connects.
	s.RunE = func(_ *cobra.Command, args []string) error {
		if *watch && *path == "-" {
			return cli.Usage(fault.New(fault.Invalid, "--watch needs a file, not the standard input"))
		}
		if *watch {
			// A mistake in the file ends the watch, except in Kubernetes, where endUnlessInPod only
			// prints it.
			return apply.Watch(s.Context(), *path,
				func(ctx context.Context, f *apply.File) error { return applyAndPrint(ctx, f, args) }, s.endUnlessInPod)
		}
		f, err := apply.Read(*path, s.InOrStdin())
		if err != nil {
			return err
		}
		return applyAndPrint(s.Context(), f, args)
	}
	return s
}

// endUnlessInPod handles a mistake in the file during --watch. It returns the mistake, which ends
// the command. In Kubernetes it only prints the mistake, and the watch goes on. A container that
// exits there is restarted only after minutes, and shows the error until then, even if the file has
// been corrected.
func (s *subcommand) endUnlessInPod(mistake error) error {
	if os.Getenv("KUBERNETES_SERVICE_HOST") == "" {
		return mistake
	}
	_, err := fmt.Fprintln(s.ErrOrStderr(), "not applied:", mistake)
	return err
}
