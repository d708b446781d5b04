package sso

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ostor/gateway/account"
	"ostor/internal/base/atomicfile"
	"ostor/internal/control"
	"ostor/internal/observe/logkey"
)

// A failure of the store may also end the process. So each pending withdrawal has a file on the
// host's own disk, from which the next process resumes it.

// withdrawalFile is a control file (internal/control/FORMAT.md, "withdrawal").
type withdrawalFile struct {
	Account string `json:"account"`
	Link    string `json:"link"`
	Unless  *Grant `json:"unless,omitempty"`
}

var withdrawalKind = control.Kind{Name: "withdrawal", Version: 1}

const withdrawalSuffix = ".withdrawal"

func (b *backlog) fileOf(p account.Person) string {
	return filepath.Join(b.dir, fmt.Sprintf("%x%s", sha256.Sum256([]byte(p.Account+" "+p.Link)), withdrawalSuffix))
}

// savePending records a pending withdrawal in memory and in its file, and makes this process refuse
// the person. The caller holds backlog.mu.
func (s *Service) savePending(w *withdrawal) {
	b := s.backlog
	b.pending[w.Person] = w
	s.accounts.Bar(w.Person, true) // refuse the person's sessions and keys
	if b.dir == "" {
		return
	}
	err := os.MkdirAll(b.dir, 0o700)
	if err == nil {
		content := control.Append(nil, withdrawalKind, withdrawalFile{w.Account, w.Link, w.unless})
		err = atomicfile.Replace(b.fileOf(w.Person), content, 0o600)
	}
	if err != nil {
		s.log.Error("sign-on: a withdrawal of rights will not outlast this process", "account", w.Account,
			"person", w.Link, logkey.Error, err)
	}
}

// removePending removes a person's pending withdrawal and its file, and stops this process from
// refusing the person. The caller holds backlog.mu.
func (s *Service) removePending(p account.Person) {
	b := s.backlog
	delete(b.pending, p)
	// Accept the person's sessions and keys again.
	s.accounts.Bar(p, false)
	if b.dir == "" {
		return
	}
	if err := os.Remove(b.fileOf(p)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Error("sign-on: the next start will repeat a withdrawal of rights", logkey.Error, err)
	}
}

// resume loads the pending withdrawals that earlier processes have left in files, and makes this
// process refuse the people whom they are about.
func (s *Service) resume() {
	b := s.backlog
	entries, err := os.ReadDir(b.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Error("sign-on: cannot read the withdrawals of rights that wait", logkey.Error, err)
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) != withdrawalSuffix {
			continue
		}
		name := filepath.Join(b.dir, e.Name())
		var f withdrawalFile
		content, err := os.ReadFile(name)
		if err == nil {
			err = control.Decode(content, withdrawalKind, &f)
		}
		switch p := (account.Person{Account: f.Account, Link: f.Link}); {
		case err == nil:
			b.pending[p] = &withdrawal{p, f.Unless}
			// Refuse the person's keys and sessions in this process, until the withdrawal is
			// stored.
			s.accounts.Bar(p, true)
		case !errors.Is(err, fs.ErrNotExist):
			// A file that has vanished is not reported: another process may have finished its
			// withdrawal.
			s.log.Error("sign-on: cannot read a withdrawal of rights", logkey.File, name, logkey.Error, err)
		}
	}
}
