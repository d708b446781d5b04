package audit

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// Query selects entries of the logs of all hosts.
type Query struct {
	From, To time.Time // select entries with From <= Entry.Time < To; zero = no limit
	User     string    // id of the user that sent the request; "" = anybody
	Action   string    // selects one action, such as change-user; "" = all
	Text     string    // must occur in the entry's JSON, ignoring case
	Limit    int       // the maximum number of entries in the page
	Next     string    // Page.Next of the page before; "" = begin with the newest entry

	// AccessKey selects the entries that were signed with this key (see [Entry.SignedWith]). If it
	// is empty, any key matches.
	AccessKey string
}

// Page is a page of entries, the newest first.
type Page struct {
	Entries []PageEntry
	// Next is not empty when there may be more entries. Even then the page can have fewer than
	// Limit entries, or none, because ReadPage reads only some megabytes in one call.
	Next string
}

// PageEntry is an entry of the log of a host.
type PageEntry struct {
	Host string
	Entry
}

const (
	pageChunk = 64 << 10 // how many bytes are read at a time
	// maxScan is the most bytes that are read for a page, besides the first line of each host.
	maxScan = 8 << 20
	// maxClockSetback is how far the clock of a host is assumed to be set back at most. Lines are
	// in the order in which they were written, so their times can be out of order by this much.
	maxClockSetback = time.Hour
	// maxPending is the most changes of which a cursor remembers that their end was read, but not
	// yet their beginning.
	maxPending = 1000
)

// ReadPage returns a page of entries, the newest first. It does not verify the hashes: see [Read].
// A change has two lines in the log, but appears once, with the line for its end. If the log lacks
// that line, the change appears with the line for its beginning, whose state is Begun.
func ReadPage(fsys fsbackend.FS, q Query) (p Page, err error) {
	c, err := decodeCursor(q.Next)
	if err != nil {
		return p, err
	}
	hosts, err := listHosts(fsys)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return p, err
	}
	// Open the log of each host at its position in the cursor c, to read it backwards.
	var logs []*backwardReader
	for _, host := range hosts {
		l := &backwardReader{fs: fsys, host: host}
		defer l.close()
		if err := l.begin(&q, c.Hosts); err != nil {
			return p, err
		}
		logs = append(logs, l)
	}

	// Merge the logs of the hosts by time. "consumed" is true from the second line on.
	scannedAtStart := scanned(logs)
	for consumed := false; ; consumed = true {
		newest := newestOf(logs)
		if newest == nil {
			return p, nil
		}
		// Each page consumes at least one line, however long, so that paging makes progress.
		hasScannedEnough := consumed && scanned(logs)-scannedAtStart > maxScan
		if len(p.Entries) == q.Limit || hasScannedEnough {
			p.Next = c.encode(logs)
			return p, nil
		}
		e := newest.entry
		line := newest.line
		// belongsInPage leaves out the line for the beginning of a change whose end was read
		// already.
		if c.belongsInPage(&e) && q.matches(&e, line) {
			p.Entries = append(p.Entries, PageEntry{newest.host, e})
		}
		if err := newest.advance(); err != nil {
			return p, err
		}
		if !q.From.IsZero() && e.Time.Before(q.From.Add(-maxClockSetback)) {
			newest.line = nil // all remaining lines of this host are before q.From
		}
	}
}

// Page calls [ReadPage] on the store to which l writes, so it reads the logs of all hosts.
func (l *Log) Page(q Query) (Page, error) { return ReadPage(l.fs, q) }

// Read calls [Read] on the store to which l writes, so it reads the logs of all hosts.
func (l *Log) Read(fn func(host string, e *Entry) error) ([]*Chain, error) { return Read(l.fs, fn) }

// newestOf returns the reader whose current line is the newest, or nil if all are at their end.
func newestOf(logs []*backwardReader) (newest *backwardReader) {
	for _, l := range logs {
		if l.line == nil {
			continue
		}
		if newest == nil || l.entry.Time.After(newest.entry.Time) {
			newest = l
		}
	}
	return newest
}

// scanned returns how many bytes the readers have read in total.
func scanned(logs []*backwardReader) (n int64) {
	for _, l := range logs {
		n += l.read
	}
	return n
}

// matches reports whether the query selects an entry. line is the entry as it is stored.
func (q *Query) matches(e *Entry, line []byte) bool {
	if e.Time.Before(q.From) {
		return false
	}
	if !q.To.IsZero() && !e.Time.Before(q.To) {
		return false
	}
	if q.User != "" && e.User != q.User {
		return false
	}
	if q.Action != "" && e.Action != q.Action {
		return false
	}
	if q.AccessKey != "" && !e.SignedWith(q.AccessKey) {
		return false
	}
	if q.Text == "" {
		return true
	}

	// Do not search the hash of the previous line or the digests of the effects, which could match
	// the text by chance. They are the last two fields of the line, so cut them off.
	if at := bytes.LastIndex(line, []byte(`,"previous":`)); at > 0 {
		line = line[:at]
	}
	if at := bytes.LastIndex(line, []byte(`,"effects":[{"kind":`)); at > 0 && len(e.Effects) > 0 {
		line = line[:at]
	}
	return bytes.Contains(bytes.ToLower(line), []byte(strings.ToLower(q.Text)))
}

// cursor says where the next page begins.
type cursor struct {
	Hosts map[string]position `json:"h"` // where to go on, for each host that has more lines
	// Ended has the ids of the changes whose end was read, but not yet their beginning. Each has a
	// line in the log, which is read backwards.
	Ended []string `json:"e,omitempty"`
}

// position is the end of a line in a host's log. Reading backwards continues there.
type position struct {
	File string `json:"f"`
	End  int64  `json:"o"`
}

// decodeCursor decodes the value Page.Next. For "", it returns the zero cursor, which stands for
// the first page.
func decodeCursor(text string) (c cursor, err error) {
	if text == "" {
		return c, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		err = json.Unmarshal(b, &c)
	}
	if err != nil || c.Hosts == nil {
		return c, fault.New(fault.Invalid, "the beginning of the next page is not one of this log")
	}
	return c, nil
}

// encode returns the value of Page.Next with which the next page continues at the current line of
// each reader.
func (c *cursor) encode(logs []*backwardReader) string {
	next := cursor{Hosts: map[string]position{}, Ended: c.Ended}
	for _, l := range logs {
		if l.line != nil {
			next.Hosts[l.host] = l.at
		}
	}
	b, err := json.Marshal(next)
	if err != nil {
		panic(err) // strings and numbers always encode
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// belongsInPage reports whether an entry belongs in the page. A change has two lines, for its
// beginning and its end, and the log is read backwards. The line for the beginning is left out if
// the line for the end was read already. belongsInPage keeps track of these changes in c.Ended.
func (c *cursor) belongsInPage(e *Entry) bool {
	switch e.State {
	case Done, Failed:
		// Bound the list by dropping its oldest id. The line for the beginning of that change is
		// probably missing from the log.
		if len(c.Ended) == maxPending {
			c.Ended = c.Ended[1:]
		}
		c.Ended = append(c.Ended, e.ID)
	case Begun:
		if at := slices.Index(c.Ended, e.ID); at >= 0 {
			c.Ended = slices.Delete(c.Ended, at, at+1)
			return false
		}
	}
	return true
}

// backwardReader reads the lines of a host from the last one to the first one.
type backwardReader struct {
	fs    fsbackend.FS
	host  string
	files []string // the files that remain to be read, the oldest first
	file  fsbackend.File
	// buf has the bytes that were read but not consumed. The next line to return is at its end.
	buf  []byte
	off  int64 // the offset of buf in file
	read int64 // the number of bytes read so far

	line  []byte   // the current line; nil if none is left
	entry Entry    // the current line, decoded
	at    position // where the current line ends
}

func (l *backwardReader) close() {
	if l.file != nil {
		_ = l.file.Close()
		l.file = nil
	}
}

// begin moves to the first line to read. The parameter "at" has the position of each host from the
// cursor, and is nil for the first page. That page begins at about the last line before q.To. begin
// skips the files of months before q.From, because no line is from a later month than its file's
// name.
func (l *backwardReader) begin(q *Query, at map[string]position) error {
	start, known := at[l.host]
	if at != nil && !known {
		return nil // earlier pages have read all lines of this host
	}
	all, err := files(l.fs, path.Join(Dir, l.host))
	if err != nil {
		return err
	}
	for _, f := range all {
		tooOld := !q.From.IsZero() && f < q.From.UTC().Format(monthForm)+extension
		wasRead := known && f > start.File
		if !tooOld && !wasRead {
			l.files = append(l.files, f)
		}
	}
	if len(l.files) == 0 {
		return nil
	}

	// Open the newest file at its end, and move back to where the reading begins.
	if err := l.open(); err != nil {
		return err
	}
	switch {
	case known && l.files[len(l.files)-1] == start.File:
		l.off = min(l.off, max(start.End, 0))
	case !known && !q.To.IsZero():
		if err := l.seek(q.To.Add(maxClockSetback)); err != nil {
			return err
		}
	}
	return l.advance()
}

// open opens the newest of the files that remain to be read.
func (l *backwardReader) open() (err error) {
	l.close()
	l.file, err = l.fs.OpenRead(path.Join(Dir, l.host, l.files[len(l.files)-1]))
	if err != nil {
		l.file = nil
		return err
	}
	l.buf = nil
	l.off, err = l.file.Size()
	return err
}

// seek skips the lines at the end of the open file whose time is at or after the given time, by a
// binary search. It moves l.off back, but never past a line from before that time.
func (l *backwardReader) seek(to time.Time) error {
	buf := make([]byte, pageChunk)
	// Halve the range from begin to l.off until it has only a few chunks.
	for begin := int64(0); l.off-begin > 4*pageChunk; {
		middle := (begin + l.off) / 2
		// Bypass the cache, because other hosts write to their files.
		n, err := l.file.ReadUncachedAt(buf, middle)
		if err != nil && err != io.EOF {
			return err
		}
		l.read += int64(n)

		// The first whole line after the middle says in which half to go on.
		lines := bytes.SplitAfter(buf[:n], []byte("\n"))
		// "at" is the offset of the line in the file. The last piece of the chunk is no whole line.
		at := middle
		found := false
		for i, line := range lines[:len(lines)-1] {
			var e Entry
			found = i > 0 && json.Unmarshal(line, &e) == nil // the first piece may be only the end of a line
			if found {
				if e.Time.Before(to) {
					begin = middle
				} else {
					l.off = at
				}
				break
			}
			at += int64(len(line))
		}
		if !found { // the chunk has no whole line, so give up the search
			return nil
		}
	}
	return nil
}

// advance moves to the line before the current one. It skips text that is not valid JSON, which a
// power cut can leave.
func (l *backwardReader) advance() error {
	// l.line stays nil if no line is left. The last of l.files is the file that is being read.
	// l.buf has its bytes that were read but not consumed, and begins at the offset l.off.
	for l.line = nil; len(l.files) > 0; {
		// Take the last whole line from the buffer, if it has one.
		end := bytes.LastIndexByte(l.buf, '\n') + 1 // leaves out a line that is still being written
		begin := bytes.LastIndexByte(l.buf[:max(end-1, 0)], '\n') + 1
		isFirstLineOfFile := end > 0 && l.off == 0
		hasWholeLine := begin > 0 || isFirstLineOfFile
		if hasWholeLine {
			line := l.buf[begin : end-1]
			at := position{l.files[len(l.files)-1], l.off + int64(end)}
			l.buf = l.buf[:begin]
			l.entry = Entry{}
			if json.Unmarshal(line, &l.entry) == nil {
				l.line = line
				l.at = at
				return nil
			}
			continue
		}

		// Otherwise read more of this file, or go on with the file of the month before.
		if l.off > 0 {
			if err := l.more(); err != nil {
				return err
			}
			continue
		}
		l.files = l.files[:len(l.files)-1]
		if len(l.files) > 0 {
			if err := l.open(); err != nil {
				return err
			}
		}
	}
	return nil
}

// more extends buf backwards by the preceding part of the file.
func (l *backwardReader) more() error {
	if len(l.buf) > 2*maxLine {
		return fault.New(fault.Corrupt, "%s has a line that is too long", l.file.Name())
	}
	n := min(l.off, max(pageChunk, int64(len(l.buf)))) // double buf, so that a long line needs few reads
	b := make([]byte, n, n+int64(len(l.buf)))
	if _, err := l.file.ReadUncachedAt(b, l.off-n); err != nil && err != io.EOF {
		return err
	}
	l.read += n
	l.buf = append(b, l.buf...)
	l.off -= n
	return nil
}
