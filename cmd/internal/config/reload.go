package config

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"regexp"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/loglevel"
	"ostor/internal/settings"
)

// ReloadHelp is the paragraph about SIGHUP in the help of a [Service].
const ReloadHelp = `On SIGHUP, the program reads its configuration files again. A new log level applies at once, and the
log names each changed setting that needs a restart. If a file has a mistake, the old settings stay.

`

// Service describes a command that runs until it is stopped, and reloads its settings at SIGHUP.
type Service struct {
	Program settings.Programs // selects the command's settings from the table of all settings
	// Store returns the store from which the command takes the settings of the cluster. If Store is
	// nil, the command uses no settings of a cluster.
	Store func(args []string) (string, error)
	// Adjust, if not nil, lets the command's own flags change the settings after each reading.
	Adjust func(*daemon.Config) error
	// Run serves until the context of the command is cancelled. The level of log follows the
	// setting log, also after a reload.
	Run func(args []string, c daemon.Config, log *slog.Logger) error
}

// Attach gives cmd the flags of the service and its RunE.
func (s Service) Attach(cmd *cobra.Command) {
	r := s.newReloader(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// A SIGHUP that comes before the settings are read waits in the channel. The signal is
		// caught until the process ends, so that it cannot interrupt a clean stop either.
		terminal := outputTerminal()
		hangups := make(chan os.Signal, 1)
		signal.Notify(hangups, syscall.SIGHUP)
		// A child process of an agent gets all its settings from that agent, and reads no store.
		if !loglevel.IsChild() {
			r.readStore(args)
		}
		log, err := r.start()
		if err != nil {
			return cli.Usage(err)
		}
		ctx, stop := context.WithCancel(cmd.Context())
		defer stop()
		cmd.SetContext(ctx)
		// Nothing waits for these goroutines, because their reads can hang.
		if loglevel.IsChild() {
			go r.level.Follow(os.Stdin) // The agent reloads, and sends the level to its children.
		} else {
			go r.watch(ctx, hangups, terminal, stop)
		}
		if r.store != "" {
			go followCluster(ctx, r.store, r.adopt)
		}
		err = s.Run(args, r.running, log)
		if loglevel.IsChild() && !r.running.DryRun {
			daemon.TellAgent(err)
		}
		return err
	}
}

// reloader has the state of a running Service.
type reloader struct {
	Service
	*reader
	// The field "store" is the directory of the store whose cluster settings the service uses. It
	// is "" if the service uses none.
	store   string
	running daemon.Config // the settings with which the service has started
	level   loglevel.Level
	log     *slog.Logger // logs the result of a reload, whatever the log level is

	mu   sync.Mutex // serializes reloads, and protects the fields reader.cluster and host
	host *layers    // the flags, variables and files of the last valid reading
}

func (s Service) newReloader(cmd *cobra.Command) *reloader {
	return &reloader{Service: s, reader: newReader(cmd, settings.Names(settings.UsedBy(s.Program)))}
}

// readStore finds the store from the arguments, and reads the cluster's settings from it. It
// ignores errors, because the start of the server explains them better. If the settings stay
// unread, the method start records that in Sources.Unread, so that the server cannot run without
// them.
func (r *reloader) readStore(args []string) {
	if r.Store == nil {
		return
	}
	r.store, _ = r.Store(args)
	const noTimeout = 0
	_ = r.readCluster(r.store, noTimeout)
}

// start reads the settings for the first time, and returns the logger of the service.
func (r *reloader) start() (*slog.Logger, error) {
	l, err := r.readHost()
	var mistake error
	if err != nil && loglevel.IsChild() {
		// In a child of an agent, read the settings again without any file. The agent has passed on
		// the settings with which it runs, and a later mistake in a file must not prevent a restart
		// or a takeover.
		mistake = err
		l, err = r.readFrom(nil)
	}
	if err != nil {
		return nil, err
	}
	if err := l.warn(r.cmd); err != nil {
		return nil, err
	}
	if err := r.adjust(&l.config); err != nil {
		return nil, err
	}
	// A child does not repeat the warnings that its agent has logged.
	if !loglevel.IsChild() {
		if err := r.warnOfIgnored(l, serverOf(r.cmd), r.cmd.ErrOrStderr()); err != nil {
			return nil, err
		}
	}
	r.running = l.config
	r.running.Sources.Unread = r.store != "" && r.cluster == nil
	if err := r.level.Set(r.running.Log); err != nil {
		return nil, err
	}

	// Create a logger with the fixed level info. Reloads are logged with it directly. The service
	// gets it behind a filter, whose level a reload can change.
	l.config.Log = "info"
	log, err := l.config.Logger(r.cmd.ErrOrStderr())
	if err != nil {
		return nil, err
	}
	r.log = log.With(logkey.Process, nameOf(r.cmd, &r.running))
	if mistake != nil {
		r.log.Warn("starting with the agent's settings alone", logkey.Error, withoutValues(mistake))
	}
	return r.level.Filter(log), nil
}

// readHost reads the flags, variables and files, and keeps them if they have no mistake.
func (r *reloader) readHost() (*loader, error) {
	host, err := r.layers()
	if err != nil {
		return nil, err
	}
	l, err := r.load(host)
	if err != nil {
		return nil, err
	}
	r.host = host
	return l, nil
}

func (r *reloader) adjust(c *daemon.Config) error {
	if r.Adjust == nil {
		return nil
	}
	return r.Adjust(c)
}

// watch reloads at each SIGHUP until ctx is cancelled. A terminal that closes also sends SIGHUP. If
// the output of the process went to that terminal, watch calls stop, because nobody could see or
// stop the process there any more.
func (r *reloader) watch(ctx context.Context, hangups <-chan os.Signal, terminal *os.File, stop func()) {
	var checkAgain <-chan time.Time
	for {
		signalled := false
		select {
		case <-ctx.Done():
			return
		case <-hangups:
			signalled = true
		case <-checkAgain:
		}
		if terminal != nil && !isTerminal(terminal) {
			r.log.Info("stopping because the terminal has closed")
			stop()
			return
		}
		if signalled {
			r.reload()
			// A shell can forward the signal before its terminal closes, so check the terminal
			// again a moment later.
			checkAgain = time.After(time.Second)
		}
	}
}

// outputTerminal returns stderr or stdout, whichever is a terminal. It returns nil if neither is,
// or if the process was told to outlive its terminal, as by nohup.
func outputTerminal() *os.File {
	for _, f := range []*os.File{os.Stderr, os.Stdout} {
		if isTerminal(f) && !signal.Ignored(syscall.SIGHUP) {
			return f
		}
	}
	return nil
}

// isTerminal is false for a terminal that has hung up.
func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// adopt reloads the settings after the cluster's values have changed. It does not read the files of
// the host again, because somebody may be editing them.
func (r *reloader) adopt(values map[string]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if maps.Equal(values, r.cluster) {
		return
	}
	r.cluster = values
	r.apply(r.load(r.host))
}

// reload reads the files again.
func (r *reloader) reload() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.apply(r.readAgain())
}

// apply makes the result of a reload take effect. It sets the log level, and logs each other
// changed setting as needing a restart. After an error it only logs the error.
func (r *reloader) apply(l *loader, err error) {
	if err == nil {
		err = r.adjust(&l.config)
	}
	if err == nil {
		err = r.level.Set(l.config.Log)
	}
	if err != nil {
		r.log.Error("cannot reload the settings; nothing has changed", logkey.Error, withoutValues(err))
		return
	}
	l.warnOfValues(r.log)
	needRestart := 0
	for _, s := range settings.UsedBy(r.Program) {
		if name := s.Name; !s.Reloads && spell(&l.config, name) != spell(&r.running, name) {
			r.log.Warn("a changed setting needs a restart", "setting", name, "source", l.sources[name].location())
			needRestart++
		}
	}
	r.log.Info("reloaded the settings", "need_restart", needRestart)
}

// readAgain is readHost for a reload. It fails if --config does not name a regular file.
func (r *reloader) readAgain() (*loader, error) {
	// A pipe cannot be read twice. It would be empty, which would reset all settings to their
	// defaults, or opening it would block.
	if info, err := os.Stat(r.file); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("--config names a pipe or a device, which cannot be read again")
	}
	return r.readHost()
}

// quoted matches a value in an error.
var quoted = regexp.MustCompile(`"(\\.|[^"\\])*"`)

// withoutValues returns the text of an error with all quoted values hidden, for the log. A wrong
// value may be a misplaced secret.
func withoutValues(err error) string {
	// This error quotes only a key, which is no secret.
	if errors.Is(err, errUnknownKey) {
		return err.Error()
	}
	//nolint:gocritic // it hides all that is quoted, whatever the words are
	return quoted.ReplaceAllLiteralString(err.Error(), settings.Hidden)
}
