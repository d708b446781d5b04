package traffic

import (
	"bytes"
	"path"
	"strings"
	"time"

	"ostor/fsbackend"
)

// Each start of a gateway begins a new file. So that many restarts do not leave many files, a
// gateway that is not among the first of its period leaves its log to the next one.

const (
	paused       = ".paused" // extension of the empty file that says so
	crowdedFiles = 2
)

// pause ends this gateway's part of the log, which is durable.
func (l *Log) pause() {
	l.drop()
	if f, err := l.o.FS.Create(l.name + paused); err == nil { // otherwise the log just stays
		_ = f.Close()
	}
}

// resume continues a paused log of the present period, and reports whether there was one.
func (l *Log) resume(now time.Time) bool {
	files, _ := list(l.o.FS, l.dir()) // without them a new log begins
	running := 0
	for _, file := range files {
		base := strings.TrimSuffix(file, path.Ext(file))
		p, ok := parseFile(l.o.Gateway.String(), base)
		end := p.Start.Add(p.Length)
		if ok && end.After(now) {
			running++
		}
		// Of two gateways, only one can remove the file.
		if !ok || path.Ext(file) != paused || l.o.FS.Remove(p.file()+paused) != nil || !end.After(now) {
			continue
		}
		b, err := fsbackend.ReadFile(l.o.FS, p.file()+".log", maxLogBytes)
		if err != nil || !bytes.HasSuffix(b, []byte("\n")) || exists(l.o.FS, p.file()+".sum") ||
			l.o.FS.SyncDir(l.dir()) != nil {
			continue
		}
		l.name = p.file()
		l.end = end
		l.size = int64(len(b))
		l.total = map[Key]Counts{}
		l.crowded = true
		decode(b, l.total)
		return true
	}
	l.crowded = running >= crowdedFiles
	return false
}
