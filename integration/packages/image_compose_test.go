//go:build linux

package packages

import (
	"archive/zip"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
)

// composeStyle is one way in which a compose file starts MinIO. In the field run, $DIR stands for a
// directory on the host whose owner is root. After the start and the set-up, the bucket "box"
// exists.
type composeStyle struct {
	like   string // the project whose compose file has this style
	run    string // the arguments of docker run
	health string // the command of the health check

	// setUp is a script that runs in a second container, where the compose file would use the image
	// of mc.
	setUp string

	// public is true if everybody may read the bucket after the set-up.
	public bool
}

// composeStyles are the ways in which the compose files of well-known projects start MinIO.
var composeStyles = []composeStyle{
	{like: "Milvus", health: "curl -f http://localhost:9000/minio/health/live", setUp: makeBox,
		run: `-e MINIO_ACCESS_KEY=minio -e MINIO_SECRET_KEY=minio123 -v $DIR:/minio_data ` +
			`$IMAGE minio server /minio_data`},
	{like: "Loki", health: "curl -f http://localhost:9000/minio/health/live",
		run: minioRoot + `-e MINIO_UPDATE=off -v $DIR:/data --entrypoint sh $IMAGE -euc ` +
			`'mkdir -p /data/box && mkdir -p /data/rules && minio server /data'`},
	{like: "Tempo", health: "mc ready local",
		run: minioRoot + `-v $DIR:/data --entrypoint sh $IMAGE -euc ` +
			`'mkdir -p /data/box && /opt/bin/minio server /data --console-address :9001'`},
	{like: "Outline", health: "curl -f http://localhost:9000/minio/health/live", public: true,
		run:   minioRoot + `-v $DIR:/data --entrypoint sh $IMAGE -c 'minio server /data'`,
		setUp: "mc config host add s http://127.0.0.1:9000 minio minio123; mc mb s/box; mc policy set download s/box"},
	{like: "Supabase", health: "mc ready local", setUp: makeBox,
		run: minioRoot + `-v $DIR:/data $IMAGE server --console-address :9001 /data`},
	{like: "Laravel Sail", health: "mc ready local", setUp: makeBox,
		run: minioRoot + `-v $DIR:/data/minio $IMAGE minio server /data/minio --console-address :8900`},
	{like: "Plane", health: "mc ready local",
		run: minioRoot + `-v $DIR:/export --entrypoint /bin/sh $IMAGE -c 'mkdir -p /export/uploads && ` +
			`minio server /export --console-address :9090 & sleep 0.1 && ` +
			`mc alias set own http://localhost:9000 minio minio123 && mc mb own/box -p && tail -f /dev/null'`},
	{like: "Langfuse", health: "mc ready local",
		run: minioRoot + `-v $DIR:/data --entrypoint sh $IMAGE -c ` +
			`'mkdir -p /data/box && minio server --address :9000 --console-address :9001 /data'`},
	{like: "MLflow", health: `bash -c ':> /dev/tcp/127.0.0.1/9000'`, setUp: makeBox,
		run: `-e MINIO_CONFIG_ENV_FILE=/etc/config.env -v $DIR.env:/etc/config.env -v $DIR:/data $IMAGE server /data`},
	{like: "Iceberg", public: true,
		health: "curl -f http://box.minio:9000/one", // The bucket is in the host name.
		run:    minioRoot + `-e MINIO_DOMAIN=minio -v $DIR:/data $IMAGE server /data --console-address :9001`,
		setUp: "until (/usr/bin/mc alias set s http://127.0.0.1:9000 minio minio123) do sleep 1; done; " +
			"/usr/bin/mc mb s/box; /usr/bin/mc anonymous set public s/box"},
	{like: "Bitnami", health: "mc ready local",
		run: minioRoot + `-e MINIO_DEFAULT_BUCKETS=box -v $DIR:/bitnami/minio/data $IMAGE`},
}

// makeBox is a script for MinIO's client mc that creates the bucket "box" unless it exists.
const makeBox = "mc alias set s http://127.0.0.1:9000 minio minio123 && mc mb --ignore-existing s/box"

// styleOfGuide returns the style of the compose file in docs/minio.md. It changes the keys to those
// that the other styles use.
func styleOfGuide(t *testing.T) composeStyle {
	t.Helper()
	var file struct {
		Services map[string]struct {
			Image, Command string
			Environment    map[string]string
			Volumes        []string
			Healthcheck    struct{ Test []string }
		}
	}
	must.Succeed(t, yaml.Unmarshal([]byte(blocksAsWritten(t, "minio.md", "Change a compose file")[1]), &file))
	s := file.Services["minio"]
	run := ""
	for name, value := range s.Environment {
		run += "-e " + name + "=" + value + " "
	}
	run += "-v " + s.Volumes[0] + " " + s.Image + " " + s.Command
	// The first word of the health check is CMD, which is no part of the command. In the options,
	// $DIR replaces the name of the volume.
	return composeStyle{like: "the guide", health: strings.Join(s.Healthcheck.Test[1:], " "), setUp: makeBox,
		run: strings.NewReplacer("=admin", "=minio", "minio-password", "minio123", "s3-data", "$DIR").Replace(run)}
}

// TestImageForMinIO starts the image ostor:minio in each style, that is, in each way in which a
// known project or the guide runs MinIO. Each style starts three times: on an empty directory, on a
// drive that MinIO has written, and on that drive again.
func TestImageForMinIO(t *testing.T) {
	begin(t)
	e := newEngine(t)

	// The commands of docs/minio.md load the image.
	transcript.NewReader(t, func(s transcript.Step) (string, error) {
		return e.try("cd ../../dist && " + s.Command)
	}).Fill("amd64", runtime.GOARCH).FollowPage("minio.md")
	drive, err := zip.OpenReader("../../internal/miniodrive/testdata/2025.zip")
	must.Succeed(t, err)
	defer drive.Close()
	const (
		// One style's health check has the bucket in the host name, which must resolve. The KMS key
		// is the one with which MinIO has written the drive.
		names = "--add-host box.minio:127.0.0.1 "
		key   = "-e MINIO_KMS_SECRET_KEY=key:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA= "
	)
	for _, c := range append(composeStyles, styleOfGuide(t)) {
		for i, name := range []string{"empty", "drive", "drive"} {
			t.Logf("like %s, start %d", c.like, i+1)
			onDrive := name == "drive"
			isRestart := i == 2

			// Prepare the data directory, and the file of variables that one of the styles mounts.
			dir := e.dir + "/" + strings.ReplaceAll(c.like, " ", "") + name
			must.Succeed(t, os.MkdirAll(dir, 0o755))
			must.Succeed(t, os.WriteFile(dir+".env",
				[]byte("MINIO_ROOT_USER=minio\nMINIO_ROOT_PASSWORD=minio123\n"), 0o600))
			if onDrive && !isRestart {
				must.Succeed(t, os.CopyFS(dir, drive))
				// Without this directory, the drive looks as if MinIO had stopped long ago.
				must.Succeed(t, os.RemoveAll(dir+"/.minio.sys/tmp"))
			}

			// Start the container. The set-up runs in a second container that shares its network.
			e.run(sandboxed + names + key + "-d " +
				strings.NewReplacer("$DIR", dir, "$IMAGE", "ostor:minio").Replace(c.run))
			u := e.awaitHealth()
			u.keys = keys{"minio", "minio123"}
			if c.setUp != "" && !isRestart {
				beside := strings.NewReplacer("--name ostor", "--rm", "--network none", "--network container:ostor")
				e.run(beside.Replace(sandboxed) + "--entrypoint /bin/sh ostor:minio -ec '" + c.setUp + "'")
			}
			await(t, "the bucket", func() (string, bool) { return "", u.status("HEAD", "/box") != http.StatusNotFound })

			// The bucket must work, and so must the health check. On the drive that MinIO has
			// written, an old object must be public.
			if !isRestart {
				u.put("box", "one")
			}
			u.check("box", "one")
			e.run("docker exec ostor " + c.health)
			if got := u.status("GET", "/box/one"); (got == http.StatusOK) != c.public {
				t.Errorf("everybody gets %d for the new object, want success: %t", got, c.public)
			}
			if got := u.status("GET", "/audit/dir/blocks"); (got == http.StatusOK) != onDrive {
				t.Errorf("everybody gets %d for the public object of MinIO, want success: %t", got, onDrive)
			}
			e.remove()
		}
	}

	// Check the MinIO drive that the compose style "Supabase" has used: ostor must have added only
	// the directory .ostor.sys.
	contains(t, onHost(t, "ls", "-A", e.dir+"/Supabasedrive"), ".minio.sys\n.ostor.sys\naudit\nhistory\n")
}

// TestImageForMinIOAsAnyUser starts the image as MinIO's Helm chart does, with a user that the
// image does not know, a read-only root and a new volume.
func TestImageForMinIOAsAnyUser(t *testing.T) {
	begin(t)
	e := newEngine(t)
	e.run("docker load -i " + built(t, minioImageFile))
	for name, text := range map[string]string{"user": "minio\n", "password": "minio123\n",
		"env": "MINIO_ROOT_USER=minio\nMINIO_ROOT_PASSWORD=minio123\n"} {
		must.Succeed(t, os.WriteFile(e.dir+"/"+name, []byte(text), 0o644))
	}
	const (
		confined = sandboxed + "--user 1000:1000 --passwd=false -e HOME=/ --read-only --read-only-tmpfs=false " +
			"--cap-drop ALL "
		other = "-e MINIO_ROOT_USER=other -e MINIO_ROOT_PASSWORD=other-secret "
	)

	// The keys come from variables, from a file of variables, or from secret files. Both kinds of
	// files must win over the variables that the constant "other" sets.
	for _, run := range []string{
		minioRoot + "-v one:/export --entrypoint /bin/sh ostor:minio -ce '/usr/bin/docker-entrypoint.sh minio server " +
			"/export -S /etc/minio/certs/ --address :9000 --console-address :9001'",
		other + "-v $DIR/env:/config.env -v two:/data ostor:minio server /data",
		other + "-v $DIR/user:/run/secrets/access_key -v $DIR/password:/run/secrets/secret_key -v three:/data " +
			"ostor:minio server /data",
	} {
		t.Log(run)
		// The first container stores an object, and a second one must find it.
		for _, use := range []func(user, string, string){user.put, user.check} {
			e.run(confined + "-d " + strings.ReplaceAll(run, "$DIR", e.dir))
			u := e.awaitHealth()
			u.keys = keys{"minio", "minio123"}
			e.run("docker exec ostor sh -ec 'mc ready local; curl -f localhost:9000/minio/health/live; " +
				makeBox + "'")
			use(u, "box", "one")
			e.remove()
		}
	}

	// The image must report certificates that its user cannot read, instead of ignoring them.
	certs := e.dir + "/certs"
	must.Succeed(t, os.Mkdir(certs, 0o700))
	must.Succeed(t, harness.SelfSigned(certs+"/public.crt", certs+"/private.key", "DNS:localhost"))
	for _, certsDir := range []string{"/root/.minio/certs", "/.minio/certs"} {
		out, _ := e.try(confined + "--rm --timeout 60 -v " + certs + ":" + certsDir + " ostor:minio server /data")
		contains(t, out, certsDir+"/public.crt: permission denied")
	}
}

// status sends a request without a signature, and returns the status of the reply.
func (u user) status(method, path string) int {
	u.Helper()
	reply, err := harness.Request{Method: method, URL: "http://" + u.address + path}.Send(u.Context(), u.network)
	must.Succeed(u, err)
	return reply.Status
}
