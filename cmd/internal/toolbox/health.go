package toolbox

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"ostor/internal/fault"
)

// curl is a small substitute for curl, for health checks. It sends one GET or HEAD.
func curl(ctx context.Context, args []string) error {
	flags := pflag.NewFlagSet("curl", pflag.ContinueOnError)
	fail := flags.BoolP("fail", "f", false, "fail after a status of 400 or more")
	head := flags.BoolP("head", "I", false, "send HEAD, and print the header")
	insecure := flags.BoolP("insecure", "k", false, "accept any certificate")
	follow := flags.BoolP("location", "L", false, "follow redirects")
	output := flags.StringP("output", "o", "-", "- or /dev/null")
	limit := flags.Float64P("max-time", "m", 0, "give up after so many seconds")
	flags.BoolP("silent", "s", false, "has no effect")
	flags.BoolP("show-error", "S", false, "has no effect")
	err := flags.Parse(args)
	// Only stdout and /dev/null are supported as outputs. out is nil for any other.
	out := map[string]io.Writer{"-": os.Stdout, os.DevNull: io.Discard}[*output]
	if err != nil || flags.NArg() != 1 || out == nil {
		return usage("curl [-fIkLsS] [-m SECONDS] [-o /dev/null] URL")
	}
	method := http.MethodGet
	url := flags.Arg(0)
	if *head {
		method = http.MethodHead
	}
	if !strings.Contains(url, "://") {
		url = "http://" + url
	}
	r, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return err
	}
	client := http.Client{Timeout: time.Duration(*limit * float64(time.Second)), Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: *insecure}}} //nolint:gosec // the user decides with a flag
	if !*follow {
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	reply, err := client.Do(r)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	switch {
	case *fail && reply.StatusCode >= http.StatusBadRequest:
		return fault.New(fault.Unavailable, "the server answers %s", reply.Status)
	case *head:
		return reply.Write(out)
	}
	_, err = io.Copy(out, reply.Body)
	return err
}
