package serve

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"os/exec"
	"path/filepath"

	"ostor"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/sigv4"
	"ostor/internal/cli"
)

// hints makes the commands that serve prints. They work when pasted into another shell of this
// host, which may have another working directory and none of serve's settings.
type hints struct {
	adminFlags string // flags that point ostor account and ostor key at the served volume
	aws        bool   // the AWS command line is installed
	region     string
}

// findHints collects what the printed commands need to reach the store in dir, and this volume in
// it.
func findHints(c *daemon.Config, dir, volume string) hints {
	_, noAWS := exec.LookPath("aws")
	h := hints{aws: noAWS == nil, region: cmp.Or(c.Region, sigv4.DefaultRegion),
		adminFlags: pathFlag("mount", dir)}
	if c.Key != "" {
		h.adminFlags += pathFlag("cluster-key", c.Key)
	}
	if fsys, err := fsbackend.NewOS(dir); err == nil {
		if all, _ := discovery.Volumes(fsys); len(all) > 1 {
			h.adminFlags += " --volume " + volume
		}
	}
	return h
}

// pathFlag returns " --name PATH" for a shell, with the path made absolute.
func pathFlag(name, path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	return " --" + name + " " + cli.Quote(path)
}

// adminCommand returns two lines for the user: "This shows WHAT:", and below that the command with
// the flags that name the store.
func (h hints) adminCommand(what, command string) string {
	return fmt.Sprintf("This shows %s:\n  %s%s\n", what, cli.Hint(command), h.adminFlags)
}

// tryIt returns shell commands that create a first bucket.
func (h hints) tryIt(s3 *ostor.Server, secret string) string {
	endpoint := reachable(s3.Endpoint)
	if h.aws {
		return fmt.Sprintf("  export AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_DEFAULT_REGION=%s\n"+
			"  aws --endpoint-url %s s3 mb s3://hello\n",
			cli.Quote(s3.AccessKey), cli.Quote(secret), cli.Quote(h.region), cli.Quote(endpoint))
	}
	return fmt.Sprintf("  curl --aws-sigv4 %s -u %s \\\n    -H x-amz-content-sha256:UNSIGNED-PAYLOAD -X PUT %s\n",
		cli.Quote("aws:amz:"+h.region+":s3"), cli.Quote(s3.AccessKey+":"+secret),
		cli.Quote(endpoint+"/hello"))
}

// reachable replaces a wildcard address such as 0.0.0.0 in a URL by 127.0.0.1.
func reachable(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil || !net.ParseIP(u.Hostname()).IsUnspecified() {
		return endpoint
	}
	u.Host = net.JoinHostPort("127.0.0.1", u.Port())
	return u.String()
}
