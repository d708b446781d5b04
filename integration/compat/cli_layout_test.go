package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// heading matches the first line of a table. maskRow matches a row that only looks like a
	// heading, because its changing values were replaced by words in capitals, such as ID.
	heading = regexp.MustCompile(`^[A-Z][A-Z_]+( \*?[A-Z][A-Z_/]+)+$`)
	maskRow = regexp.MustCompile(`^(ID|KEY|LONG) `)

	// changingRows matches the commands whose output shows the current activity of the store, and
	// so differs in each run. Only the headings of their tables are compared.
	changingRows = regexp.MustCompile(`^ostor-ctl (top|jobs)\b`)
	// randomOrder matches the commands that sort their lines by random ids. The order of their
	// lines is not compared.
	randomOrder = regexp.MustCompile(`^ostor-s3-admin query-users|^ostor-ctl (inspect check|fsck --payloads)`)
)

// pipeTable is a table in the output of a command. It reaches from its heading to the next heading
// or the next empty line.
type pipeTable struct {
	heading     string
	rows        []string
	first, last bool // whether the table begins or ends the whole output
}

// layoutOf separates the tables of an output from its other lines.
func layoutOf(lines []string) (tables []pipeTable, text []string) {
	inTable := false
	for i, line := range lines {
		switch {
		case line == "":
			inTable = false
		// A row of masked values, such as "ID KEY", is in capitals too, but is no heading.
		case heading.MatchString(line) && !maskRow.MatchString(line):
			inTable = true
			tables = append(tables, pipeTable{heading: line, first: i == 0})
		case inTable:
			tables[len(tables)-1].rows = append(tables[len(tables)-1].rows, line)
		default:
			text = append(text, line)
		}
	}
	if inTable {
		tables[len(tables)-1].last = true
	}
	return tables, text
}

// brokenInPipe describes the changes that could break a script, between the lines that a command
// printed in a release (was) and those that it prints today (is). A line may grow at its end, and
// new rows and lines may appear. Apart from that, these rules hold:
//
//   - A table keeps its columns and rows, and the table that follows it.
//   - A table that begins or ends the output stays there.
//   - The other lines keep their order, and the first line stays the first.
//   - An output of one word stays as it is, because scripts put it into a variable.
func brokenInPipe(command string, was, is []string) []string {
	if len(was) == 1 && !strings.Contains(was[0], " ") && !slices.Equal(was, is) {
		return []string{"the output is not only " + was[0]}
	}
	// Compare the tables first. For a command whose output differs in each run, only the headings
	// of its tables are compared.
	oldTables, oldText := layoutOf(was)
	tables, text := layoutOf(is)
	stableRows := !changingRows.MatchString(command)
	facts := brokenTables(oldTables, tables, stableRows)
	if changingRows.MatchString(command) {
		return facts
	}

	// Look for each old line outside the tables. next is the position in today's text at which the
	// previous one was found.
	ordered := !randomOrder.MatchString(command)
	next := 0
	for i, line := range oldText {
		at := slices.IndexFunc(text[next:], beginsWith(line))
		lostFirstPosition := i == 0 && at > 0
		switch {
		case !slices.ContainsFunc(text, beginsWith(line)):
			facts = append(facts, "the line "+line+" is gone")
		// The order of this command's lines is random, so it is enough that the line exists.
		case !ordered:
		case at < 0 || lostFirstPosition:
			facts = append(facts, "the line "+line+" has moved")
		default:
			next += at
		}
	}
	return facts
}

// brokenTables describes the tables of a release's output that are gone from today's output, or
// have moved. With withRows, it also describes their missing rows.
func brokenTables(old, now []pipeTable, withRows bool) (facts []string) {
	// previous is today's position of the last old table that was found.
	previous := -1
	for _, was := range old {
		// A table may have gained columns at its end.
		at := slices.IndexFunc(now, func(t pipeTable) bool { return strings.HasPrefix(t.heading+" ", was.heading+" ") })
		name := "the table " + was.heading
		switch {
		case at < 0:
			facts = append(facts, name+" is gone, or has other columns")
			continue
		case previous >= 0 && at != previous+1:
			facts = append(facts, name+" does not follow the table "+now[previous].heading)
		case was.first && !now[at].first:
			facts = append(facts, name+" does not begin the output")
		case was.last && !now[at].last:
			facts = append(facts, name+" does not end the output")
		}
		previous = at
		for _, row := range was.rows {
			if withRows && !slices.ContainsFunc(now[at].rows, beginsWith(row)) {
				facts = append(facts, name+" lacks the row "+row)
			}
		}
	}
	return facts
}

// beginsWith returns a function that reports whether a line of today's output begins with an old
// line. If the old line was truncated inside a quoted value, such as a random key, that value is
// ignored.
func beginsWith(old string) func(line string) bool {
	if quote := strings.LastIndexByte(old, '"'); quote >= 0 && strings.HasSuffix(old, "...") {
		old = old[:quote]
	}
	return func(line string) bool { return strings.HasPrefix(line, old) }
}

// TestBrokenInPipe checks which changes of an output brokenInPipe accepts, and how it describes the
// others.
func TestBrokenInPipe(t *testing.T) {
	t.Parallel()
	// In these outputs, "|" separates the lines. The released one has two lines of text and two
	// tables.
	const text, hosts, users = "total|more||", "HOST REQ|a N||", "USER REQ|ID N"
	const released = text + hosts + users
	for now, want := range map[string]string{
		released: "",
		// New lines, tables and rows are allowed, and so are additions at the end of a line.
		"total N|new|more||SENT BY||HOST REQ CPU|b N|a N N||" + users: "",

		released + "||SENT BY|web N":        "the table USER REQ does not end the output",
		text + hosts + "SENT BY||" + users:  "the table USER REQ does not follow the table HOST REQ",
		text + "HOST CPU REQ|a N||" + users: "the table HOST REQ is gone, or has other columns",
		text + hosts + "USER REQ|web N":     "the table USER REQ lacks the row ID N",
		"total||" + hosts + users:           "the line more is gone",
		"new|" + released:                   "the line total has moved",
	} {
		got := brokenInPipe("ostor", strings.Split(released, "|"), strings.Split(now, "|"))
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: got %q, want %q", now, got, want)
		}
	}
}
