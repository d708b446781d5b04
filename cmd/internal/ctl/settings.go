package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/gateway/admin"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// settingsHelp lists the settings for --help.
func settingsHelp() string {
	var b strings.Builder
	b.WriteString("Settings, with their values and defaults:\n")
	for _, k := range discovery.KnownSettings {
		fmt.Fprintf(&b, "  %-26s  %d..%d (%d)  %s\n", k.Key, k.Min, k.Max, k.Default, k.Meaning)
	}
	return b.String() + "\nFor a switch, 0 is off and 1 is on. Words and units work too: off, yes, 2TB, 5m, 30d." +
		"\n\n" + exitCodes
}

func getSettingsCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "get-settings [DIR]",
		Short: "show the settings of the cluster",
		Long: "get-settings prints all settings of the cluster in the ostor directory DIR (or OSTOR_MOUNT).\n\n" +
			settingsHelp(),
		Example: `  ostor ctl get-settings /mnt/cluster/ostor
  ostor ctl get-settings /mnt/cluster/ostor --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			fs, err := openCluster(args)
			if err != nil {
				return err
			}
			s, err := discovery.LoadSettings(fs)
			if err != nil {
				return err
			}
			if asJSON {
				return printSettingsJSON(cmd.OutOrStdout(), s)
			}
			return printSettings(cmd.OutOrStdout(), s)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	return cmd
}

func putSettingsCommand() *cobra.Command {
	var asJSON bool
	var hostSettings func() (daemon.Config, error)
	cmd := &cobra.Command{
		Use:   "put-settings [DIR] KEY=VALUE...",
		Short: "change settings of the cluster",
		Long: `put-settings changes settings of the cluster in the ostor directory DIR (or OSTOR_MOUNT), and prints
all settings. All gateways use them within seconds, without a restart.

` + settingsHelp(),
		Example: `  ostor ctl put-settings /mnt/cluster/ostor ostor.sigv2.enabled=0
  OSTOR_MOUNT=/mnt/cluster/ostor ostor ctl put-settings ostor.default_cors.enabled=0`,
		Args: func(_ *cobra.Command, args []string) error {
			_, _, err := settingsArgs(args)
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, changes, err := settingsArgs(args)
			if err != nil {
				return err
			}
			fs, err := openCluster(dir)
			if err != nil {
				return err
			}
			c, err := hostSettings()
			if err != nil {
				return err
			}

			// Change the settings through an admin.Manager, so that the audit log records who did
			// it.
			log, end := c.CommandAudit(fs)
			defer end()
			m := admin.New(admin.Options{Settings: daemon.ClusterSettings{FS: fs}, Audit: log})
			if err := m.ChangeSettings(admin.WithCaller(cmd.Context(), daemon.Commander()), changes...); err != nil {
				return err
			}
			s, err := discovery.LoadSettings(fs)
			if err != nil {
				return err
			}
			if asJSON {
				return printSettingsJSON(cmd.OutOrStdout(), s)
			}
			return printSettings(cmd.OutOrStdout(), s)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	hostSettings = config.Add(cmd)
	return cmd
}

// settingsArgs parses the arguments of put-settings, which are [DIR] KEY=VALUE...
func settingsArgs(args []string) (dir []string, changes []discovery.Setting, err error) {
	if len(args) > 0 {
		// A directory's name may contain "=", but a setting never contains "/".
		isDir := !strings.Contains(args[0], "=") || strings.Contains(args[0], "/")
		if isDir {
			dir = args[:1]
			args = args[1:]
		}
	}
	if len(args) == 0 {
		return nil, nil, fault.New(fault.Invalid, "name a setting as KEY=VALUE, for example %s=0",
			discovery.SettingSigV2)
	}
	for _, a := range args {
		k, v, ok := strings.Cut(a, "=")
		if !ok {
			return nil, nil, fault.New(fault.Invalid, "%q is not a setting: write KEY=VALUE, for example %s=0", a,
				discovery.SettingSigV2)
		}
		changes = append(changes, discovery.Setting{Key: k, Value: v})
	}
	return dir, changes, nil
}

func printSettings(w io.Writer, s discovery.Settings) error {
	var b strings.Builder
	for _, kv := range s.All() {
		escape.Printf(&b, " %s=%s\n", kv.Key, kv.Value)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func printSettingsJSON(w io.Writer, s discovery.Settings) error {
	m := map[string]string{}
	for _, kv := range s.All() {
		m[kv.Key] = kv.Value
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(m)
}
