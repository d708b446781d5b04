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

// Chain is the log of one host, as Read has found it.
type Chain struct {
	Host  string
	Lines int64
	First string // hash that the first line names: "" unless older files were taken away
	Last  string // hash of the last line: keep it elsewhere to notice when the end is cut
}

func (c *Chain) String() string {
	text := fmt.Sprintf("%s: %d lines, the last has the hash %s", c.Host, c.Lines, c.Last)
	if c.First != "" {
		text += fmt.Sprintf(". Older lines are missing: the last of them had the hash %s", c.First)
	}
	return text
}

// Read calls fn with the lines of all hosts, in the order of their times, and verifies their
// hashes. If lines do not follow the lines before them, it goes on, and returns fault.Corrupt at
// the end.
func Read(fsys fsbackend.FS, fn func(host string, e *Entry) error) (chains []*Chain, err error) {
	hosts, err := listHosts(fsys)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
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
	for {
		first := -1
		for i, e := range next {
			if e != nil && (first < 0 || e.Time.Before(next[first].Time)) {
				first = i
			}
		}
		if first < 0 {
			return chains, errors.Join(damage...)
		}
		if err := fn(hosts[first], next[first]); err != nil {
			return chains, err
		}
		if err := advance[first](); err != nil {
			return chains, err
		}
	}
}

// lines returns the lines of a host, and an error before each that does not follow the line before
// it.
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

// file yields the lines of a file. Text that is no JSON can be a line that a power cut has
// interrupted. It does no harm if the next line follows the one before it.
func (c *Chain) file(fsys fsbackend.FS, name string, yield func(*Entry, error) bool) (more bool) {
	f, err := fsys.OpenRead(name)
	if err != nil {
		return yield(nil, err)
	}
	defer func() { _ = f.Close() }()
	var rest []byte
	buf := make([]byte, 64<<10)
	for off, number := int64(0), 1; ; {
		n, err := f.ReadUncachedAt(buf, off) // other hosts write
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
				if c.Lines == 0 {
					c.First, c.Last = e.Previous, e.Previous
				}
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
