//go:build linux

package e2e

import (
	"bytes"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// TestLongCopies lets the file system hang during a copy, for longer than the clients' read
// timeout. Afterwards the copy either succeeds, or finds the disk full. Each client must still
// learn which of these has happened.
func TestLongCopies(t *testing.T) {
	t.Parallel()
	for name, full := range map[string]bool{"success": false, "full disk": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store, simulator := newStoreOnFUSE(t)
			store.Flags = []string{"--console", "none"}
			store.Serve()
			stopAtEnd(t, store.Server)
			s := remoteOf(store)
			client := harness.SDK(s.endpoint, s.keys())
			newSDK(s).makeBucket(t, "box")
			_, err := client.PutObject(t.Context(), &s3.PutObjectInput{
				Bucket: aws.String("box"),
				Key:    aws.String("source"),
				Body:   bytes.NewReader(make([]byte, 2<<20)),
				// Encrypt the source, so that a copy must write the bytes again.
				ServerSideEncryption: "AES256",
			})
			must.Succeed(t, err)
			copiers := shortTimeoutCopiers(t, s)

			// Let all writes to the pool files hang, and start a copy with each client.
			simulator.Ctl("fail --host 0 --ops write --name pool-* --stuck hang")
			var copies sync.WaitGroup
			for key, copyTo := range copiers {
				copies.Go(func() {
					err := copyTo(key)
					head := &s3.HeadObjectInput{Bucket: aws.String("box"), Key: &key}
					_, missing := client.HeadObject(t.Context(), head)
					// On a full disk, the client must get an error and the copy must not exist.
					// Otherwise neither call may fail.
					if (err != nil) != full || (missing != nil) != full {
						t.Errorf("%s reports %v, and HeadObject %v; want errors: %t", key, err, missing, full)
					}
				})
			}

			// Wait well beyond the clients' timeout. Then let the hanging writes go on.
			time.Sleep(2 * silenceLimit)
			simulator.Ctl("clear --host all")
			if full {
				simulator.Ctl("fail --host 0 --ops write,allocate,create --name pool-* --errno ENOSPC")
			}
			simulator.Ctl("release --host all")
			copies.Wait()
			simulator.Ctl("clear --host all")
		})
	}
}

// silenceLimit is the read timeout of the clients: how long they wait for the next byte.
const silenceLimit = 20 * time.Second

// shortTimeoutCopiers returns a function for each real client, which copies box/source to a key.
// The command-line clients get silenceLimit as their timeout, and the two Go libraries keep their
// defaults. The AWS CLI does not retry.
func shortTimeoutCopiers(t *testing.T, s *remote) map[string]func(key string) error {
	// The command-line clients take the limit as a number of seconds, so remove the unit.
	limit := strings.TrimSuffix(silenceLimit.String(), "s")
	run := func(name string, args ...string) error {
		_, err := s.try(t, name, args...)
		return err
	}
	cli := func(endpoint string) func(string) error {
		return func(key string) error {
			return run("env", "AWS_MAX_ATTEMPTS=1", "aws", "--endpoint-url", endpoint, "--cli-read-timeout", limit,
				"s3api", "copy-object", "--copy-source", "box/source", "--bucket", "box", "--key", key)
		}
	}
	// For the host name localhost, this nginx passes all requests to S3.
	port, _ := startProxy(t, s.endpoint, s.endpoint)
	s3cmdConf := newS3cmd(t, s).conf
	conf, err := os.ReadFile(s3cmdConf)
	must.Succeed(t, err)
	writeClientFile(t, s3cmdConf, string(conf)+"socket_timeout = "+limit+"\n")
	rcloneConf := newRclone(t, s).conf
	minioGo := newMinio(t, s).c
	return map[string]func(string) error{
		"aws":              cli(s.endpoint),
		"aws-behind-nginx": cli("http://localhost:" + port),
		"s3cmd": func(key string) error {
			return run("s3cmd", "-c", s3cmdConf, "cp", "s3://box/source", "s3://box/"+key)
		},
		"rclone": func(key string) error {
			return run("rclone", "--config", rcloneConf, "--retries", "1", "--low-level-retries", "1", "--timeout",
				limit+"s", "copyto", "o:box/source", "o:box/"+key)
		},
		"go": func(key string) error {
			_, err := harness.SDK(s.endpoint, s.keys()).CopyObject(t.Context(),
				&s3.CopyObjectInput{CopySource: aws.String("box/source"), Bucket: aws.String("box"), Key: &key})
			return err
		},
		"minio-go": func(key string) error {
			_, err := minioGo.CopyObject(t.Context(), minio.CopyDestOptions{Bucket: "box", Object: key},
				minio.CopySrcOptions{Bucket: "box", Object: "source"})
			return err
		},
	}
}
