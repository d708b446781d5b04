// Package stores configures the S3 servers of other vendors for tests and benchmarks. They listen
// on the loopback address only, and send no telemetry. The caller starts and ends the commands.
package stores

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
)

// Site says where a server has its files, and how clients reach it.
type Site struct {
	Dir, Address string
	Keys         harness.Keys // the keys of the server's administrator
}

// Command returns a command that runs in s.Dir, without the environment of this program.
func (s Site) Command(ctx context.Context, env []string, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = s.Dir
	cmd.Env = append(env, "PATH=/usr/bin:/bin", "HOME="+s.Dir, "TMPDIR="+s.Dir)
	return harness.EndWithParent(cmd, syscall.SIGKILL)
}

// MinIO returns the command of a server with one drive.
func (s Site) MinIO(ctx context.Context, program string, flags ...string) *exec.Cmd {
	return s.Command(ctx, []string{"MINIO_ROOT_USER=" + s.Keys.AccessKey, "MINIO_ROOT_PASSWORD=" + s.Keys.SecretKey,
		"MINIO_BROWSER=off", "MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off"}, program,
		append(flags, "server", "--quiet", "--address", s.Address, filepath.Join(s.Dir, "data"))...)
}

// GarageKeys are keys in the format that Garage demands.
var GarageKeys = harness.Keys{AccessKey: "GK" + strings.Repeat("1", 24), SecretKey: strings.Repeat("2", 64)}

// Garage writes the configuration of a single node of Garage, and returns the command that runs it.
// engine names Garage's database, such as "lmdb". Call [Site.SetUpGarage] after the node has
// started.
func (s Site) Garage(ctx context.Context, program, region, engine string) (*exec.Cmd, error) {
	port, err := harness.FindPort()
	if err != nil {
		return nil, err
	}
	rpcSecret := strings.Repeat("3", 64) // Garage accepts any 64 hexadecimal digits
	err = s.write("garage.toml", `metadata_dir = "meta"
data_dir = "data"
db_engine = %q
replication_factor = 1
rpc_bind_addr = %[2]q
rpc_public_addr = %[2]q
rpc_secret = %q
[s3_api]
s3_region = %q
api_bind_addr = %q
`, engine, harness.Loopback(port), rpcSecret, region, s.Address)
	return s.Command(ctx, []string{"RUST_LOG=warn"}, program, "-c", "garage.toml", "server"), err
}

// SetUpGarage waits until a new node answers, and then gives it a layout and the site's keys.
func (s Site) SetUpGarage(ctx context.Context, server *harness.Process) error {
	garage := func(args string) (string, error) {
		return harness.Output(s.Command(ctx, nil, server.Cmd.Path, strings.Fields("-c garage.toml "+args)...))
	}
	if err := harness.Within(5*time.Minute).Retry(ctx, func() error {
		_, err := garage("status")
		if !server.Running() {
			return harness.Final(fmt.Errorf("%s has ended: %s", server, server.Log()))
		}
		return err
	}); err != nil {
		return err
	}

	// The command prints ID@ADDRESS. Give the node with that id a zone and a capacity, and then
	// import the keys.
	id, err := garage("node id -q")
	if err != nil {
		return err
	}
	node, _, _ := strings.Cut(id, "@")
	for _, args := range []string{"layout assign -z here -c 1G " + node, "layout apply --version 1",
		"key import --yes -n root " + s.Keys.AccessKey + " " + s.Keys.SecretKey, "key allow --create-bucket root"} {
		if _, err := garage(args); err != nil {
			return err
		}
	}
	return nil
}

// SeaweedFSReader has the keys of a user of SeaweedFS who may only read and list the bucket
// "shared".
var SeaweedFSReader = harness.Keys{AccessKey: "reader", SecretKey: "reader-secret"}

// SeaweedFS returns the command of a process with master, volume server, filer and S3 gateway. Call
// the returned function clean after the process has exited. It removes the sockets that SeaweedFS
// has made in /tmp, which no flag can move into s.Dir.
func (s Site) SeaweedFS(ctx context.Context, program string, flags ...string) (cmd *exec.Cmd, clean func(), err error) {
	if err := s.write("s3.json", `{"identities": [
{"name": "root", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin"]},
{"name": "reader", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Read:shared", "List:shared"]}]}`,
		s.Keys.AccessKey, s.Keys.SecretKey, SeaweedFSReader.AccessKey, SeaweedFSReader.SecretKey); err != nil {
		return nil, nil, err
	}
	_, s3Port, err := net.SplitHostPort(s.Address)
	if err != nil {
		return nil, nil, err
	}
	args := strings.Fields("server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -volume.max=100 " +
		"-volume.minFreeSpace=0 -filer.localSocket=filer.sock -s3 -s3.config=s3.json " +
		"-s3.localSocket=s3.sock -s3.port.iceberg=0 -s3.port=" + s3Port)

	// Give each part free ports. For each gRPC port, SeaweedFS also makes a socket in /tmp.
	var sockets []string
	for _, flag := range []string{"master.port", "volume.port", "filer.port",
		"master.port.grpc", "volume.port.grpc", "filer.port.grpc", "s3.port.grpc"} {
		port, err := harness.FindPort()
		if err != nil {
			return nil, nil, err
		}
		args = append(args, fmt.Sprintf("-%s=%d", flag, port))
		if part, ok := strings.CutSuffix(flag, ".port.grpc"); ok {
			sockets = append(sockets, fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", part, port))
		}
	}
	return s.Command(ctx, nil, program, append(args, flags...)...), func() {
		for _, socket := range sockets {
			_ = os.Remove(socket)
		}
	}, nil
}

// write formats a text, and writes it to the named file in s.Dir.
func (s Site) write(name, format string, args ...any) error {
	return os.WriteFile(filepath.Join(s.Dir, name), fmt.Appendf(nil, format, args...), 0o600)
}
