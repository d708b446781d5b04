package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/endpoint"
	"ostor/cmd/internal/status"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/health"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// These are the exit codes of ostor status for a store that is not healthy.
const (
	exitDegraded = 1
	exitDown     = 3
	exitUnknown  = 4
)

const (
	// shownRepairs and shownProblems limit the lists in the report, so that it fits on one screen.
	shownRepairs  = 3
	shownProblems = 8

	// statusLimit is the timeout for reading the status. It leaves room to wait 7 s for the
	// heartbeat of a host that seems to be silent, and 9 s for a host that does not answer.
	statusLimit = 25 * time.Second

	// detachedLimit is the timeout of the whole command ostor status. It covers hangs that
	// statusLimit does not, for example while the settings are read.
	detachedLimit = statusLimit + daemon.AskFor + 10*time.Second
)

// exitError is an error with an exit code of its own.
type exitError struct {
	error
	code int
}

func (e exitError) Unwrap() error { return e.error }
func (e exitError) ExitCode() int { return e.code }

func statusCommand() *cobra.Command {
	var asJSON bool
	var remote remoteStore
	var settings func() (daemon.Config, error)
	cmd := &cobra.Command{
		Use:   "status [DIR]",
		Short: "is the cluster healthy? What should I do?",
		Long: `status says whether the store is healthy, how much space is free, and what to do about each problem.
Run it first when something seems wrong. Monitoring scripts can use its exit code.

The store is in DIR. Without DIR, status uses OSTOR_MOUNT or the store of this host, or else
./ostor-data. It works even while the configuration service is down. On another machine, give
--endpoint-url or --aws-profile, with the keys of an administrator; the role read-only is enough.

status reports on:

- Hosts: their versions, waiting requests, failing jobs, and certificates that expire soon. If a
  host does not answer, the status is unknown.
- Space: what the store takes, as du shows it, and how much of that is current objects, old
  versions, unfinished uploads, trash, waiting to be freed, and overhead. If abandoned uploads take
  much space, a notice says how to remove them. It does not change the exit code.
- Backups: when the whole store was last backed up and verified. The store is degraded if a backup
  has failed or is overdue, if a repository is missing or damaged, or if there are only name
  backups, which lack the objects' contents. A store that has never had a backup counts as healthy.
- Damage: objects that a read, the scrub, a restore or fsck has found lost or damaged. They stay in
  the report until they are recovered, uploaded again or deleted. status does not search for damage
  itself; ostor fsck does, and records its findings here if the volume is stopped.
- Repairs: what was repaired in the last 30 days and what could not be repaired, with the file and
  the host where the damage was. A successful repair leaves the store healthy.

Planned work is a note, and leaves the store healthy unless it takes too long: a server that moves
to another host, a host that restarts cleanly, or work that ostor cluster maintenance has announced.

The report can be a few seconds old. ostor ctl agent-status shows each service, and
docs/reference/status.md lists the checks, with the ids that --json has.

Exit codes: 0 healthy; 1 degraded: clients can use all data, but something is wrong;
2 wrong usage; 3 down: clients cannot use some of their data, or cannot write; 4 unknown: a host
or service does not answer, or the mount hangs.`,
		Example: `  ostor ctl status
  ostor ctl status /mnt/cluster/ostor --json
  ostor ctl status >/dev/null || echo "look at the cluster"`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := findStatus(cmd, args, remote, settings)
			if unread, ok := errors.AsType[*status.UnreadError](err); ok && asJSON {
				// The store cannot be read. Scripts still get a report, which lists this failure as
				// its problem.
				return errors.Join(err, encodeReport(cmd.OutOrStdout(), unread.Report(cli.Version())))
			}
			if err != nil {
				return err
			}
			if asJSON {
				err = encodeReport(cmd.OutOrStdout(), s)
			} else {
				err = printReport(cmd.OutOrStdout(), s)
			}
			if err != nil || len(s.Problems) == 0 {
				return err
			}

			// There are problems, so fail with the exit code of the store's state.
			code := map[string]int{agent.Degraded: exitDegraded, agent.Down: exitDown, agent.Unknown: exitUnknown}
			subject := "the cluster"
			if s.Status == agent.Unknown {
				subject = "the state of the cluster"
			}
			return exitError{fmt.Errorf("%s is %s: %s", subject, s.Status, parse.FormatCount(len(s.Problems),
				"problem")), code[s.Status]}
		},
	}
	settings = config.AddOfHost(cmd, "tls-cert", "tls-key", "tls-ca", "local-dir")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	cmd.Flags().StringVar(&remote.url, "endpoint-url", "", "ask a gateway, through the S3 endpoint at this `URL`")
	cmd.Flags().StringVar(&remote.profile, "aws-profile", "",
		"`NAME` of the profile with keys and endpoint, as for the AWS tools")
	// Let the command exit even if a hanging mount blocks one of its threads in the kernel.
	cli.Detach(cmd, detachedLimit, exitUnknown)
	return cmd
}

// remoteStore says how to reach a store without its directory.
type remoteStore struct{ url, profile string }

// findStatus gets the status from the endpoint or the directory that the command line names. If the
// store cannot be read, the error carries the exit code exitUnknown.
func findStatus(cmd *cobra.Command, args []string, remote remoteStore, settings func() (daemon.Config, error)) (
	*status.Report, error) {
	ctx := cmd.Context()
	if cmd.Flags().Changed("endpoint-url") || cmd.Flags().Changed("aws-profile") {
		if len(args) > 0 {
			return nil, cli.Usage(fault.New(fault.Invalid, "name either the store's directory or an endpoint"))
		}
		return askStatus(ctx, remote)
	}

	// Find the store's directory inside of awaitMount, because that search can hang too. dir is
	// atomic, because the goroutine may still run after the timeout.
	var dir atomic.Pointer[string]
	s, err := awaitMount(ctx, statusLimit, func(ctx context.Context) (*status.Report, error) {
		found, err := config.DirArg(config.OrDefaultDir(args))
		if err != nil {
			return nil, err
		}
		dir.Store(&found)
		return readStatus(ctx, found, settings)
	})
	found := dir.Load()
	if found == nil && errors.Is(err, errMountHangs) {
		// The search for the directory hangs, so name the argument DIR in the report instead. There
		// may be no argument.
		found = new(strings.Join(args, ""))
	}
	// Explain why the store could not be read. If the mount hangs, withHeldHere adds how many
	// requests the gateways of this host hold.
	if err != nil && found != nil {
		err = explainUnread(withHeldHere(ctx, err, settings), *found)
	}
	if err != nil {
		return nil, exitError{err, exitUnknown}
	}

	// Spell the commands in the advice so that this host's shell finds them.
	for i := range s.Used.Notices {
		s.Used.Notices[i].Advice = cli.Hint(s.Used.Notices[i].Advice)
	}
	return s, nil
}

// askStatus gets the status from a gateway. If the gateway gives no report, for whatever reason,
// the error carries the exit code for an unknown state.
func askStatus(ctx context.Context, remote remoteStore) (*status.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, statusLimit)
	defer cancel()
	send, err := endpoint.Open(ctx, remote.url, remote.profile)
	if err != nil {
		return nil, cli.Usage(err)
	}
	s, err := status.Ask(ctx, send)
	if err != nil {
		problem := health.EndpointFails(health.Environment{Spell: cli.Hint}, err)
		return nil, exitError{&status.UnreadError{Problem: problem, Cause: err}, exitUnknown}
	}
	return s, nil
}

// errNoStore marks the error of a directory that is missing, or has no volume.
var errNoStore = errors.New("there is no store")

// explainUnread wraps the error that has kept status from reading the store in dir. The result says
// what the problem is, and what to do about it.
func explainUnread(err error, dir string) error {
	env := health.Environment{Dir: dir, Spell: cli.Hint}
	unread := &status.UnreadError{Dir: dir, Cause: err}
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, errNoStore):
		unread.Problem = health.MountMissing(env, err)
	case errors.Is(err, errMountHangs):
		unread.Problem = health.MountHangs(env, err)
	default:
		unread.Problem = health.StoreUnreadable(env, err)
	}
	return unread
}

// encodeReport writes the output of status --json.
func encodeReport(w io.Writer, s *status.Report) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(s)
}

// readStatus reads the status of an ostor directory.
func readStatus(ctx context.Context, dir string, settings func() (daemon.Config, error)) (*status.Report, error) {
	fs, err := openCluster([]string{dir})
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, fault.NotFound) {
		err = fault.Tag(err, errNoStore)
	}
	if err != nil {
		return nil, daemon.WithRescued(err, dir)
	}
	checkRepositories(ctx, fs, dir)
	c, err := settings()
	if err != nil {
		// Wrong settings of this host must not hide the state of the cluster.
		c = daemon.Defaults()
	}
	report, err := status.Read(ctx, status.Options{FS: fs, Dir: dir, Config: &c, HeartbeatWait: heartbeatLimit,
		Space: readSpace, Version: cli.Version()})
	return report, daemon.WithRescued(err, dir)
}

// withHeldHere adds to the error for a hanging mount how many requests the gateways of this host
// hold. It returns other errors unchanged. It cannot ask the other hosts, because their addresses
// are on the mount.
func withHeldHere(ctx context.Context, err error, settings func() (daemon.Config, error)) error {
	if !errors.Is(err, fault.Unavailable) {
		return err
	}
	// Use awaitMount here too, because this host's local directory can be on the hanging mount.
	held, _ := awaitMount(ctx, daemon.AskFor, func(ctx context.Context) (status.Held, error) {
		c, err := settings()
		if err != nil {
			return nil, err
		}
		return status.HeldIn(daemon.LocalMetrics(ctx, c, status.HeldMetrics)), nil
	})
	if len(held) == 0 {
		return err
	}
	return fmt.Errorf("%w (held requests on this host: %s)", err, held)
}

// heartbeatLimit is how long status waits for the next heartbeat of a host. Tests replace it.
var heartbeatLimit = 7 * time.Second

// readSpace returns the free and the whole size of a file system in bytes. Tests replace it.
var readSpace = daemon.ReadSpace

// printReport prints the output of ostor status for people: the verdict, a table of facts, and then
// the problems with their advice.
func printReport(w io.Writer, s *status.Report) error {
	var b strings.Builder
	title := map[string]string{
		agent.Well:     "All is well.",
		agent.Degraded: "DEGRADED: clients can use all data, but see the problems below.",
		agent.Down:     "DOWN: clients can't use a part of their data, or can't write.",
		agent.Unknown:  "UNKNOWN: a host or a service does not answer, so clients may be affected.",
	}
	if len(s.Notes) > 0 {
		title[agent.Well] = "All is well, with the notes below."
	}
	fmt.Fprintf(&b, "%s\n\n", title[s.Status])
	line := func(name string, value any) { escape.Printf(&b, "%-16s %v\n", name, value) }
	for _, c := range []struct {
		name string
		agent.Count
	}{{"hosts", s.Hosts}, {"name servers", s.Names}, {"object servers", s.Objects}, {"gateways", s.Gateways}} {
		if c.All > 0 { // without agents, nobody reports hosts and gateways
			line(c.name, fmt.Sprintf("%d of %d work", c.Well, c.All))
		}
	}

	// Say what restarts the services that have no agent, which s.Unmanaged counts.
	switch {
	case s.Remote:
		// The report comes from a gateway. Print nothing, because only a host itself knows what
		// restarts its services.
	case s.Unmanaged > 0 && s.Hosts.All == 0:
		// The store runs on a single host, where it is normal that services have no agent. Restarts
		// returns a sentence about what restarts them.
		line("", s.Supervisor.Restarts())
	case s.Unmanaged > 0:
		line("", parse.FormatCount(s.Unmanaged, "service")+" without an agent: "+s.Supervisor.Restarts())
	}
	if s.Size == 0 {
		line("free space", "unknown")
	} else {
		line("free space", fmt.Sprintf("%s of %s (%d %%)", parse.ColumnSize.Format(int64(s.Free)),
			parse.ColumnSize.Format(int64(s.Size)), agent.PercentFree(s.Free, s.Size)))
	}
	printSpace(&b, admin.Space(s.Used))
	if len(s.Held) > 0 {
		line("held requests", s.Held)
	}
	line("last backup", cli.Hint(s.Backup.String()))
	if text := s.Backup.Verification(time.Now()); text != "" {
		line("last verified", cli.Hint(text))
	}
	if s.Remote {
		line("version", s.Version+" (of the gateway that has answered)")
	} else {
		line("directory", s.Dir)
		line("version", s.Version+" (on this host)")
	}
	if v := versionsOf(s); v != "" {
		line("hosts run", v)
	}
	if s.Repairs != nil {
		printRepairs(&b, s.Repairs)
	}
	for i, p := range s.Problems {
		if i == shownProblems {
			fmt.Fprintf(&b, "\n%s more: see %s status --json\n", parse.FormatCount(len(s.Problems)-i, "problem"),
				cli.Hint("ostor ctl"))
			break
		}
		escape.Printf(&b, "\n* %s\n  %s\n", p.What, p.Advice)
	}
	for _, n := range s.Notes {
		escape.Printf(&b, "\nNote: %s\n", n.What)
		if n.Advice != "" {
			escape.Printf(&b, "  %s\n", n.Advice)
		}
	}
	for _, n := range s.Used.Notices {
		escape.Printf(&b, "\nNotice: %s\n  %s\n", n.What, n.Advice)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// printSpace prints how much space the store uses, and for what.
func printSpace(w io.Writer, s admin.Space) {
	total := "unknown"
	if s.Total != nil {
		total = parse.ColumnSize.Format(*s.Total)
	}
	fmt.Fprintf(w, "%-16s %s\n", "used space", total)
	for _, l := range s.Lines(parse.ColumnSize.Format) {
		fmt.Fprintln(w, strings.TrimRight(fmt.Sprintf("  %-19s %11s  %s", l.Name, l.Size, l.Remark), " "))
	}
	for _, note := range s.Notes {
		escape.Printf(w, "  (%s)\n", note)
	}
}

// shownHosts is how many hosts status names for each version.
const shownHosts = 4

// versionsOf says which version runs on which hosts. It returns "" for a single host that runs the
// version of this program.
func versionsOf(s *status.Report) string {
	hosts := map[string][]string{}
	for _, v := range s.Versions {
		hosts[v.Version] = append(hosts[v.Version], v.Name)
	}
	// s.Versions has one item for each host. s.Version is that of the program that made the report.
	if len(s.Versions) == 1 && hosts[s.Version] != nil {
		return ""
	}
	var parts []string
	for _, version := range slices.Sorted(maps.Keys(hosts)) {
		switch names := hosts[version]; {
		case len(hosts) == 1 && len(names) > 1:
			parts = append(parts, fmt.Sprintf("%s on all %d hosts", version, len(names)))
		case len(names) > shownHosts:
			parts = append(parts, fmt.Sprintf("%s on %s and %d more", version, strings.Join(names[:shownHosts], ", "),
				len(names)-shownHosts))
		default:
			parts = append(parts, version+" on "+strings.Join(names, ", "))
		}
	}
	return strings.Join(parts, "; ")
}

// printRepairs prints the most recently repaired files, and the objects that could not be repaired.
func printRepairs(w io.Writer, r *discovery.Repairs) {
	// more points to --json if a list has more entries than are shown.
	more := func(length int, what string) {
		if length > shownRepairs {
			fmt.Fprintf(w, "  and more %s: see %s status --json\n", what, cli.Hint("ostor ctl"))
		}
	}
	if len(r.Files) > 0 {
		fmt.Fprintf(w, "\nRepaired: %s. Check the disks that hold these files, and replace any disk that is failing:\n",
			parse.FormatCount(int(r.Repaired), "damaged object"))
	}
	for _, f := range r.Files[:min(len(r.Files), shownRepairs)] {
		escape.Printf(w, "  %s  %s on host %s: %s\n", f.Time.Local().Format(time.DateTime), f.File, f.HostName(),
			parse.FormatCount(int(f.Objects), "object"))
	}
	more(len(r.Files), "files")
	if len(r.Unrepaired) > 0 {
		fmt.Fprint(w, "\nUnrepairable:\n")
	}
	for _, o := range r.Unrepaired[:min(len(r.Unrepaired), shownRepairs)] {
		escape.Printf(w, "  %s, in %s on host %s\n    %s\n", o.Name, o.File, o.HostName(), o.Reason)
	}
	more(len(r.Unrepaired), "objects")
}
