package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
	source "ostor/internal/version"
)

// The exit codes that all commands share. An error can choose another code, with a method ExitCode.
const (
	ExitOK     = 0
	ExitFailed = 1 // the message explains the error
	ExitUsage  = 2 // wrong flags or arguments
)

// ExitCodes explains the exit codes, for the --help of a command.
const ExitCodes = `Exit codes: 0 done, or stopped by a signal; 1 failed, the message says why; 2 wrong usage;
3 another process took over a service, its storage failed, or the file system was mounted again.
After exit code 3, start the program again. No acknowledged write is lost.`

// stopDeadline is how long a program may take to stop cleanly.
const stopDeadline = 30 * time.Second

// version is set by the Makefile, from its variable VERSION.
var version string

// Version returns the version of this program.
func Version() string {
	if version != "" {
		return version
	}
	// Without build information, info is nil, which source.Of accepts.
	info, _ := debug.ReadBuildInfo()
	return source.Of(info)
}

// Main runs a command until it ends or a signal stops it, and exits with its code.
func Main(root *cobra.Command) {
	MainOf(root, func() []*cobra.Command { return []*cobra.Command{root} })
}

// MainOf is like [Main], for a program that is one of several. family returns the root commands of
// all these programs, so that the message about an unknown command can suggest theirs too.
func MainOf(root *cobra.Command, family func() []*cobra.Command) {
	self.started = startedLine[0]
	self.file, _ = os.Executable() // without the path, hints keep commands as they are written
	typeFlags(root)
	showSwitchesPlainly(root)
	useLinkInHelp(root)
	if len(os.Args) == 3 && os.Args[1] == manualFlag {
		if err := WriteManual(root, os.Args[2]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(ExitFailed)
		}
		return
	}

	// A command that must end even if it hangs runs in a child process: see Detach. Only that child
	// has a pipe for its exit code.
	codePipe := takeCodePipe()
	if codePipe == nil {
		if code, ran := runDetached(root); ran {
			os.Exit(code)
		}
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, parse.StopWaiting)
	// Run the command on another goroutine, and keep the main thread idle. The kernel delivers a
	// signal to the main thread, even if that thread waits for a file system that hangs. If the
	// command hung on that thread, the signal would never be handled.
	runtime.LockOSThread()
	result := make(chan int)
	go func() { result <- execute(ctx, root, family) }()
	code := <-result
	if codePipe != nil {
		reportAndExit(codePipe, code)
	}
	os.Exit(code)
}

// execute runs a command, prints its error, and returns the exit code. family returns the commands
// among which the message about an unknown command also looks for suggestions.
func execute(ctx context.Context, root *cobra.Command, family func() []*cobra.Command) int {
	// Escape control characters in all output, because customers and other servers choose much of
	// what commands print.
	root.SetOut(escape.Writer(root.OutOrStdout()))
	root.SetErr(escape.Writer(root.ErrOrStderr()))
	root.SilenceUsage = true
	root.SilenceErrors = true
	root.Version = Version()
	root.SetFlagErrorFunc(flagError)

	// Find out whether the command gets as far as running, and whether the user has typed a word
	// that is no command.
	began := false
	noteBegin(root, &began)
	unknown := ""
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		// For an unknown command of a group, cobra would print the help and report success.
		if !cmd.Runnable() && cmd.Flags().NArg() > 0 {
			unknown = cmd.Flags().Arg(0)
			return
		}
		help(cmd, args)
		fmt.Fprint(cmd.OutOrStdout(), self.manualForHelp(cmd))
	})
	noteUnknownTopic(root, &unknown)

	// Run the command. An unknown command is noticed in one of three ways. The help function or the
	// subcommand "help" stores its name in the variable unknown, or cobra returns an error that
	// names it.
	cmd, err := root.ExecuteContextC(ctx)
	// After "help WORD", treat the word as an unknown command of the root.
	if unknown != "" && cmd.Name() == "help" {
		cmd = root
	}
	isGroup := cmd.HasSubCommands() && !cmd.Runnable()
	if err != nil && !began && isGroup {
		//nolint:gocritic // cobra has no type for this error
		_, _ = fmt.Sscanf(err.Error(), "unknown command %q", &unknown)
	}
	if unknown != "" {
		err = unknownCommand(cmd, unknown, family())
	}
	if err == nil {
		return ExitOK
	}

	// Explain the error. In "--flag false", cobra takes "false" for a surplus argument, and
	// checkSwitches has a better message for that.
	if !began {
		err = cmp.Or(checkSwitches(cmd, os.Args), err)
	}
	fmt.Fprintf(root.ErrOrStderr(), "%s: %v\n", root.Name(), err)
	if unknown == "" {
		// Add how to type the commands that the message names, and where its pages of the manual
		// are installed.
		fmt.Fprint(root.ErrOrStderr(), self.explain(err.Error()), self.pagesIn(err.Error()))
	}

	// An error before the command has begun to run means wrong usage.
	code := ExitFailed
	var coded interface{ ExitCode() int }
	switch {
	case errors.Is(err, parse.ErrStopped): // a signal has interrupted the input, so the usage may be right
	case !began:
		code = ExitUsage
	case errors.As(err, &coded):
		code = coded.ExitCode()
	}
	if code == ExitUsage {
		fmt.Fprintf(root.ErrOrStderr(), "Run '%s --help' for usage.\n", self.path(cmd))
	}
	return code
}

// noteUnknownTopic makes "help WORD" store WORD in *unknown if it is no command.
func noteUnknownTopic(root *cobra.Command, unknown *string) {
	root.InitDefaultHelpCmd()
	for _, c := range root.Commands() {
		if show := c.Run; c.Name() == "help" {
			c.Run = func(cmd *cobra.Command, args []string) {
				if _, _, err := root.Find(args); err != nil {
					*unknown = args[0]
					return
				}
				show(cmd, args)
			}
		}
	}
}

// noteBegin makes cmd and all commands below it set *began when they start to run. An error before
// that point means wrong flags or arguments.
func noteBegin(cmd *cobra.Command, began *bool) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if err := checkSwitches(cmd, os.Args); err != nil {
				return err
			}
			*began = true
			return run(cmd, args)
		}
	}
	for _, c := range cmd.Commands() {
		noteBegin(c, began)
	}
}

// Group adds a section with a title to the help of root. names lists the section's commands,
// separated by spaces.
func Group(root *cobra.Command, title, names string) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range root.Commands() {
		if slices.Contains(strings.Fields(names), c.Name()) {
			c.GroupID = title
		}
	}
}

// foldedAnnotation marks a command of [Fold].
const foldedAnnotation = "folded"

// Fold reduces the named commands to one line at the end of root's help. It is for commands that
// people seldom type, so shell completion does not offer them either. They keep their own help and
// their manual pages.
func Fold(root *cobra.Command, title, names string) {
	for _, c := range root.Commands() {
		if slices.Contains(strings.Fields(names), c.Name()) {
			if c.Annotations == nil {
				c.Annotations = map[string]string{}
			}
			c.Annotations[foldedAnnotation] = title
			c.Hidden = true
		}
	}
	line := title + ": " + strings.Join(strings.Fields(names), ", ")
	root.SetUsageTemplate(root.UsageTemplate() + "{{if not .HasParent}}" + line + "\n{{end}}")
}

// usageError is an error about wrong usage that is found only after the command has begun to run.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }
func (e usageError) ExitCode() int { return ExitUsage }

// Usage marks err as wrong usage: the command exits with ExitUsage. Nil stays nil.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return usageError{err}
}

// WaitAndStop blocks until ctx ends, then calls stop with a deadline.
//
// A second SIGINT (^C) ends the process at once. A second SIGTERM does not: the kernel sends one
// for each thread of a parent that dies (PR_SET_PDEATHSIG), and a service manager may send one
// besides the agent's.
func WaitAndStop(ctx context.Context, stop func(context.Context) error) error {
	<-ctx.Done()
	signal.Reset(os.Interrupt)
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopDeadline)
	defer cancel()
	if err := stop(stopping); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	return nil
}
