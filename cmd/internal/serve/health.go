package serve

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/internal/cli"
	"ostor/internal/fault"
)

// healthTimeout is the timeout of the request that ostor health sends. It is longer than a gateway
// needs for its own readiness check.
const healthTimeout = 5 * time.Second

func healthCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "ask the S3 endpoint of this host whether it can serve",
		Long: `health asks the S3 endpoint of this host whether it can serve requests, and reports the answer in
its exit code. Use it as the health check of a container, or to wait for a store that is starting.
It finds the endpoint through --listen, or through the same settings that serve reads.

Exit codes: 0 the endpoint can serve; 1 it cannot, or nothing answers; 2 wrong usage.`,
		Example: `  ostor health
  ostor health --listen 127.0.0.1:9000`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fault.New(fault.Invalid, "health takes no argument, but --listen with the address of an "+
					"endpoint; for a directory, see ostor status DIR")
			}
			return nil
		},
	}
	settings := config.AddOfHost(cmd, "listen", "https-cert", "https-key")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := settings()
		if err != nil {
			return err
		}
		// In the container image, the server has written its URL into a file. Prefer that to the
		// settings.
		if inImage() && cmd.Flags().NFlag() == 0 {
			recorded, _ := os.ReadFile(endpointFile(&c)) // The file is missing until the server has started.
			if scheme, address, ok := strings.Cut(reachable(string(recorded)), "://"); ok {
				return askReady(cmd.Context(), address, scheme == "https")
			}
		}
		return askReady(cmd.Context(), c.Listen, c.HTTPSCert != "")
	}
	return cmd
}

// Health is `ostor health` without flags.
func Health(ctx context.Context) error {
	cmd := healthCommand()
	cmd.SetContext(ctx)
	return cmd.RunE(cmd, nil)
}

// askReady returns nil when the server that listens on an address of this host can serve.
func askReady(ctx context.Context, listen string, https bool) error {
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return cli.Usage(fault.Wrap(fault.Invalid, err, "--listen"))
	}
	switch host {
	case "", "0.0.0.0":
		host = "127.0.0.1"
	case "::":
		host = "::1"
	}
	url := "http://"
	if https {
		url = "https://"
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url+net.JoinHostPort(host, port)+"/-/ready", nil)
	if err != nil {
		return err
	}
	// Do not verify the certificate. It is for the name that clients use, and not for this address,
	// and the request carries no secrets.
	client := http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} //nolint:gosec // the request carries no secrets
	reply, err := client.Do(r)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "no S3 endpoint answers")
	}
	_ = reply.Body.Close()
	// An HTTPS server answers plain HTTP with 400, so retry with HTTPS. This command may not know
	// of the certificate: it can be a setting of the cluster, and this command does not read the
	// mount.
	if reply.StatusCode == http.StatusBadRequest && !https {
		const useHTTPS = true
		return askReady(ctx, listen, useHTTPS)
	}
	if reply.StatusCode != http.StatusOK {
		return fault.New(fault.Unavailable, "%s says that it cannot serve: %s", listen, reply.Status)
	}
	return nil
}
