// Command image writes a container image with the program ostor, without a container engine:
//
//	image [-minio] -arch ARCH -version VERSION -tags TAG,... -licences FILE -o FILE PROGRAM
//
// The file is an archive that `docker load`, `podman load` and `skopeo copy oci-archive:` read. The
// same program gives the same bytes. Times in the image come from SOURCE_DATE_EPOCH.
//
// The program runs as an unprivileged user. It writes only to the volume /data, and keeps its
// sockets in /dev/shm. Unlike /run and /tmp, that directory stays writable for any user when Docker
// or Kubernetes make the root file system read-only.
//
// With -minio it writes the image that replaces MinIO's. That image runs as root, because MinIO's
// existing volumes belong to root. Its new volumes are writable for any other user too.
package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

func main() {
	var i image
	flag.StringVar(&i.arch, "arch", "", "architecture, as Go names it")
	flag.StringVar(&i.version, "version", "", "of ostor")
	flag.BoolVar(&i.minio, "minio", false, "write the image that behaves like MinIO's")
	tags := flag.String("tags", "latest", "of the image, with commas between them")
	licences := flag.String("licences", "", "file with licence texts")
	out := flag.String("o", "", "file to write")
	flag.Parse()
	if flag.NArg() != 1 || i.arch == "" || i.version == "" || *licences == "" || *out == "" {
		flag.Usage()
		os.Exit(2)
	}
	i.tags = slices.Compact(strings.Split(*tags, ","))
	if err := i.write(*out, flag.Arg(0), *licences); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

type image struct {
	arch, version string
	tags          []string // all container engines load the last tag, but only Docker loads the others
	minio         bool
	created       time.Time
}

// user is the id of the user ostor, as contrib/ostor.sysusers defines it. Its group is 0, because
// some clusters run each container as a random user who is only in this group.
const user = 791

// commands are the other names of the program. Each is a link to ostor, and selects another
// command.
var commands = []string{"ostor-agentd", "ostor-cfgd", "ostor-configure-nginx", "ostor-ctl", "ostor-ns", "ostor-os",
	"ostor-s3-admin", "ostor-s3gw"}

// minioPrograms are the programs that compose files run in MinIO's image. Each is a link to ostor.
// The first two start the server, and cmd/internal/toolbox implements the others.
var minioPrograms = []string{"minio", "docker-entrypoint.sh", "bash", "cat", "curl", "mc", "mkdir", "sh", "sleep",
	"tail", "timeout"}

// minioDirs are the directories where compose files for MinIO often mount a volume. The image has
// them because a new volume gets the same owner as the image's directory on which it is mounted.
var minioDirs = []string{"bitnami/", "bitnami/minio/", "bitnami/minio/data/", "export/", "minio_data/", "mnt/",
	"mnt/data/", "storage/"}

// write writes the image to the file out. program and licences are the paths of files that go into
// the image.
func (i *image) write(out, program, licences string) error {
	epoch, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil {
		return fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
	}
	i.created = time.Unix(epoch, 0).UTC()
	files, err := i.files(program, licences)
	if err != nil {
		return err
	}

	// Pack the only layer. The configuration needs the hash of the layer before compression.
	var layer bytes.Buffer
	packed := gzip.NewWriter(&layer)
	sum := sha256.New()
	if err := errors.Join(i.archive(io.MultiWriter(packed, sum), files), packed.Close()); err != nil {
		return err
	}

	// Collect the files of the OCI layout. add stores a blob under its hash.
	blobs := []file{{name: "oci-layout", content: []byte(`{"imageLayoutVersion":"1.0.0"}`)}}
	add := func(mediaType string, content []byte) descriptor {
		d := descriptor{MediaType: mediaType, Size: len(content), Digest: digest(content)}
		blobs = append(blobs, file{name: d.path(), content: content})
		return d
	}
	layers := []descriptor{add("application/vnd.oci.image.layer.v1.tar+gzip", layer.Bytes())}
	config := add("application/vnd.oci.image.config.v1+json", i.config("sha256:"+hex.EncodeToString(sum.Sum(nil))))
	const manifestType = "application/vnd.oci.image.manifest.v1+json"
	manifest := add(manifestType, encode(object{
		"schemaVersion": 2, "mediaType": manifestType, "config": config, "layers": layers,
	}))
	manifest.Platform = object{"os": "linux", "architecture": i.arch}

	// Give index.json only one tag: Podman reads only one from there, and skopeo refuses an index
	// with several. Docker takes all tags from manifest.json.
	tag := i.tags[len(i.tags)-1]
	manifest.Annotations = map[string]string{"org.opencontainers.image.ref.name": tag,
		"io.containerd.image.name": "docker.io/library/ostor:" + tag}
	var names []string
	for _, tag := range i.tags {
		names = append(names, "ostor:"+tag)
	}
	blobs = append(blobs,
		file{name: "index.json", content: encode(object{"schemaVersion": 2,
			"mediaType": "application/vnd.oci.image.index.v1+json", "manifests": []descriptor{manifest}})},
		file{name: "manifest.json", content: encode([]object{{ // for docker before version 25
			"Config": config.path(), "RepoTags": names, "Layers": []string{layers[0].path()}}})})
	f, err := os.Create(out)
	if err != nil {
		return err
	}
	return errors.Join(i.archive(f, blobs), f.Close())
}

// config returns the configuration of the image. layer is the digest of its uncompressed layer.
func (i *image) config(layer string) []byte {
	env := []string{"PATH=/usr/bin", "OSTOR_MOUNT=/data", "OSTOR_LOCAL_DIR=/data/local",
		"OSTOR_RUN_DIR=/dev/shm/ostor", "OSTOR_LISTEN=0.0.0.0:9000"}
	config := object{
		"User": strconv.Itoa(user), "WorkingDir": "/data", "Env": env,
		"Entrypoint": []string{"/usr/bin/ostor"}, "Cmd": []string{"serve"},
		"ExposedPorts": object{"9000/tcp": object{}, "9001/tcp": object{}}, // S3 and the console
		"Volumes":      object{"/data": object{}},
		"Healthcheck": object{"Test": []string{"CMD", "/usr/bin/ostor", "health"}, "Interval": 30 * time.Second,
			"Timeout": 10 * time.Second, "StartPeriod": time.Minute},
		"Labels": object{"org.opencontainers.image.title": "ostor", "org.opencontainers.image.version": i.version,
			"org.opencontainers.image.licenses":    "Apache-2.0",
			"org.opencontainers.image.description": "S3-compatible object store in the files of one directory"},
	}
	if i.minio {
		config["User"] = "0"
		config["WorkingDir"] = "/"
		// Like MinIO's own image, this variant has no health check. With one, Swarm would kill the
		// container during a long import.
		delete(config, "Healthcheck")
	}
	return encode(object{"created": i.created, "os": "linux", "architecture": i.arch, "config": config,
		"rootfs": object{"type": "layers", "diff_ids": []string{layer}}})
}

// file is an entry of a tar archive. It is a symbolic link if it has a target, and a directory if
// it has neither target nor content.
type file struct {
	name, target string
	content      []byte
	mode         int64 // 0 means 0644 for a file, and 0755 for a directory
	uid          int
}

// files returns the files of the image, each after its directory.
func (i *image) files(program, licences string) ([]file, error) {
	binary, err := os.ReadFile(program)
	if err != nil {
		return nil, err
	}
	texts, err := os.ReadFile(licences)
	if err != nil {
		return nil, err
	}

	// Make the file with the certificate authorities that the program trusts.
	var roots bytes.Buffer
	for root := range bundle.Roots() {
		// Skip a root certificate that is trusted only with constraints, because a PEM file cannot
		// express them.
		if root.Constraint != nil {
			continue
		}
		if err := pem.Encode(&roots, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}); err != nil {
			return nil, err
		}
	}
	users := fmt.Sprintf("root:x:0:0::/:/sbin/nologin\nostor:x:%d:0::/data:/sbin/nologin\n", user)
	volumeMode := int64(0o770)
	if i.minio {
		volumeMode = 0o777 // a compose file may run the container as any user and group
	}
	list := []file{
		{name: "backup/", mode: volumeMode, uid: user}, // for a volume with the backups
		{name: "data/", mode: volumeMode, uid: user},
		{name: "etc/"}, {name: "etc/ssl/"}, {name: "etc/ssl/certs/"},
		{name: "usr/"}, {name: "usr/bin/"}, {name: "usr/share/"}, {name: "usr/share/doc/"},
		{name: "usr/share/doc/ostor/"},
		{name: "etc/passwd", content: []byte(users)},
		{name: "etc/group", content: []byte("root:x:0:\n")},
		{name: "etc/ssl/certs/ca-certificates.crt", content: roots.Bytes()},
		{name: "usr/share/doc/ostor/copyright", content: texts},
		{name: "usr/bin/ostor", content: binary, mode: 0o755},
		{name: "bin", target: "usr/bin"},
	}
	if i.minio {
		list = append(list, file{name: "opt/"}, file{name: "opt/bin/"},
			file{name: "opt/bin/minio", target: "/usr/bin/ostor"},
			file{name: "root/"}, // readable, so that any user can see whether a certificate is mounted there
			file{name: "tmp/", mode: 0o1777})
	}
	for _, name := range minioDirs {
		list = append(list, file{name: name, mode: volumeMode, uid: user})
	}
	for _, name := range slices.Concat(commands, minioPrograms) {
		list = append(list, file{name: "usr/bin/" + name, target: "ostor"})
	}
	return list, nil
}

// archive writes files as a tar archive.
func (i *image) archive(w io.Writer, files []file) error {
	t := tar.NewWriter(w)
	for _, f := range files {
		h := tar.Header{Name: f.name, Linkname: f.target, Size: int64(len(f.content)), Mode: f.mode, Uid: f.uid,
			ModTime: i.created, Format: tar.FormatPAX}
		switch {
		case f.target != "":
			h.Typeflag = tar.TypeSymlink
			h.Mode = 0o777
		case f.content == nil:
			h.Typeflag = tar.TypeDir
			if h.Mode == 0 {
				h.Mode = 0o755
			}
		default:
			h.Typeflag = tar.TypeReg
			if h.Mode == 0 {
				h.Mode = 0o644
			}
		}
		if err := t.WriteHeader(&h); err != nil {
			return err
		}
		if _, err := t.Write(f.content); err != nil {
			return err
		}
	}
	return t.Close()
}

type object map[string]any

// descriptor is OCI's reference to a blob.
type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int               `json:"size"`
	Platform    object            `json:"platform,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

func (d *descriptor) path() string { return "blobs/sha256/" + d.Digest[len("sha256:"):] }

func digest(content []byte) string {
	sum := sha256.Sum256(content)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// encode returns the JSON of a value. The keys of maps are sorted, so the same value gives the same
// bytes.
func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot happen with the types of this file
	}
	return b
}
