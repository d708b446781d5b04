package ctl

import (
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/internal/backup"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// hasPerson reports whether somebody can answer a question. A command whose output goes to a
// program is a part of a script, which must not wait.
func hasPerson(out result) bool {
	in, ok := out.cmd.InOrStdin().(*os.File)
	return ok && term.IsTerminal(int(in.Fd())) && !*out.asJSON &&
		progress.IsTerminal(out.cmd.OutOrStdout()) && progress.IsTerminal(out.cmd.ErrOrStderr())
}

// warnOfNeighbours says on w what a prefix selects besides the folder of its name. With asks, a
// restore that may change existing objects goes on only if the user agrees.
func warnOfNeighbours(cmd *cobra.Command, w io.Writer, part *backup.Part, n backup.Neighbours, asks bool) error {
	var names []string
	for _, name := range n.Names {
		names = append(names, cli.Quote(name))
	}
	others := strings.Join(names, ", ")
	if n.More {
		others += " and more"
	}
	flags := "--bucket " + cli.Quote(part.From.String()+"/")
	if part.As.Prefix != "" {
		flags += " --as " + cli.Quote(part.As.String()+"/")
	}
	prefix := cli.Quote(part.From.Prefix)
	if n.HasFolder {
		escape.Printf(w, "warning: %s does not end with a slash, so it also selects %s\n", prefix, others)
		escape.Printf(w, "To restore only the folder, write %s\n", flags)
	} else {
		escape.Printf(w, "warning: %s selects all keys that begin with it, also %s\n", prefix, others)
		escape.Printf(w, "The snapshot has no folder of that name, which %s would select.\n", flags)
	}
	if !asks || !n.Changes {
		return nil
	}
	escape.Printf(w, "Restore all of them? [y/N] ")
	answer, err := parse.Await(parse.Stdin, func() (string, error) { return readLine(cmd) })
	escape.Printf(w, "\n") // the progress bar waits for the end of the line
	answer = strings.ToLower(parse.Trim(answer))
	if err != nil || answer != "y" && answer != "yes" {
		return fault.New(fault.Precondition, "the restore was not confirmed, so nothing was changed")
	}
	return nil
}
