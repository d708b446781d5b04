package ctl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/status"
	"ostor/daemon"
	"ostor/internal/base/worker"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

func jobsCommand() *cobra.Command {
	var asJSON, onlyFailing bool
	cmd := &cobra.Command{
		Use:   "jobs [DIR]",
		Short: "show the background jobs, and which of them fail",
		Long: `jobs lists the background jobs of the store in DIR (or OSTOR_MOUNT), such as garbage collection,
lifecycle rules, scrub, replication and inventories. It asks all hosts directly, so you need not set
up metrics. It does not see a gateway that you started by hand with ostor s3gw.

A job works in rounds. Its state is idle (it has no work), waiting (for its next round), running,
failing or stopped. A failing job retries by itself, and its last error stays visible after it has
recovered. Progress counts from the start of the process. For the scrub, it counts from the start of
the current pass.

Exit codes: 0 no job is failing; 1 a job is failing, a host does not answer, or nothing runs;
2 wrong usage.`,
		Example: `  ostor jobs
  ostor jobs /mnt/cluster/ostor --failing
  ostor jobs --json | jq '.jobs[] | select(.name == "scrub") | .progress'`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, clientFlags...)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	cmd.Flags().BoolVar(&onlyFailing, "failing", false, "show only the jobs that are failing")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		list, err := awaitMount(cmd.Context(), statusLimit, e.Jobs)
		if err != nil {
			return err
		}
		// list.Silent has the hosts that have not answered.
		if len(list.Jobs)+len(list.Silent) == 0 {
			return fault.New(fault.Unavailable, "no service runs: see ostor status")
		}
		failing := slices.DeleteFunc(slices.Clone(list.Jobs), func(j daemon.Job) bool {
			return j.State != worker.StateFailing
		})
		if onlyFailing {
			list.Jobs = failing
		}
		if asJSON {
			out := json.NewEncoder(cmd.OutOrStdout())
			out.SetIndent("", "  ")
			err = out.Encode(list)
		} else {
			err = printJobs(cmd.OutOrStdout(), list, time.Now())
		}

		// A failing job or a missing answer makes the command fail.
		switch {
		case err != nil:
			return err
		case len(failing) > 0:
			return fmt.Errorf("failing jobs: %d. They retry by themselves; see their last errors", len(failing))
		case len(list.Silent) > 0:
			return fault.New(fault.Unavailable, "the jobs of some hosts are missing: see ostor status")
		}
		return nil
	}
	return cmd
}

// printJobs prints the table of ostor jobs, and below it the hosts that have not answered.
func printJobs(w io.Writer, list daemon.JobList, now time.Time) error {
	var text strings.Builder
	t := tabwriter.NewWriter(&text, 0, 8, 2, ' ', 0)
	fmt.Fprintln(t, "HOST\tSERVICE\tJOB\tSTATE\tPROGRESS\tNEXT\tLAST ERROR")
	for _, j := range list.Jobs {
		service := "-"
		next := "-"
		lastError := cmp.Or(j.LastError, "-")
		if j.Service != 0 {
			service = j.Service.String()
			if progress.IsTerminal(w) {
				service = status.TypeName(j.Service) + " " + service
			}
		}
		if !j.Next.IsZero() {
			next = "in " + max(j.Next.Sub(now), time.Second).Round(time.Second).String()
		}
		if age := now.Sub(j.LastErrorAt).Round(time.Second); j.LastError != "" && j.State != worker.StateFailing {
			// The job has recovered, so say how old its last error is.
			lastError = fmt.Sprintf("%v ago: %s", max(age, 0), j.LastError)
		}
		escape.Printf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", cmp.Or(j.HostName, j.Host.String()), service, j.Name, j.State,
			cmp.Or(j.Progress.String(), "-"), next, lastError)
	}
	_ = t.Flush() // a Builder does not fail
	for _, s := range list.Silent {
		escape.Printf(&text, "no jobs from %s\n", s)
	}
	_, err := io.WriteString(w, text.String())
	return err
}
