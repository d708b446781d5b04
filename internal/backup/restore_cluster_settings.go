package backup

import (
	"strings"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/settings"
)

// reviewSettings adjusts the cluster-wide settings of a restored store, and tells the operator
// which of these settings name files that the hosts need.
//
// It turns the scheduled backups off. The store may be a trial beside the real one, or go back to
// an old snapshot on purpose. Its backups would then remove snapshots that somebody still needs.
func (to *NewStore) reviewSettings(fsys fsbackend.FS) error {
	const schedule = "backup-every"
	s, err := discovery.LoadSettings(fsys)
	if err != nil {
		return err
	}
	values := s.ForHosts()
	if every, isSet := values[schedule]; isSet {
		if _, err := (discovery.SettingsChange{Unset: []string{schedule}}).Publish(fsys); err != nil {
			return err
		}
		to.say("The restored store makes no backups. When it has replaced the original, run: ostor config set %s %s=%s",
			cli.Quote(to.Dir), schedule, cli.Quote(every))
	}

	// Tell the operator about the settings that may name files on the hosts. No snapshot contains
	// these files.
	var names []string
	for _, row := range settings.All() {
		if _, isSet := values[row.Name]; isSet && row.Scope == settings.SharedByCommand {
			names = append(names, row.Name)
		}
	}
	if len(names) > 0 {
		to.say("The restored store has the settings %s. Its hosts need the files that they name: see "+
			"ostor config list %s", strings.Join(names, ", "), cli.Quote(to.Dir))
	}
	return nil
}
