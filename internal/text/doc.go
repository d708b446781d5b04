// Package text groups the packages that handle text from people. A package belongs here if it
// depends on how text is written, and not on what the text is for.
//
//   - parse reads values and files as people type and save them, within limits.
//   - yamldoc reads YAML files into values, with the line of each mistake.
//   - escape makes other people's text safe to print, for terminals and shells.
//   - encodedword carries Unicode in HTTP headers.
//   - mediatype guesses the type of a file from its name.
package text
