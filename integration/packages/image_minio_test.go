//go:build linux

package packages

import (
	"os"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// These are parts of a docker run command.
const (
	// sandboxed begins a command that runs the container "ostor" without a network and without
	// control groups, which may not work where the tests run.
	sandboxed = "docker run --name ostor --network none --cgroups disabled --ulimit nofile=4096:4096 " +
		"--ulimit nproc=4096:4096 "

	// minioRoot sets the root user's keys with MinIO's variables.
	minioRoot = "-e MINIO_ROOT_USER=minio -e MINIO_ROOT_PASSWORD=minio123 "
)

// TestImageAsMinIO starts ostor's own image in the ways in which compose files start MinIO's image.
// A second container on the same volume must find the object that the first one has stored.
func TestImageAsMinIO(t *testing.T) {
	begin(t)
	e := newEngine(t)
	e.run("docker load -i " + built(t, imageFile))

	// The image's user cannot write to a directory that belongs to root. The error must have
	// advice.
	ofRoot := e.dir + "/bound"
	must.Succeed(t, os.Mkdir(ofRoot, 0o755))
	must.Succeed(t, os.WriteFile(e.dir+"/password", []byte("minio123\n"), 0o644))
	out, _ := e.try(sandboxed + "--rm -v " + ofRoot + ":/data ostor server /data")
	contains(t, out, "chown -R 791:0 /data")

	const box = "-e MINIO_DEFAULT_BUCKETS=box:public "
	chosen := keys{"minio", "minio123"}
	for _, c := range []struct {
		// The field run has the arguments of docker run, health is the command of the health check,
		// and port is the port of S3.
		run, health, port string
		keys              keys
	}{
		{box + "--user root -v " + ofRoot + ":/data ostor server /data --console-address :9090",
			"mc ready local", "9000", keys{"minioadmin", "minioadmin"}},
		{box + "-e MINIO_ACCESS_KEY=minio -e MINIO_SECRET_KEY_FILE=password -v " + e.dir +
			"/password:/run/secrets/password -v two:/minio_data ostor minio server --address=:9100 --json /minio_data",
			"curl -f http://127.0.0.1:9100/minio/health/live", "9100", chosen},
		{minioRoot + "-v three:/data --entrypoint sh ostor -c 'mkdir -p /data/box && /usr/bin/minio server /data'",
			`/bin/sh -c "timeout 5s bash -c ':> /dev/tcp/127.0.0.1/9000' || exit 1"`, "9000", chosen},
		{minioRoot + box + "-e MINIO_API_PORT_NUMBER=9200 -v four:/bitnami/minio/data ostor",
			"/bin/sh -c 'curl -sfI 127.0.0.1:9200/minio/health/ready >/dev/null || exit 1'", "9200", chosen},
	} {
		t.Log(c.run)
		for _, use := range []func(user, string, string){user.put, user.check} {
			e.run(sandboxed + "-d " + c.run)
			u := e.awaitHealth()
			e.run("docker exec ostor " + c.health)
			u.address = strings.Replace(localS3, "9000", c.port, 1)
			u.keys = c.keys
			use(u, "box", "one")
			e.run("docker stop --time 60 ostor")
			if code := strings.TrimSpace(e.run("docker wait ostor")); code != "0" {
				t.Errorf("the container has stopped with %s", code)
			}
			e.remove()
		}
	}

	// With certificates in MinIO's directory, the container must serve HTTPS. It has no keys in its
	// environment, so it must warn about the default keys.
	must.Succeed(t, harness.SelfSigned(ofRoot+"/public.crt", ofRoot+"/private.key", "DNS:localhost"))
	e.run(sandboxed + "-d --user root -v " + ofRoot + ":/root/.minio/certs ostor server /data")
	e.awaitHealth()
	e.run("docker exec ostor curl -kf https://127.0.0.1:9000/minio/health/live")
	contains(t, e.run("docker logs ostor"), "everybody knows")
}
