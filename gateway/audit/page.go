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
	From, To time.Time // From <= Time < To; zero = no limit
	User     string    // id of the user that sent the request; "" = anybody
	Action   string    // such as change-user; "" = all
	Text     string    // somewhere in the entry, also in what was changed; case does not matter
	Limit    int       // entries
	Next     string    // Page.Next of the page before; "" = begin with the newest entry

	AccessKey string // see [Entry.SignedWith]; "" = any
}

// Page is a page of entries, the newest first.
type Page struct {
	Entries []PageEntry
	// Next is not empty when there may be more. A page can have fewer than Limit entries, or none,
	// because ReadPage reads only some megabytes.
	Next string
}

// PageEntry is an entry of the log of a host.
type PageEntry struct {
	Host string
	Entry
}

const (
	pageChunk = 64 << 10 // read at a time
	maxScan   = 8 << 20  // bytes that a page reads, besides the newest lines of each host
	// clockError is how far the clock of a host may have been set back. Lines are in the order in
	// which they were written, and their times nearly are.
	clockError = time.Hour
	maxPending = 1000
)

// ReadPage returns entries from new to old. It does not verify the hashes: see [Read]. A change has
// one entry, the entry of its end. It has the state Begun if its end is not in the log.
func ReadPage(fsys fsbackend.FS, q Query) (p Page, err error) {
	c, err := decodeCursor(q.Next)
	if err != nil {
		return p, err
	}
	hosts, err := listHosts(fsys)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return p, err
	}
	var logs []*backward
	for _, host := range hosts {
		l := &backward{fs: fsys, host: host}
		defer l.close()
		if err := l.begin(&q, c.Hosts); err != nil {
			return p, err
		}
		logs = append(logs, l)
	}
	before := scanned(logs)
	for consumed := false; ; consumed = true {
		var newest *backward
		for _, l := range logs {
			if l.line != nil && (newest == nil || l.entry.Time.After(newest.entry.Time)) {
				newest = l
			}
		}
		if newest == nil {
			return p, nil
		}
		if len(p.Entries) == q.Limit || consumed && scanned(logs)-before > maxScan {
			p.Next = c.encode(logs)
			return p, nil
		}
		e := newest.entry
		line := newest.line
		if c.isNew(&e) && q.matches(&e, line) {
			p.Entries = append(p.Entries, PageEntry{newest.host, e})
		}
		if err := newest.advance(); err != nil {
			return p, err
		}
		if !q.From.IsZero() && e.Time.Before(q.From.Add(-clockError)) {
			newest.line = nil
		}
	}
}

// Page is ReadPage for the logs that l is one of.
func (l *Log) Page(q Query) (Page, error) { return ReadPage(l.fs, q) }

// Read is [Read] for the logs that l is one of.
func (l *Log) Read(fn func(host string, e *Entry) error) ([]*Chain, error) { return Read(l.fs, fn) }

func scanned(logs []*backward) (n int64) {
	for _, l := range logs {
		n += l.read
	}
	return n
}

func (q *Query) matches(e *Entry, line []byte) bool {
	if e.Time.Before(q.From) || !q.To.IsZero() && !e.Time.Before(q.To) ||
		q.User != "" && e.User != q.User || q.Action != "" && e.Action != q.Action {
		return false
	}
	if q.AccessKey != "" && !e.SignedWith(q.AccessKey) {
		return false
	}
	if q.Text == "" {
		return true
	}
	if at := bytes.LastIndex(line, []byte(`,"previous":`)); at > 0 {
		line = line[:at]
	}
	if at := bytes.LastIndex(line, []byte(`,"effects":[{"kind":`)); at > 0 && len(e.Effects) > 0 {
		line = line[:at] // its digests would match by chance
	}
	return bytes.Contains(bytes.ToLower(line), []byte(strings.ToLower(q.Text)))
}

// cursor says where the next page begins.
type cursor struct {
	Hosts map[string]position `json:"h"` // the hosts that have more
	// Ended has the ids of changes whose second line was read, but not yet the first one.
	Ended []string `json:"e,omitempty"`
}

// position is the end of the next line.
type position struct {
	File string `json:"f"`
	End  int64  `json:"o"`
}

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

func (c *cursor) encode(logs []*backward) string {
	next := cursor{Hosts: map[string]position{}, Ended: c.Ended}
	for _, l := range logs {
		if l.line != nil {
			next.Hosts[l.host] = l.at
		}
	}
	b, err := json.Marshal(next)
	if err != nil {
		panic(err) // strings and numbers
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// isNew reports whether an entry is not the first line of a change whose second line was read.
func (c *cursor) isNew(e *Entry) bool {
	switch e.State {
	case Done, Failed:
		if len(c.Ended) == maxPending { // the first lines are missing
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

// backward reads the lines of a host from the last one to the first one.
type backward struct {
	fs    fsbackend.FS
	host  string
	files []string // that were not read to their beginnings, the oldest first
	file  fsbackend.File
	buf   []byte // of file, up to the end of the next line
	off   int64  // of buf
	read  int64  // bytes

	line  []byte   // the present one; nil = none is left
	entry Entry    // its content
	at    position // its end
}

func (l *backward) close() {
	if l.file != nil {
		_ = l.file.Close()
		l.file = nil
	}
}

// begin finds the first line: at the position of a cursor, or the last one before q.To. A file has
// no line of a later month than the month in its name.
func (l *backward) begin(q *Query, at map[string]position) error {
	start, known := at[l.host]
	if at != nil && !known {
		return nil // all was read
	}
	all, err := files(l.fs, path.Join(Dir, l.host))
	if err != nil {
		return err
	}
	for _, f := range all {
		tooOld := !q.From.IsZero() && f < q.From.UTC().Format(monthForm)+extension
		if !tooOld && (!known || f <= start.File) {
			l.files = append(l.files, f)
		}
	}
	if len(l.files) == 0 {
		return nil
	}
	if err := l.open(); err != nil {
		return err
	}
	switch {
	case known && l.files[len(l.files)-1] == start.File:
		l.off = min(l.off, max(start.End, 0))
	case !known && !q.To.IsZero():
		if err := l.seek(q.To.Add(clockError)); err != nil {
			return err
		}
	}
	return l.advance()
}

// open opens the newest file that is left.
func (l *backward) open() (err error) {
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

// seek moves the end of the next line back, to a place after all lines before a time.
func (l *backward) seek(to time.Time) error {
	buf := make([]byte, pageChunk)
	for begin := int64(0); l.off-begin > 4*pageChunk; {
		middle := (begin + l.off) / 2
		n, err := l.file.ReadUncachedAt(buf, middle) // other hosts write
		if err != nil && err != io.EOF {
			return err
		}
		l.read += int64(n)
		lines := bytes.SplitAfter(buf[:n], []byte("\n"))
		at := middle
		found := false
		for i, line := range lines[:len(lines)-1] {
			var e Entry
			found = i > 0 && json.Unmarshal(line, &e) == nil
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
		if !found { // a very long line
			return nil
		}
	}
	return nil
}

// advance goes to the line before the present one. It skips text that is no JSON, which a power cut
// can leave.
func (l *backward) advance() error {
	for l.line = nil; len(l.files) > 0; {
		end := bytes.LastIndexByte(l.buf, '\n') + 1 // without a line that is being written
		begin := bytes.LastIndexByte(l.buf[:max(end-1, 0)], '\n') + 1
		if begin > 0 || end > 0 && l.off == 0 {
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

// more reads the part of the file before buf.
func (l *backward) more() error {
	if len(l.buf) > 2*maxLine {
		return fault.New(fault.Corrupt, "%s has a line that is too long", l.file.Name())
	}
	n := min(l.off, max(pageChunk, int64(len(l.buf)))) // long lines need few steps
	b := make([]byte, n, n+int64(len(l.buf)))
	if _, err := l.file.ReadUncachedAt(b, l.off-n); err != nil && err != io.EOF {
		return err
	}
	l.read += n
	l.buf = append(b, l.buf...)
	l.off -= n
	return nil
}
