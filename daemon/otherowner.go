package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/base/hostdisk"
	"ostor/internal/cli"
)

// ownerError is a permission error, together with advice that has the command to fix it.
type ownerError struct {
	cause  error
	advice string
}

func (e *ownerError) Error() string { return e.cause.Error() + "\n" + e.advice }
func (e *ownerError) Unwrap() error { return e.cause }

// ExplainOwner adds advice to a permission error if files of the store in dir, or files of this
// host, belong to another user. The advice has the command that fixes the owner. Other errors are
// returned as they are.
func ExplainOwner(err error, c Config, dir string) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	if earlier, ok := errors.AsType[*ownerError](err); ok {
		// Drop the earlier advice, because it may cover only some of the directories.
		err = earlier.cause
	}
	advice := ownerAdvice(os.Geteuid(), os.Getegid(), dir, c.Local, c.Run)
	if advice == "" {
		return err
	}
	return &ownerError{err, advice}
}

// AddSentence appends a sentence to the message of an error. If the message has several lines, its
// last line is a command. The sentence then gets a line of its own, so that the command can be
// copied.
func AddSentence(err error, sentence string) error {
	if strings.Contains(err.Error(), "\n") {
		return fmt.Errorf("%w\n%s", err, sentence)
	}
	return fmt.Errorf("%w. %s", err, sentence)
}

// ownerAdvice returns advice with the commands that give dirs to a user and a group. It returns ""
// if no other user's ownership is in the way.
func ownerAdvice(user, group int, dirs ...string) string {
	var found []string // the directories for which the advice already has a command
	commands := ""
	other := -1 // the user whose ownership is in the way
	for _, dir := range dirs {
		abs, err := filepath.Abs(dir)
		// Skip a directory that an earlier command covers.
		if dir == "" || err != nil || slices.ContainsFunc(found, func(d string) bool { return within(abs, d) }) {
			continue
		}
		// For a directory that does not exist yet, the nearest existing parent decides.
		if parent := hostdisk.NearestExisting(abs); parent != abs {
			if owner := ownerOf(parent); owner != user && !mayCreateIn(parent) {
				found = append(found, abs)
				other = owner
				commands += fmt.Sprintf("\n  install -d -m 700 -o %d -g %d %s", user, group, cli.Quote(abs))
			}
			continue
		}

		// An existing directory needs a chown if it has any file of another user.
		if target, err := filepath.EvalSymlinks(abs); err == nil {
			abs = target // chown -R does not follow a link, so name its target.
		}
		if owner := otherOwner(abs, user); owner >= 0 {
			found = append(found, abs)
			other = owner
			commands += fmt.Sprintf("\n  chown -R %d:%d %s", user, group, cli.Quote(abs))
		}
	}
	if commands == "" {
		return ""
	}
	return fmt.Sprintf("ostor runs as user %d, but needs files of user %d. Start it as that user, or run this as "+
		"root (for a container: on its host, with the path of the volume there):%s", user, other, commands)
}

// otherOwner returns the owner of the first file in or below dir that does not belong to user, or
// -1 if there is none. It also returns -1 for a directory that all users share, such as /tmp,
// because nobody should be advised to chown that.
func otherOwner(dir string, user int) int {
	other := -1
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return fs.SkipDir
		}
		st, _ := e.Info()
		switch {
		case st == nil: // The file was removed meanwhile.
		// The sticky bit marks a directory that all users share.
		case path == dir && st.Mode()&fs.ModeSticky != 0:
			return fs.SkipAll
		// Skip what a file system or a tool has put there, such as lost+found.
		case path != dir && fsbackend.IsClutter(e.Name()):
			if e.IsDir() {
				return fs.SkipDir
			}
		case userOf(st) != user:
			other = userOf(st)
			return fs.SkipAll
		}
		return nil
	})
	return other
}
