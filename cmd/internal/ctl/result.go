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

// fields are the keys and values of the JSON object that a command prints with --json.
type fields map[string]any

// addResult adds the flag --json to cmd, and returns the printer that obeys it.
func addResult(cmd *cobra.Command) result {
	return result{cmd, cmd.Flags().Bool("json", false, "print a JSON object")}
}

// print prints facts as a JSON object if --json is given, and otherwise the formatted text.
func (r result) print(facts fields, format string, args ...any) error {
	if *r.asJSON {
		e := json.NewEncoder(r.cmd.OutOrStdout())
		e.SetEscapeHTML(false)
		return e.Encode(facts)
	}
	_, err := fmt.Fprintln(r.cmd.OutOrStdout(), strings.TrimSuffix(fmt.Sprintf(format, args...), "\n"))
	return err
}

// progressOf returns a function that prints a line of progress to the standard error. The standard
// output is kept for the result of the command.
func progressOf(out result) func(string) {
	return func(text string) { _, _ = fmt.Fprintln(out.cmd.ErrOrStderr(), text) }
}

// stateText returns the word for a service that a command has called ("running"), or whose files it
// has opened ("stopped").
func stateText(running bool) string {
	if running {
		return "running"
	}
	return "stopped"
}

// warningsOf returns a function that prints a warning to the standard error.
func warningsOf(out result) func(string) {
	say := progressOf(out)
	return func(text string) { say("warning: " + text) }
}
