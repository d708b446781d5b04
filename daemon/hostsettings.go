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

// completePorts puts the address of this host before each port that stands alone. Outside of a
// cluster, that address is the one on which the host serves S3. So the port of S3 stays alone
// there.
func (c *Config) completePorts() {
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

// clusterAddress returns the address at which other hosts reach this one, or "" if they don't.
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

// checkClusterSettings keeps a server from running without the settings of its cluster. It reads
// them before it opens the store, and the file system may have been mounted in between.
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

// s3KeyVariable has the key for a repository in S3, unless an AWS profile has it.
const s3KeyVariable = "AWS_ACCESS_KEY_ID"

// reportSettings tells the cluster with which settings this agent runs. It tries until that has
// worked, because the storage may be full. The returned function withdraws the report.
func (p *Process) reportSettings(ctx context.Context, hostname string) (withdraw func()) {
	report := stored.Report{Host: p.Host.ID, Name: hostname,
		Settings: stored.Describe(settings.FieldsOf(&p.Config), p.Config.Sources)}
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
		// The mount may hang. A report that stays behind is replaced at the next start.
		_ = stall.Do(p.Path, func() error {
			job.Stop()
			return stored.Withdraw(p.FS, p.Host.ID)
		})
	}
}
