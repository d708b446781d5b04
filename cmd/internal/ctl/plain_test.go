package ctl

import (
	"errors"
	"strings"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/fsck"
	"ostor/gateway/audit"
	"ostor/internal/text/escape"
)

// TestForeignText checks that names and errors with control characters are escaped in the output,
// so that they cannot forge a line.
func TestForeignText(t *testing.T) {
	t.Parallel()
	const evil = "a\x1b[31m\nforged\u009b\u202e"
	for name, print := range map[string]func(*strings.Builder){
		"audit": func(b *strings.Builder) { printEntry(b, &audit.Entry{Subject: evil, Error: evil}) },
		"jobs": func(b *strings.Builder) {
			var table strings.Builder
			printJobs(&table, daemon.JobList{Jobs: []daemon.Job{{HostName: evil}}}, time.Now())
			// Drop the heading of the table.
			_, row, _ := strings.Cut(table.String(), "\n")
			b.WriteString(row)
		},
		"fsck": func(b *strings.Builder) { printer(b, false).problem(fsck.Problem{Err: errors.New(evil)}) },
	} {
		var b strings.Builder
		print(&b)
		if line := strings.TrimSuffix(b.String(), "\n"); !strings.Contains(line, escape.Line(evil)) ||
			strings.ContainsAny(line, "\x1b\n") {
			t.Errorf("%s printed %q", name, line)
		}
	}
}
