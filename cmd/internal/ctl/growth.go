package ctl

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

func addServicesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-services [DIR] [-V VOLUME] [--os-count N] [--ns-count N] [-C CLASS]",
		Short: "add object servers and name servers to a volume",
		Long: `add-services adds object servers or name servers to a volume, while clients keep working, and prints
their ids. The object servers join the storage class that -C names. The new servers' files get the
same redundancy as the files of the existing servers.

The agents start the new servers within seconds. Object servers get new objects at once. Old objects
stay where they are, until you run ostor ctl balance-objects.

New name servers take over a share of the slots from the others (see ostor ctl slots), which can
take a long time. Once the command has printed the ids, you may interrupt it, and continue later
with ostor ctl slots balance. If it was interrupted before it printed the ids, run the same command
again.

If the store runs under ostor serve, restart ostor serve afterwards, so that it runs the new
servers.

` + classNames + secretHelp,
		Example: `  ostor ctl add-services -V 0100000000000001 --os-count 3 --ns-count 3
  ostor ctl add-services -V 0100000000000001 --os-count 2 -C 1
  ostor ctl add-services /srv/s3 --os-count 1`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, clientFlags...)
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	volume := cmd.Flags().StringP("volume", "V", "", "`ID` of the volume (default: the only one)")
	var growth discovery.Growth
	cmd.Flags().IntVar(&growth.Objects, "os-count", 0, "`NUMBER` of object servers to add")
	cmd.Flags().IntVar(&growth.Names, "ns-count", 0, "`NUMBER` of name servers to add")
	cmd.Flags().Uint8VarP(&growth.Class, "class", "C", 0, "`CLASS` of the object servers: 0 to 3")
	noBalance := cmd.Flags().Bool("no-balance", false, "move no names now; run ostor ctl slots balance later")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if growth.Names < 0 || growth.Objects < 0 || growth.Names+growth.Objects == 0 {
			return cli.Usage(fault.New(fault.Invalid,
				"say how many servers to add: --os-count, --ns-count, or both"))
		}
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		v, err := daemon.FindVolume(e.FS, *volume)
		if err != nil {
			return err
		}
		growth.Attributes = func(text string) (discovery.Attributes, error) {
			return daemon.AttributesFor(cmd.Context(), e.Path, text)
		}
		added, err := maintenance(e, flags).AddServices(cmd.Context(), v.ID, growth, progressOf(out))
		if err != nil {
			return err
		}
		progressOf(out)("the volume has these new servers: " + strings.ReplaceAll(idLines(added), "\n", " "))
		facts := fields{"volume": v.ID, "services": added}
		text := idLines(added)
		newNameServers := added[:growth.Names] // the name servers come before the object servers
		next, err := balanceNew(out, e, v.ID, newNameServers, *noBalance, facts)
		if err != nil {
			return fault.Wrap(fault.KindOf(err), err, "the servers are added, but some names have not moved yet; "+
				"continue with ostor ctl slots balance")
		}
		next = cli.Hint(next)
		if next != "" {
			facts["next"] = next
			text += "\n" + next
		}
		return out.print(facts, "%s", text)
	}
	return cmd
}

// idLines returns the ids as text, one in each line.
func idLines(ids []cluster.ServiceID) string {
	lines := make([]string, len(ids))
	for i, id := range ids {
		lines[i] = id.String()
	}
	return strings.Join(lines, "\n")
}

// balanceNew moves a share of the volume's names to the new name servers, unless no agent runs or
// noBalance is set. It adds the result to facts, for --json. It returns what the operator should do
// next, or "".
func balanceNew(out result, e *daemon.Env, volume cluster.ServiceID, nameServers []cluster.ServiceID, noBalance bool,
	facts fields) (next string, err error) {
	agentRuns, err := agent.AnyRuns(e.FS, time.Now())
	if err != nil {
		return "", err
	}
	const balance = "ostor ctl slots balance gives names to the new name servers"
	switch {
	case !agentRuns && len(nameServers) == 0:
		return "no agent runs: start ostor serve again, so that it runs the new servers", nil
	case !agentRuns:
		return "no agent runs: start ostor serve again, so that it runs the new servers. Until then, buckets " +
			"can't be deleted. Then " + balance, nil
	case len(nameServers) == 0:
		return "", nil
	case noBalance:
		return balance, nil
	}
	r, err := maintenance(e, nil).BalanceSlots(out.cmd.Context(), volume, nameServers, progressOf(out))
	facts["balance"] = balanceFields(r)
	return "names have moved: make new backups of all name servers", err
}
