package traffic

import (
	"bytes"
	"path"
	"strings"
	"time"

	"ostor/fsbackend"
)

// Each start of a gateway normally begins a new file, so many restarts would leave many files. Once
// a period has crowdedFiles files, a gateway that stops does not end its log. It marks the log as
// paused, and the next gateway with its id continues that log.

const (
	paused       = ".paused" // the extension of the empty file that marks a log as paused
	crowdedFiles = 2
)

// pause closes the log, which is durable already, and marks it for the next gateway to continue.
func (l *Log) pause() {
	l.drop()
	// If the marker file cannot be created, the only result is that no gateway continues the log.
	if f, err := l.o.FS.Create(l.name + paused); err == nil {
		_ = f.Close()
	}
}

// resume continues a paused log of the present period, and reports whether there was one. A gateway
// that stops can pause its log by creating an empty marker file with the extension ".paused".
// resume also sets l.crowded if the period has many files.
func (l *Log) resume(now time.Time) bool {
	files, _ := list(l.o.FS, l.dir()) // if the listing fails, the caller begins a new log
	running := 0                      // counts the files whose periods are not over
	for _, file := range files {
		base := strings.TrimSuffix(file, path.Ext(file))
		p, ok := parseFile(l.o.Gateway.String(), base)
		end := p.Start.Add(p.Length)
		if ok && end.After(now) {
			running++
		}
		if !ok || path.Ext(file) != paused {
			continue
		}
		// Removing the marker claims the log, because only one of two gateways can remove it. The
		// marker of a period that is over is removed too.
		if l.o.FS.Remove(p.file()+paused) != nil || !end.After(now) {
			continue
		}

		// Continue only a log that ends with a whole line, and has no .sum file yet. Before that,
		// make the removal of the marker durable.
		b, err := fsbackend.ReadFile(l.o.FS, p.file()+".log", maxLogBytes)
		isComplete := err == nil && bytes.HasSuffix(b, []byte("\n"))
		if !isComplete || exists(l.o.FS, p.file()+".sum") {
			continue
		}
		if l.o.FS.SyncDir(l.dir()) != nil {
			continue
		}
		l.name = p.file()
		l.end = end
		l.size = int64(len(b))
		l.total = map[Key]Counts{}
		// Let Close pause the log again, so that the next gateway continues the same file.
		l.crowded = true
		// Start the totals of the period with the counts that the log has already.
		decode(b, l.total)
		return true
	}
	l.crowded = running >= crowdedFiles
	return false
}
