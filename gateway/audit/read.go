package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// Chain summarizes the hash chain of one host's log, as Read has verified it.
type Chain struct {
	Host  string
	Lines int64
	First string // the field Previous of the first line: "" unless older files were removed
	Last  string // the hash of the last line; keep it elsewhere to detect that the end was cut off
}

func (c *Chain) String() string {
	text := fmt.Sprintf("%s: %d lines, the last has the hash %s", c.Host, c.Lines, c.Last)
	if c.First != "" {
		text += fmt.Sprintf(". Older lines are missing: the last of them had the hash %s", c.First)
	}
	return text
}

// Read calls fn with the lines of all hosts, in the order of their times, and verifies their
// hashes. If a line lacks the hash of the line before it, Read goes on, and returns fault.Corrupt
// at the end.
func Read(fsys fsbackend.FS, fn func(host string, e *Entry) error) (chains []*Chain, err error) {
	hosts, err := listHosts(fsys)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	// advance[i] reads the next line of host i into next[i]. It does not fail if the log is
	// damaged, but appends the error to the slice "damage".
	var damage []error
	next := make([]*Entry, len(hosts)) // the next line of each host
	advance := make([]func() error, len(hosts))
	for i, host := range hosts {
		c := &Chain{Host: host}
		chains = append(chains, c)
		more, stop := iter.Pull2(c.lines(fsys))
		defer stop()
		advance[i] = func() error {
			for {
				e, err, ok := more()
				// At the end of the log, e is nil.
				if !ok || err == nil {
					next[i] = e
					return nil
				}
				if !errors.Is(err, fault.Corrupt) {
					return err
				}
				damage = append(damage, err)
			}
		}
		if err := advance[i](); err != nil {
			return chains, err
		}
	}

	// Merge the logs of the hosts by time.
	for {
		oldest := -1 // the index of the host whose next line is the oldest
		for i, e := range next {
			if e == nil {
				continue
			}
			if oldest < 0 || e.Time.Before(next[oldest].Time) {
				oldest = i
			}
		}
		if oldest < 0 {
			return chains, errors.Join(damage...)
		}
		if err := fn(hosts[oldest], next[oldest]); err != nil {
			return chains, err
		}
		if err := advance[oldest](); err != nil {
			return chains, err
		}
	}
}

// lines yields the entries of a host. Before each entry that breaks the hash chain, it yields an
// error.
func (c *Chain) lines(fsys fsbackend.FS) iter.Seq2[*Entry, error] {
	return func(yield func(*Entry, error) bool) {
		names, err := files(fsys, path.Join(Dir, c.Host))
		if err != nil {
			yield(nil, err)
			return
		}
		for _, name := range names {
			if !c.file(fsys, path.Join(Dir, c.Host, name), yield) {
				return
			}
		}
	}
}

func errChain(line int, file string) error {
	return fault.New(fault.Corrupt, "line %d of %s does not follow the line before it: "+
		"somebody has changed, removed or inserted lines, or the file is damaged", line, file)
}

// file yields the entries of one file, and reports whether the caller of lines wants more. It skips
// text that is not valid JSON, which a power cut can leave. That hides no tampering, because the
// next line must still have the hash of the last valid one.
func (c *Chain) file(fsys fsbackend.FS, name string, yield func(*Entry, error) bool) (more bool) {
	f, err := fsys.OpenRead(name)
	if err != nil {
		return yield(nil, err)
	}
	defer func() { _ = f.Close() }()
	var rest []byte // the bytes that were read, but not yet split into lines
	buf := make([]byte, 64<<10)
	// "off" is the offset of the next read, and "number" is the number of the next line in the
	// file.
	for off, number := int64(0), 1; ; {
		// Bypass the cache, because other hosts write to their files.
		n, err := f.ReadUncachedAt(buf, off)
		if err != nil && err != io.EOF {
			return yield(nil, err)
		}
		off += int64(n)
		rest = append(rest, buf[:n]...)
		for {
			line, after, complete := bytes.Cut(rest, []byte("\n"))
			if !complete {
				break
			}
			rest = after
			e := new(Entry)
			if json.Unmarshal(line, e) == nil {
				if c.Lines == 0 { // the chain begins here, since older files may have been removed
					c.First = e.Previous
					c.Last = e.Previous
				}
				// Each entry must have the hash of the line before it, which is c.Last.
				if e.Previous != c.Last && !yield(nil, errChain(number, name)) {
					return false
				}
				c.Last = hash(line)
				c.Lines++
				if !yield(e, nil) {
					return false
				}
			}
			number++
		}
		if err == io.EOF || n == 0 {
			return true
		}
		if len(rest) > 2*maxLine {
			return yield(nil, fault.New(fault.Corrupt, "%s has a line that is too long", name))
		}
	}
}

// listHosts returns the names of the directories of all hosts.
func listHosts(fsys fsbackend.FS) ([]string, error) {
	names, err := fsys.List(Dir)
	return slices.DeleteFunc(names, fsbackend.IsClutter), err
}
