package daemon

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"ostor/discovery"
	"ostor/internal/base/stall"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/settings/stored"
)

// completePorts adds a host address to each setting that has only a port. In a cluster, that is the
// address of this host in the cluster. Outside of a cluster, the metrics and the console get the
// address on which the host serves S3, and the settings for S3 itself stay as they are.
func (c *Config) completePorts() {
	// complete adds the host to an address that is only a port. It also records the setting's name
	// in Sources, to show that the setting had only a port.
	complete := func(name, host string, address *string) {
		if settings.IsPort(*address) {
			c.Sources.Ports = append(c.Sources.Ports, name)
			*address = net.JoinHostPort(host, *address)
		}
	}
	host := c.clusterAddress()
	if host == "" {
		host = c.s3Address()
	} else {
		complete("listen", host, &c.Listen)
		c.Gateways = slices.Clone(c.Gateways)
		for i := range c.Gateways {
			complete("gateway", host, &c.Gateways[i])
		}
	}
	complete("metrics", host, &c.Metrics)
	complete("console", host, &c.Console)
}

// s3Address returns the address on which this host serves S3, without the port.
func (c *Config) s3Address() string {
	listen := c.Listen
	if len(c.Gateways) > 0 {
		listen = c.Gateways[0]
	}
	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return "127.0.0.1"
	}
	return host
}

// clusterAddress returns the address, without a port, at which other hosts reach this one. It
// returns "" outside of a cluster.
func (c *Config) clusterAddress() string {
	if host, _, err := net.SplitHostPort(c.RPC); err == nil {
		return host
	}
	local := c.localDir()
	if local == "" {
		return ""
	}
	m, _ := ReadMembership(local) // Without a membership, the address is empty.
	host, _, _ := net.SplitHostPort(m.Address)
	return host
}

// checkClusterSettings keeps a server from running without the settings of its cluster. A process
// reads these settings before it opens the store. If they were unreadable then, but exist now, the
// file system was mounted in between. checkClusterSettings then returns an error, so that the
// process is started again.
func (e *Env) checkClusterSettings() error {
	if !e.Config.Sources.Unread {
		return nil
	}
	s, err := discovery.LoadSettings(e.FS)
	if err != nil {
		return WithRescued(err, e.Path)
	}
	if len(s.ForHosts()) > 0 {
		return fault.New(fault.Unavailable, "the settings of the cluster could not be read a moment ago: start again")
	}
	return nil
}

// s3KeyVariable is the environment variable with the access key for a backup repository in S3,
// unless an AWS profile has that key.
const s3KeyVariable = "AWS_ACCESS_KEY_ID"

// reportSettings publishes on the mount the settings with which this agent runs. It retries in the
// background until that has worked, because the storage may be full. The returned function
// withdraws the report.
func (p *Process) reportSettings(ctx context.Context, hostname string) (withdraw func()) {
	report := stored.Report{Host: p.Host.ID, Name: hostname,
		Settings: stored.Describe(settings.FieldsOf(&p.Config), p.Config.Sources)}
	// If the key for backups in S3 comes from the environment, report the name of its variable.
	if strings.Contains(p.Config.BackupDir, "://") && os.Getenv(s3KeyVariable) != "" {
		report.Variables = []string{s3KeyVariable}
	}
	publish := func(context.Context) (time.Duration, error) {
		if err := report.Publish(p.FS, time.Now()); err != nil {
			return time.Minute, err
		}
		return worker.Done, nil
	}
	var job worker.Group
	job.Start(ctx, worker.Job{Name: "report-settings", Run: publish})
	return func() {
		// Give up if the mount hangs. The next start replaces a report that stays behind.
		_ = stall.Do(p.Path, func() error {
			job.Stop()
			return stored.Withdraw(p.FS, p.Host.ID)
		})
	}
}
