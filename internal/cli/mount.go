package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// MountFlag is the name of the flag that can be given instead of the argument DIR.
const MountFlag = "mount"

// ErrNoDir is the error of DirArg when nothing names a directory.
var ErrNoDir = fault.New(fault.Invalid, "which cluster? name its directory, or set OSTOR_MOUNT")

// DriveStore is the name of the store's directory inside a drive of MinIO. No bucket can have this
// name.
const DriveStore = ".ostor.sys"

// StoreIn returns the directory of the store that users mean by dir: its subdirectory [DriveStore]
// if that exists, and otherwise dir itself.
func StoreIn(dir string) string {
	if _, err := os.Lstat(filepath.Join(dir, DriveStore)); err == nil && dir != "" {
		return filepath.Join(dir, DriveStore)
	}
	return dir
}

// DirArg returns the store in the directory that a command was given, or in OSTOR_MOUNT. args are
// the command's arguments, of which there is at most one.
func DirArg(args []string) (string, error) {
	if len(args) == 1 {
		return StoreIn(args[0]), nil
	}
	if dir, err := parse.Path(os.Getenv("OSTOR_MOUNT")); dir != "" || err != nil {
		// If err is nil, then Wrap and Usage return nil too.
		return StoreIn(dir), Usage(fault.Wrap(fault.Invalid, err, "OSTOR_MOUNT"))
	}
	return "", Usage(ErrNoDir)
}

// beginsWithDir matches the usage of a command whose first argument is the directory of a store.
var beginsWithDir = regexp.MustCompile(`^\S+ \[?(DIR|PATH)\b`)

// TakeMount adds the flag --mount to cmd and to the commands below it, if their usage begins with
// DIR or PATH. The commands get the flag's value as their first argument. TakeMount returns cmd.
func TakeMount(cmd *cobra.Command) *cobra.Command {
	for _, c := range cmd.Commands() {
		TakeMount(c)
	}
	if !beginsWithDir.MatchString(cmd.Use) {
		return cmd
	}
	cmd.Flags().String(MountFlag, "", "the store's `DIR`, in place of the argument")
	if err := cmd.MarkFlagDirname(MountFlag); err != nil {
		panic(err) // cannot happen: the flag was just defined
	}

	// Both the check of the arguments and the command itself must see the flag's value.
	validate := cmd.Args
	if validate == nil {
		validate = cobra.ArbitraryArgs
	}
	cmd.Args = withMount(validate, validate)
	cmd.RunE = withMount(validate, cmd.RunE)
	return cmd
}

// EmptyMountAnnotation marks a command for which an empty --mount is the same as none. Other
// commands refuse it, so that the unset variable of a script cannot lead them to another store.
const EmptyMountAnnotation = "empty-mount"

// withMount returns a function that calls next with the value of --mount as the first argument.
// validate is the command's own check of its arguments. withMount uses it to find out whether the
// arguments name a store too.
func withMount(validate, next func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		flag := cmd.Flag(MountFlag)
		mount := flag.Value.String()
		if !flag.Changed {
			return next(cmd, args)
		}
		if mount == "" {
			// A command with this annotation treats an empty --mount like a missing one.
			if cmd.Annotations[EmptyMountAnnotation] != "" {
				return next(cmd, args)
			}
			return Usage(fault.New(fault.Invalid, "--mount is empty: name the directory of the store"))
		}

		// Naming the same store twice is harmless.
		if len(args) > 0 && parse.SamePath(args[0], mount) {
			return next(cmd, args)
		}

		// If the arguments are complete without --mount, the first one may name a second store.
		// Assume that it does if the command would refuse one more argument, or if the first
		// argument is a path that exists.
		all := slices.Insert(slices.Clone(args), 0, mount)
		isComplete := len(args) > 0 && validate(cmd, args) == nil
		namesStore := isComplete && (validate(cmd, all) != nil || exists(args[0]))
		if namesStore {
			return Usage(fault.New(fault.Invalid, "the argument %s and --mount %s differ: name the store once",
				Quote(args[0]), Quote(mount)))
		}
		return next(cmd, all)
	}
}

// OnlyDir accepts at most one argument, DIR. If there are more, its error suggests a similar
// command that takes two. The parameter "other" is the usage of that command.
func OnlyDir(other string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) > 1 {
			return fault.New(fault.Invalid, "the only argument is DIR; did you mean %s?", Hint(other))
		}
		return nil
	}
}

// Swapped returns the error about two arguments in the wrong order. It deliberately offers no
// command to paste, because that command would lack the user's flags, such as --dry-run.
func Swapped(first, second string) error {
	return Usage(fault.New(fault.Invalid, "the arguments are swapped: put %s before %s", Quote(second), Quote(first)))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
