package ctl

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// result prints what a command has done: a line for people, or with --json an object for programs.
type result struct {
	cmd    *cobra.Command
	asJSON *bool
}

// fields are the content of a result for programs.
type fields map[string]any

func addResult(cmd *cobra.Command) result {
	return result{cmd, cmd.Flags().Bool("json", false, "print a JSON object")}
}

// print prints facts with --json, and otherwise the text.
func (r result) print(facts fields, format string, args ...any) error {
	if *r.asJSON {
		e := json.NewEncoder(r.cmd.OutOrStdout())
		e.SetEscapeHTML(false)
		return e.Encode(facts)
	}
	_, err := fmt.Fprintln(r.cmd.OutOrStdout(), strings.TrimSuffix(fmt.Sprintf(format, args...), "\n"))
	return err
}

// progressOf returns a function that prints what happens. The result of the command is on the
// standard output, and this is not.
func progressOf(out result) func(string) {
	return func(text string) { _, _ = fmt.Fprintln(out.cmd.ErrOrStderr(), text) }
}

// stateText says whether a command has called a service, or opened its files.
func stateText(running bool) string {
	if running {
		return "running"
	}
	return "stopped"
}

// warningsOf is progressOf for warnings.
func warningsOf(out result) func(string) {
	say := progressOf(out)
	return func(text string) { say("warning: " + text) }
}
