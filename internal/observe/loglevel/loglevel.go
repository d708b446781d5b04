// Package loglevel changes the log level of a running process and of the processes that it starts.
//
// A child gets each new level as a line on its standard input. A signal would not work: it would
// kill a child that is still starting or is of an older release. Nor could the child look up the
// new level, because it does not know its parent's flags and files.
//
// The package starts no goroutine. Any goroutine may use a [Level].
package loglevel

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"time"
)

// childVariable is the environment variable that tells a child that its standard input carries log
// levels. It is not a setting, so its name does not begin like the variables of settings.
const childVariable = "_OSTOR_CHILD"

// ChildEnv is the entry in the environment of a process for which [IsChild] is true.
const ChildEnv = childVariable + "=1"

// IsChild reports whether the parent of this process chooses its level.
func IsChild() bool { return os.Getenv(childVariable) != "" }

// Level is the log level of a process. The zero value is info.
type Level struct {
	level slog.LevelVar

	mu       sync.Mutex        // serializes changes of the level, and guards children
	children map[*os.File]bool // the pipes to the child processes
}

// Level implements slog.Leveler.
func (l *Level) Level() slog.Level { return l.level.Level() }

// Set changes the level of this process and of all its children. name is a level such as "debug".
func (l *Level) Set(name string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.level.UnmarshalText([]byte(name)); err != nil {
		return fmt.Errorf("set the log level: %w", err)
	}
	for pipe := range l.children {
		l.send(pipe)
	}
	return nil
}

// send writes the current level to a child. It ignores errors, which mean that the child has
// exited, or has left thousands of levels unread.
func (l *Level) send(pipe *os.File) {
	_ = pipe.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = fmt.Fprintln(pipe, l.Level())
}

// Share sets up cmd so that its process gets the current level and all later ones. Call it before
// cmd starts. Call release when the command has ended, or has failed to start.
func (l *Level) Share(cmd *exec.Cmd) (release func(), err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("share the log level: %w", err)
	}
	cmd.Stdin = r
	cmd.Env = append(cmd.Environ(), ChildEnv)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.children == nil {
		l.children = map[*os.File]bool{}
	}
	l.children[w] = true
	l.send(w)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.children, w)
		// Errors do not matter, because the child is gone.
		_ = r.Close()
		_ = w.Close()
	}, nil
}

// Follow applies each level that the parent sends, until the input ends.
func (l *Level) Follow(input io.Reader) {
	for lines := bufio.NewScanner(input); lines.Scan(); {
		// Ignore lines that are not levels. A parent of a later release may send other things too.
		_ = l.Set(lines.Text())
	}
}

// Filter returns a logger that writes like log, but filters by l instead of log's own level.
func (l *Level) Filter(log *slog.Logger) *slog.Logger { return slog.New(filter{log.Handler(), l}) }

// filter is a slog.Handler whose threshold is a [Level] that can change.
type filter struct {
	slog.Handler
	level *Level
}

func (f filter) Enabled(_ context.Context, level slog.Level) bool { return level >= f.level.Level() }

func (f filter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return filter{f.Handler.WithAttrs(attrs), f.level}
}

func (f filter) WithGroup(name string) slog.Handler {
	return filter{f.Handler.WithGroup(name), f.level}
}

// Of returns the Level of a logger that comes from [Level.Filter], or else nil.
func Of(log *slog.Logger) *Level {
	f, _ := log.Handler().(filter)
	return f.level
}
