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

// isInteractive reports whether somebody is at the terminal to answer a question. If the output
// goes to a program, the command is a part of a script, and must not wait for an answer.
func isInteractive(out result) bool {
	in, ok := out.cmd.InOrStdin().(*os.File)
	return ok && term.IsTerminal(int(in.Fd())) && !*out.asJSON &&
		progress.IsTerminal(out.cmd.OutOrStdout()) && progress.IsTerminal(out.cmd.ErrOrStderr())
}

// warnOfNeighbours warns on w that the prefix of a restore selects more than the folder of that
// name, as run1 also selects run10/. If mayAsk is true and the restore may change existing objects,
// it asks the user, and returns an error unless they agree.
func warnOfNeighbours(cmd *cobra.Command, w io.Writer, part *backup.Part, n backup.Neighbours, mayAsk bool) error {
	var names []string
	for _, name := range n.Names {
		names = append(names, cli.Quote(name))
	}
	others := strings.Join(names, ", ")
	if n.More {
		others += " and more"
	}
	// Prepare the flags that would select only the folder, for the advice.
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
	if !mayAsk || !n.Changes {
		return nil
	}
	escape.Printf(w, "Restore all of them? [y/N] ")
	answer, err := parse.Await(parse.Stdin, func() (string, error) { return readLine(cmd) })
	// End the line of the question, because the progress bar stays hidden until then.
	escape.Printf(w, "\n")
	answer = strings.ToLower(parse.Trim(answer))
	isYes := answer == "y" || answer == "yes"
	if err != nil || !isYes {
		return fault.New(fault.Precondition, "the restore was not confirmed, so nothing was changed")
	}
	return nil
}
