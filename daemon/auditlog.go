package daemon

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"log/slog"
	"os"
	"os/user"

	"ostor/fsbackend"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// openAudit returns the audit log of a host, and the webhook of the configuration. The webhook is
// nil if there is none.
func (c *Config) openAudit(fs fsbackend.FS, host cluster.HostID, log *slog.Logger) (*audit.Log, *audit.Webhook) {
	if c.AuditHook == "" {
		return audit.New(fs, host, nil, log), nil
	}
	hook := audit.NewWebhook(c.AuditHook, c.AuditToken, log)
	return audit.New(fs, host, hook.Send, log), hook
}

// CommandAudit returns the audit log for commands that change something on the mount. A command has
// no host id, so the log uses a hash of the host name and the machine id instead. The caller must
// call end after the last change.
func (c *Config) CommandAudit(fs fsbackend.FS) (l *audit.Log, end func()) {
	name, _ := os.Hostname()
	// The machine id tells apart hosts that have the same name.
	machine, _ := os.ReadFile("/etc/machine-id")
	sum := sha256.Sum256(append([]byte("command "+name+" "), bytes.TrimSpace(machine)...))
	l, hook := c.openAudit(fs, cluster.HostID(binary.BigEndian.Uint64(sum[:])), slog.Default())
	return l, func() {
		closeAudit(l, hook)
	}
}

// closeAudit closes the audit log of this process.
func closeAudit(l *audit.Log, hook *audit.Webhook) {
	if err := l.Close(); err != nil {
		slog.Warn("cannot close the audit log", logkey.Error, err)
	}
	if hook != nil {
		hook.Close()
	}
}

// Commander returns an audit entry that names the user and the host of the running command.
func Commander() audit.Entry {
	name := cmp.Or(os.Getenv("SUDO_USER"), os.Getenv("USER"), os.Getenv("LOGNAME"))
	if u, err := user.Current(); name == "" && err == nil {
		name = u.Username
	}
	host, _ := os.Hostname()
	return audit.Entry{Via: "command", Address: name + "@" + host}
}
