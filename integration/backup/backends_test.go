//go:build linux

package backup

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/stores"
	"ostor/internal/testkit/must"
)

// roundTrip makes two snapshots of a new store, destroys its host, and restores each snapshot on a
// new host. Then it backs up the restored store to the same repository, prunes, and restores once
// more. It returns the host of that last restore.
func roundTrip(t *testing.T, repo repository) *host {
	// Make two snapshots. The first has an unfinished upload, and the second follows three changes.
	// One more write comes after both snapshots, so no restore may bring it back.
	h := newHost(t).serve("--ns", "2", "--os", "2")
	h.fill()
	complete := h.upload("photos/unfinished", content("part", 300_000))
	first := h.backUp(repo)
	atFirst := h.view()
	h.delete("photos/holiday/small")
	h.put("photos/holiday/tiny", content("grown", 20_000))
	h.put("ledger/hidden", "visible")
	h.backUp(repo)
	atSecond := h.view()
	h.put("photos/too-late", "x")
	h.lose()

	// Restore each snapshot with other numbers of servers than the lost store had. The ids of name
	// servers begin with 08.
	h.restores(atFirst, repo, "--at", first.Time, "--ns", "1", "--os", "3")
	h = h.restored(repo, "--ns", "3", "--os", "1")
	h.shows(atSecond)
	if servers, _ := filepath.Glob(h.Dir + "/services/08*"); len(servers) != 3 {
		t.Errorf("the restored store has the name servers %v, want 3", servers)
	}

	// On the restored store, the upload can be completed, and the deleted object can be brought
	// back from the first snapshot.
	complete(h.client)
	h.run(h.bucketCommand(repo, "photos/holiday/small", "--at", first.Time))
	h.wantContent("photos/holiday/small", content("small", 5000))

	// The restored store continues the repository. With --backup-keep, a backup prunes older
	// snapshots.
	if third := h.backUp(repo); third.Written > first.Written/4 {
		t.Errorf("the backup of the restored store writes its contents again: %+v after %+v", third, first)
	}
	if pruning := h.backUp(repo, "--backup-keep", now()); pruning.Removed < 2 ||
		slices.Contains(h.snapshots(repo), first.Time) {
		t.Errorf("after %+v the snapshots are %v", pruning, h.snapshots(repo))
	}
	h.run(h.verifyCommand(repo))
	last := h.restored(repo)
	last.shows(h.view())
	return last
}

// now returns the present time in the form that flags such as --backup-keep take.
func now() string { return time.Now().UTC().Format(time.RFC3339Nano) }

// TestBackupToEncryptedDirectory checks a backup and restore through an encrypted repository, whose
// passphrase can come from a file or a variable. No file of the repository may reveal a name,
// contents or a key.
func TestBackupToEncryptedDirectory(t *testing.T) {
	begin(t)
	repo := newDirectory(t)
	keyFile := filepath.Join(t.TempDir(), "key")
	harness.WriteFile(t, keyFile, passphrase+"\n")
	h := roundTrip(t, repo.withFlags("--backup-key-file", keyFile))
	h.run(h.verifyCommand(repo.withPassphrase(passphrase)))

	clusterKey, err := os.ReadFile(h.Dir + "/control/cluster.key")
	must.Succeed(t, err)
	for name, text := range filesOf(t, repo.name) {
		for _, secret := range []string{"photos", "holiday", content("large", 32), h.Keys.AccessKey, h.Keys.SecretKey,
			string(clusterKey), base64.StdEncoding.EncodeToString(clusterKey), passphrase} {
			if strings.Contains(name+text, secret) {
				t.Errorf("%s reveals %q", name, secret)
			}
		}
	}
}

const passphrase = "correct horse battery staple"

// TestBackupToLockedBucket backs up to a bucket with object lock in a second ostor. The versions in
// that bucket must show that no file of the repository was written twice.
func TestBackupToLockedBucket(t *testing.T) {
	begin(t)
	vault := newHost(t).serve()
	vault.put("vault", "", "X-Amz-Bucket-Object-Lock-Enabled: true")
	vault.put("vault?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"+
		"<DefaultRetention><Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
	roundTrip(t, vault.byProfile("s3://vault/site one"))

	const pageSize = 1000
	listing, err := harness.ListAll(t.Context(), vault.SDK(), "vault", pageSize)
	must.Succeed(t, err)
	for key, e := range listing {
		if len(e.Versions) > 1 || len(e.Uploads) > 0 || !strings.HasPrefix(key, "site one/") {
			t.Errorf("the bucket has %s with %d versions and %d uploads", key, len(e.Versions), len(e.Uploads))
		}
	}
}

// TestBackupToOtherStores checks backups and restores with a repository on MinIO, and one on
// Garage.
func TestBackupToOtherStores(t *testing.T) {
	minio := os.Getenv("OSTOR_MINIO")
	others := os.Getenv("OSTOR_STORES")
	if minio == "" || others == "" {
		t.Skip("needs MinIO and Garage: run `make migration`")
	}
	newSite := func(t *testing.T, region string) (stores.Site, client) {
		s := stores.Site{Dir: t.TempDir(), Address: harness.FreeAddress(t), Keys: stores.GarageKeys}
		return s, client{T: t, s3: new(rig.NewClient(t, "http://"+s.Address, s.Keys)), region: region}
	}
	t.Run("minio", func(t *testing.T) {
		t.Parallel()
		const defaultRegion = ""
		s, c := newSite(t, defaultRegion)
		cmd := s.MinIO(t.Context(), filepath.Join(minio, "minio"))
		cmd.Env = append(cmd.Env, "MINIO_CI_CD=on")
		harness.Start(t, cmd, syscall.SIGKILL)

		// Wait until MinIO is healthy and lists its buckets.
		c.await(200, "GET", "minio/health/cluster")
		c.await(200, "GET", "")
		c.put("vault", "", "X-Amz-Bucket-Object-Lock-Enabled: true")
		roundTrip(t, c.byVariables("s3://vault"))
	})
	t.Run("garage", func(t *testing.T) {
		t.Parallel()
		s, c := newSite(t, "garage")
		cmd, err := s.Garage(t.Context(), filepath.Join(others, "garage"), c.region, "sqlite")
		must.Succeed(t, err)
		must.Succeed(t, s.SetUpGarage(t.Context(), harness.Start(t, cmd, syscall.SIGKILL)))
		c.await(200, "PUT", "vault")
		roundTrip(t, c.byProfile("s3://vault/ostor/site/").withPassphrase(passphrase))
	})
}

// byProfile returns a repository on the client's server. Commands get the endpoint and the keys
// from an AWS profile.
func (c client) byProfile(name string) repository {
	file := filepath.Join(c.TempDir(), "config")
	const profile = "[profile vault]\nendpoint_url = %s\nregion = %s\n" +
		"aws_access_key_id = %s\naws_secret_access_key = %s\n"
	region := cmp.Or(c.region, "us-east-1")
	harness.WriteFile(c.T, file, fmt.Sprintf(profile, c.s3.Endpoint, region, c.s3.Keys.AccessKey, c.s3.Keys.SecretKey))
	return c.repository(name).withFlags("--backup-profile", "vault").withEnv("AWS_CONFIG_FILE=" + file)
}

// byVariables returns a repository on the client's server. Commands get the endpoint and the keys
// from the AWS environment variables.
func (c client) byVariables(name string) repository {
	return c.repository(name).withEnv("AWS_ENDPOINT_URL="+c.s3.Endpoint, "AWS_ACCESS_KEY_ID="+c.s3.Keys.AccessKey,
		"AWS_SECRET_ACCESS_KEY="+c.s3.Keys.SecretKey)
}

// repository returns a repository whose commands use a local HTTPS proxy that refuses every
// request. So a command that ignores its endpoint cannot reach the real AWS.
func (c client) repository(name string) repository {
	proxy := httptest.NewServer(http.NotFoundHandler())
	c.Cleanup(proxy.Close)
	return repository{name: name, env: []string{"HTTPS_PROXY=" + proxy.URL, "NO_PROXY=127.0.0.1"}}
}
