//go:build linux

package main

import (
	"encoding/json"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/fsbackend/fstest/fusesim"
	"ostor/internal/cli"
	"ostor/internal/fault"
)

// ctlCommand returns the command `ostor-fuse ctl`, which causes faults in a running simulator.
func ctlCommand() *cobra.Command {
	var socket string
	cmd := &cobra.Command{
		Use:   "ctl --control SOCKET REQUEST",
		Short: "cause faults in a running ostor-fuse",
		Long: `ctl sends one request to an ostor-fuse with --control, and prints the result as JSON. The socket can
also be in OSTOR_FUSE_CONTROL. Hosts have numbers from 0, in the order of the mount points. --host all
means every host.

` + cli.ExitCodes,
		Example: `  ostor-fuse ctl power --host 1 --keep some --seed 7   # lose some unsynced data of host 1
  ostor-fuse ctl boot --host 1
  ostor-fuse ctl freeze --host 0 --drop-locks          # its operations wait, and it loses its locks
  ostor-fuse ctl heal --host 0                         # waiting operations are done now
  ostor-fuse ctl fail --host 2 --ops datasync --skip 9 --count 1`,
	}
	cmd.PersistentFlags().StringVar(&socket, "control", os.Getenv("OSTOR_FUSE_CONTROL"), "`SOCKET` of the simulator")

	// add adds a subcommand that sends the request q. flags, if not nil, binds further flags to the
	// fields of q.
	add := func(use, short string, q fusesim.Request, flags func(*cobra.Command, *fusesim.Request)) {
		var host string
		sub := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs}
		withHost := !slices.Contains([]string{"status", "flip", "lose", "mend"}, q.Do)
		if withHost {
			sub.Flags().StringVar(&host, "host", "", "number of the `HOST`, or all (required)")
		}
		if flags != nil {
			flags(sub, &q)
		}
		sub.RunE = func(cmd *cobra.Command, _ []string) error {
			if withHost {
				n, err := parseHost(host)
				if err != nil {
					return err
				}
				q.Host = n
				if q.Rule != nil {
					q.Rule.Host = n
				}
			}
			return send(cmd, socket, q)
		}
		cmd.AddCommand(sub)
	}
	add("status", "print hosts, rules, stores and the number of unsynced bytes", fusesim.Request{Do: "status"}, nil)
	add("power", "cut the power of a host: it loses unsynced data, open files and locks",
		fusesim.Request{Do: "power"}, func(c *cobra.Command, q *fusesim.Request) {
			c.Flags().StringVar((*string)(&q.Keep), "keep", string(fusesim.KeepNothing),
				"unsynced data that survives: `nothing`, everything, or some (a random choice of 512-byte sectors)")
			c.Flags().Uint64Var(&q.Seed, "seed", 1, "seed of that choice")
		})
	add("boot", "switch the power on again", fusesim.Request{Do: "boot"}, nil)
	locks := func(c *cobra.Command, q *fusesim.Request) {
		c.Flags().BoolFunc("drop-locks", "the host also loses its locks, as when the cluster declares it dead",
			func(string) error {
				q.Locks = "drop"
				return nil
			})
	}
	add("partition", "every operation of the host fails", fusesim.Request{Do: "partition"},
		func(c *cobra.Command, q *fusesim.Request) {
			c.Flags().StringVar(&q.Errno, "errno", "EIO", "`ERROR` that each operation returns")
			locks(c, q)
		})
	add("freeze", "every operation of the host waits until heal, even if its process is killed",
		fusesim.Request{Do: "freeze"}, locks)
	add("heal", "end partition and freeze", fusesim.Request{Do: "heal"}, nil)
	add("fail", "add a rule: some operations fail, wait, get stuck, or only claim success",
		fusesim.Request{Do: "fail", Rule: &fusesim.Rule{}}, ruleFlags)
	add("clear", "remove the rules and budgets of the host (all: every rule)", fusesim.Request{Do: "clear"}, nil)
	add("release", "complete the operations that are stuck", fusesim.Request{Do: "release"},
		func(c *cobra.Command, q *fusesim.Request) {
			c.Flags().BoolVar(&q.Drop, "drop", false, "drop them instead")
		})
	add("budget", "limit the bytes that the host can still write (all: the hosts together)",
		fusesim.Request{Do: "budget"}, func(c *cobra.Command, q *fusesim.Request) {
			c.Flags().Int64Var(&q.Bytes, "bytes", 0, "number of `BYTES`; -1 removes the limit")
		})
	add("flip", "damage bits of a file on disk", fusesim.Request{Do: "flip"},
		func(c *cobra.Command, q *fusesim.Request) {
			c.Flags().StringVar(&q.Name, "name", "", "`PATH` below the source (required)")
			c.Flags().IntVar(&q.Bits, "bits", 1, "number of bits")
			c.Flags().Int64Var(&q.Off, "offset", 0, "start of the range in which bits are damaged")
			c.Flags().Int64Var(&q.Len, "length", 0, "length of the range in bytes; 0 means to the end of the file")
			c.Flags().IntVar(&q.Store, "store", 0, "number of the `STORE` whose copy is damaged")
			c.Flags().Uint64Var(&q.Seed, "seed", 1, "seed of the random choice of bits")
		})
	store := func(c *cobra.Command, q *fusesim.Request) {
		c.Flags().IntVar(&q.Store, "store", 0, "number of the `STORE`")
	}
	add("lose", "lose a store with every copy in it", fusesim.Request{Do: "lose"}, store)
	add("mend", "replace a lost store and copy the missing files to it", fusesim.Request{Do: "mend"}, store)
	return cmd
}

// ruleFlags adds the flags of `ctl fail`, which fill in the rule of the request q.
func ruleFlags(c *cobra.Command, q *fusesim.Request) {
	r := q.Rule
	f := c.Flags()
	f.StringVar(&r.Ops, "ops", "all", "kinds, comma-separated: create, open, rename, remove, mkdir, list, stat, "+
		"syncdir, read, write, datasync, sync, truncate, allocate, punch, lock; syncs, changes, all")
	f.StringVar(&r.Name, "name", "", "`GLOB` for the path; without a slash, for the file name")
	f.IntVar(&r.Skip, "skip", 0, "number of matching operations that succeed first")
	f.IntVar(&r.Count, "count", 0, "number of operations that the rule affects after that; 0 means all")
	f.Float64Var(&r.Prob, "prob", 0, "probability that it affects one of them")
	f.StringVar(&r.Errno, "errno", "", "`ERROR` that the caller gets (default EIO, if no other effect is set)")
	f.StringVar(&r.Land, "land", "none",
		"part of the operation that is done before the error: none or whole; for writes also short or torn")
	f.Int64Var(&r.DelayMS, "delay-ms", 0, "wait this number of milliseconds first")
	f.IntVar(&r.Flip, "flip", 0, "number of bits to flip in the data that is read")
	f.BoolVar(&r.Lie, "lie", false, "report success and do nothing")
	f.StringVar(&r.Stuck, "stuck", "", "error: fail now, and do the operation at release; hang: wait for release")
}

// parseHost parses the value of --host: the number of a host, or "all".
func parseHost(s string) (int, error) {
	if s == "all" {
		return fusesim.AllHosts, nil
	}
	var n int
	if err := json.Unmarshal([]byte(strings.TrimSpace(s)), &n); err != nil || n < 0 {
		return 0, cli.Usage(fault.New(fault.Invalid, "--host is %q: want a number from 0, or all", s))
	}
	return n, nil
}

// send sends one request to the simulator's control socket, and prints the result as JSON.
func send(cmd *cobra.Command, socket string, q fusesim.Request) error {
	if socket == "" {
		return cli.Usage(fault.New(fault.Invalid,
			"which simulator? name its socket with --control or OSTOR_FUSE_CONTROL"))
	}
	c, err := fusesim.DialControl(socket)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	var result json.RawMessage
	if err := c.Do(q, &result); err != nil {
		return err
	}
	if len(result) == 0 {
		return nil
	}
	enc := json.NewEncoder(cmd.OutOrStdout())
	enc.SetIndent("", "  ")
	return enc.Encode(result)
}
