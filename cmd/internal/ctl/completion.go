package ctl

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/provision"
	"ostor/cmd/internal/status"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/cluster"
)

// completer returns the values that a shell offers for completion. A value can be followed by a tab
// and a description.
type completer func(args []string) []string

// completionTimeout is how long the search for the values of a shell completion may take.
var completionTimeout = time.Second

// within adds a timeout to a completer, for the case that a mount hangs. After the timeout it
// returns no values, and leaves its goroutine to end with the process.
func within(limit time.Duration, complete completer) completer {
	return func(args []string) []string {
		done := make(chan []string, 1)
		go func() { done <- complete(args) }()
		select {
		case list := <-done:
			return list
		case <-time.After(limit):
			return nil
		}
	}
}

// flagCompleters has the completer for each flag, by the flag's name. A key of the form "COMMAND
// --FLAG" overrides the completer for one command.
var flagCompleters = map[string]completer{
	"service": services(cluster.TypeName, cluster.TypeObject), "to": services(cluster.TypeName),
	"object-server": services(cluster.TypeObject), "volume": volumes, "host": hostNames,
	"class":                     func([]string) []string { return []string{"0", "1", "2", "3"} },
	"set-storage-class --class": func([]string) []string { return []string{"1", "2", "3"} },
	"type":                      func([]string) []string { return []string{"OBJ"} },
	"roles":                     func([]string) []string { return []string{"OBJ"} },
	"vstorage-attr": func([]string) []string {
		return []string{"replicas=3", "encoding=5+2", "policy=", "failure-domain=host,tier=0,replicas=3"}
	},
}

// argumentCompleters complete the arguments of the commands whose usage line matches a pattern.
var argumentCompleters = []struct {
	usage    *regexp.Regexp
	complete completer
}{
	{regexp.MustCompile(`^(\S*-host|remove \[DIR\]) HOST`), hostNames},
	{regexp.MustCompile(`^leave HOST`), replicas},
	{regexp.MustCompile(`^remove-s3gw ID`), gateways},
	{regexp.MustCompile(`^put-settings `), settingKeys},
}

// addCompletion lets the shell complete ids for cmd and its subcommands. The ids come from files on
// the mount, so completion needs no password and no running service. All other arguments are
// completed as files and directories.
func addCompletion(cmd *cobra.Command) {
	// Complete the values of flags.
	for name, complete := range flagCompleters {
		if cmd.Flags().Lookup(name) == nil {
			continue
		}
		// A key of the form "COMMAND --FLAG" overrides the flag's completer for one command.
		if special := flagCompleters[cmd.Name()+" --"+name]; special != nil {
			complete = special
		}
		must(cmd.RegisterFlagCompletionFunc(name, func(_ *cobra.Command, args []string, _ string) (
			[]string, cobra.ShellCompDirective) {
			// The completer takes the store's directory from the arguments, so pass --mount as one.
			if cmd.Flags().Changed(cli.MountFlag) {
				args = []string{cmd.Flag(cli.MountFlag).Value.String()}
			}
			return within(completionTimeout, complete)(args), cobra.ShellCompDirectiveNoFileComp
		}))
	}

	// Complete the arguments.
	for _, a := range argumentCompleters {
		if a.usage.MatchString(cmd.Use) {
			cmd.ValidArgsFunction = func(_ *cobra.Command, args []string, _ string) (
				[]string, cobra.ShellCompDirective) {
				return within(completionTimeout, a.complete)(args),
					cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
			}
		}
	}
	for _, sub := range cmd.Commands() {
		addCompletion(sub)
	}
}

// hostNames completes the names of the cluster's hosts. The text after a tab is the description
// that the shell shows beside a name.
func hostNames([]string) (list []string) {
	for _, h := range provision.Published().Hosts {
		list = append(list, h.Name+"\t"+h.ID.String()+" "+h.Address)
	}
	return list
}

// replicas completes the ids of the hosts that keep a replica of the configuration.
func replicas([]string) (list []string) {
	for _, r := range provision.Published().Replicas {
		list = append(list, r.Host.String()+"\t"+r.Address)
	}
	return list
}

// gateways completes the ids of the cluster's gateways.
func gateways([]string) (list []string) {
	for _, g := range provision.Published().Gateways {
		list = append(list, g.ID.String()+"\t"+g.Address)
	}
	return list
}

// settingKeys completes the KEY= of an argument of put-settings.
func settingKeys([]string) (list []string) {
	for _, k := range discovery.KnownSettings {
		list = append(list, fmt.Sprintf("%s=\t%s", k.Key, k.Meaning))
	}
	return list
}

// directory opens the store that the first argument names, or else this host's store.
func directory(args []string) (fsbackend.FS, bool) {
	if len(args) > 1 {
		args = args[:1]
	}
	dir, err := config.DirArg(args)
	if err != nil {
		return nil, false
	}
	fsys, err := fsbackend.NewOS(filepath.Clean(dir))
	return fsys, err == nil
}

// volumes completes the ids of the volumes in the store that args name.
func volumes(args []string) (list []string) {
	if fsys, ok := directory(args); ok {
		all, err := discovery.Volumes(fsys)
		if err != nil {
			return nil
		}
		for _, id := range all {
			list = append(list, id.String())
		}
	}
	return list
}

// services returns a completer for the ids of all services of the given types.
func services(types ...cluster.ServiceType) completer {
	return func(args []string) (list []string) {
		fsys, ok := directory(args)
		if !ok {
			return nil
		}
		all, err := discovery.Services(fsys)
		if err != nil {
			return nil
		}
		for _, id := range all {
			for _, t := range types {
				if id.Type() == t {
					list = append(list, id.String()+"\t"+strings.TrimSpace(status.TypeName(id)))
				}
			}
		}
		return list
	}
}
