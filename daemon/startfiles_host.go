package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"ostor/internal/base/atomicfile"
	"ostor/internal/base/stall"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/sso"
	"ostor/internal/observe/jobs"
	"ostor/internal/text/parse"
)

// goodSuffix is appended to the name of a damaged host file to name its rescued copy. The copy lies
// beside the file and not on the mount, because it may be a key that the operator has deliberately
// kept off the mount.
const goodSuffix = ".good"

// hostFiles are files of this host that a start reads together.
type hostFiles struct {
	paths []string
	// validate reads the files as a start does. It is called only when they have changed. If it is
	// nil, any change counts as damage.
	validate func() error
	saves    bool // whether to save a copy of the last good content of a damaged file

	known map[string][]byte // the last good contents; nil = the files have not been good yet
	saved []string          // the files in which this process has saved copies of good contents
}

// startFilesOfHost returns the files that each process of this host reads when it starts.
func (e *Env) startFilesOfHost() []*hostFiles {
	c := e.Config
	local := func(name string) string { return filepath.Join(c.Local, name) }
	// The host's id and the record of its last boot are always needed.
	id := local(hostIDFile)
	all := []*hostFiles{
		{paths: []string{id}, saves: true, known: map[string][]byte{id: []byte(e.Host.ID.String() + "\n")},
			validate: func() error { return hasHostID(id, e.Host.ID) }},
	}
	if store, err := parse.RealPath(e.Path); err == nil {
		boots := noteFile(c.Local, "boots", store)
		all = append(all, &hostFiles{paths: []string{boots}, saves: true, validate: func() error {
			_, err := readBoot(boots)
			return err
		}})
	}

	// The TLS files come either from the membership of a cluster, or from the operator. ostor saves
	// copies only of its own files.
	switch c.TLSCert {
	case "":
	case local(memberIdentity):
		all = append(all, &hostFiles{paths: []string{local(memberFile), c.TLSCert, c.TLSCA}, saves: true,
			validate: c.checkMemberFiles})
	default:
		all = append(all, &hostFiles{paths: []string{c.TLSCert, c.TLSKey, c.TLSCA}, validate: func() error {
			_, err := c.TLS()
			return err
		}})
	}
	return all
}

// hasHostID returns an error unless the named file contains the wanted host id.
func hasHostID(name string, want cluster.HostID) error {
	id, err := readHostID(name)
	if err == nil && id != want {
		return fault.New(fault.Corrupt, "it has the id %s, but this host is %s", id, want)
	}
	return err
}

// checkMemberFiles returns an error unless this host's membership can be read, and its certificate
// is valid for the address with which it has joined.
func (c *Config) checkMemberFiles() error {
	m, err := ReadMembership(c.Local)
	if err != nil {
		return err
	}
	security, err := c.TLS()
	if err != nil {
		return err
	}
	return checkCertificate(security, m.Address)
}

// startFilesOfGateway returns the files that a gateway needs for its start, but can do without once
// it runs: those for HTTPS and for single sign-on.
func (e *Env) startFilesOfGateway() (all []*hostFiles) {
	c := e.Config
	if c.HTTPSCert != "" {
		all = append(all, &hostFiles{paths: []string{c.HTTPSCert, c.HTTPSKey}, validate: func() error {
			_, err := parse.KeyPair(c.HTTPSCert, c.HTTPSKey)
			return err
		}})
	}
	if c.SignOn != "" && c.Console != "" && c.Console != NoConsole {
		all = append(all, &hostFiles{paths: []string{c.SignOn}, validate: func() error {
			_, err := sso.Load(c.SignOn)
			return err
		}})
	}
	return all
}

// watchGateway starts the periodic check of the files that the next start of a gateway needs.
func (e *Env) watchGateway(t cluster.Topology) *fileWatch {
	keys := e.newKeyWatch(t)
	files := slices.Concat(e.startFilesOfHost(), e.startFilesOfGateway())
	const atOnce = 0
	return startFileWatch(context.Background(), e.Log, atOnce, hostFilesEvery, func(ctx context.Context) error {
		return errors.Join(checkAll(files), keys.check(ctx))
	})
}

// WatchHostFiles periodically checks the files of this host that the next start needs, until ctx
// ends. It is for a process without a gateway. Nothing waits for the check, because a file may
// hang.
func (p *Process) WatchHostFiles(ctx context.Context) {
	files := p.startFilesOfHost()
	const atOnce = 0
	w := startFileWatch(ctx, p.Log, atOnce, hostFilesEvery, func(context.Context) error { return checkAll(files) })
	p.Registry.MustRegister(jobs.Collector{Jobs: w.status})
	p.jobRegistry.MustRegister(jobs.Collector{Jobs: w.status})
}

// checkAll checks several groups of host files, and joins their errors.
func checkAll(all []*hostFiles) (errs error) {
	for _, h := range all {
		// A file that hangs is not damage, because it does not keep a process from starting.
		if err := h.check(); !errors.Is(err, stall.ErrNoAnswer) {
			errs = errors.Join(errs, err)
		}
	}
	return errs
}

// check compares the files with their last good contents. If they have changed and are valid, it
// remembers the new contents. If they are not valid, it returns an error with advice.
func (h *hostFiles) check() error {
	// "now" has the current contents of the files, and h.known their last good contents. The first
	// path names the files in the error if their file system hangs.
	now, err := stall.Call(h.paths[0], h.read)
	if err != nil {
		return err
	}
	if !maps.EqualFunc(now, h.known, bytes.Equal) {
		err = h.verify()
	}
	switch {
	case errors.Is(err, stall.ErrNoAnswer):
		return err
	// Report nothing if this process has never seen valid contents. That happens if the files are
	// not regular files, or if the process has started without them.
	case err != nil && h.known == nil:
		return nil
	case err != nil:
		return h.report(now, err)
	}
	// The files are valid. Remember their contents, and remove the copies of the last good contents
	// that this process has saved while the files were damaged.
	if len(now) > 0 {
		h.known = now
	}
	return h.removeCopies()
}

// read returns the contents of those files that can be read. It returns stall.ErrNoAnswer if one of
// them is not a regular file.
func (h *hostFiles) read() (map[string][]byte, error) {
	contents := map[string][]byte{}
	for _, name := range h.paths {
		info, err := os.Stat(name)
		if err != nil {
			continue
		}
		if !info.Mode().IsRegular() {
			return nil, stall.ErrNoAnswer // The file may be a pipe, which can be read only once.
		}
		if b, err := parse.ReadFile(name, parse.StateLimit); err == nil {
			contents[name] = b
		}
	}
	return contents, nil
}

// verify returns an error unless the changed files are valid.
func (h *hostFiles) verify() error {
	if h.validate == nil {
		return fault.New(fault.Corrupt, "it must never change")
	}
	return stall.Do(h.paths[0], h.validate)
}

// report returns an error for each file whose content in now differs from its last good content.
// cause says why the files are invalid. If h.saves is set, report also saves the good content.
func (h *hostFiles) report(now map[string][]byte, cause error) (errs error) {
	for _, name := range slices.Sorted(maps.Keys(h.known)) {
		content, exists := now[name]
		if exists && bytes.Equal(content, h.known[name]) {
			continue
		}
		what := fmt.Sprintf("%s has changed (%v)", name, cause)
		if !exists {
			what = name + " is missing or cannot be read"
		}
		errs = errors.Join(errs, fault.New(fault.Corrupt, "%s. %s", what, h.save(name)))
	}
	return errs
}

// save writes a copy of the last good content of a damaged file, if h.saves is set. It returns the
// advice for the operator.
func (h *hostFiles) save(name string) string {
	if !h.saves {
		return "Put a good file there"
	}
	good := name + goodSuffix
	content := h.known[name]
	err := stall.Do(good, func() error {
		if there, err := parse.ReadFile(good, parse.StateLimit); err == nil && bytes.Equal(there, content) {
			return nil
		}
		return atomicfile.Replace(good, content, 0o600)
	})
	if err != nil {
		return fmt.Sprintf("Put your own copy back, or let ostor save the right content, which has failed: %v", err)
	}
	if !slices.Contains(h.saved, good) {
		h.saved = append(h.saved, good)
	}
	return "ostor has saved the right content. On that host, run mv " + cli.Quote(good) + " " + cli.Quote(name)
}

// removeCopies removes the rescue copies that this process has written.
func (h *hostFiles) removeCopies() error {
	for _, good := range h.saved {
		if err := stall.Do(good, func() error { return os.RemoveAll(good) }); err != nil {
			return err
		}
	}
	h.saved = nil
	return nil
}
