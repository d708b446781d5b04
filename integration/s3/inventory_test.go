package s3

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/gateway"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// inventory is an S3 inventory report: its manifest, and the rows of the CSV files that the
// manifest lists.
type inventory struct {
	Source string `json:"sourceBucket"`
	Target string `json:"destinationBucket"`
	Schema string `json:"fileSchema"`
	Files  []struct {
		Key  string
		Size int
		MD5  string `json:"MD5checksum"`
	}
	rows []map[string]string
}

// readInventory returns the first complete inventory report below a prefix, or nil if there is
// none. It verifies the checksums of the manifest and of each file.
func (s *site) readInventory(client *s3.Client, bucket, prefix string) *inventory {
	s.t.Helper()
	ctx := s.t.Context()
	get := func(key string) []byte {
		got, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
		must.Succeed(s.t, err)
		b, err := io.ReadAll(got.Body)
		must.Succeed(s.t, err)
		return b
	}

	// The file manifest.checksum marks a report as complete.
	list, err := client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix})
	must.Succeed(s.t, err)
	at := slices.IndexFunc(list.Contents, func(o types.Object) bool {
		return strings.HasSuffix(*o.Key, "/manifest.checksum")
	})
	if at < 0 {
		return nil
	}
	folder := strings.TrimSuffix(*list.Contents[at].Key, "manifest.checksum")
	text := get(folder + "manifest.json")
	checksum := string(get(folder + "manifest.checksum"))
	if want := strings.Trim(etagOf(string(text)), `"`); checksum != want {
		s.t.Errorf("the checksum of the manifest is %q, want %q", checksum, want)
	}
	found := new(inventory)
	must.Succeed(s.t, json.Unmarshal(text, found))
	columns := strings.Split(found.Schema, ", ")
	for _, f := range found.Files {
		body := get(f.Key)
		if len(body) != f.Size || strings.Trim(etagOf(string(body)), `"`) != f.MD5 {
			s.t.Errorf("%s has %d bytes, the manifest says %d, or another MD5", f.Key, len(body), f.Size)
		}
		r, err := gzip.NewReader(bytes.NewReader(body))
		must.Succeed(s.t, err)
		rows, err := csv.NewReader(r).ReadAll()
		must.Succeed(s.t, err)
		for _, fields := range rows {
			row := map[string]string{}
			for i, name := range columns {
				row[name] = fields[i]
			}
			found.rows = append(found.rows, row)
		}
	}
	return found
}

// TestInventory configures inventories with the AWS SDK, and checks the lists that they produce.
// Two gateways compete for the work, and the test shortens a day to about four minutes.
func TestInventory(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 2)
	ctx := t.Context()
	client := s.aws()
	for _, name := range []string{"source", "lists", "closed"} {
		s.bucket(name)
	}
	source := aws.String("source")
	_, err := client.PutBucketVersioning(ctx, &s3.PutBucketVersioningInput{Bucket: source,
		VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled}})
	must.Succeed(t, err)
	const special = `dir/a "b",c+ü`
	put := func(in s3.PutObjectInput) string {
		in.Bucket = source
		in.Body = strings.NewReader("12345")
		out, err := client.PutObject(ctx, &in)
		must.Succeed(t, err)
		return aws.ToString(out.VersionId)
	}
	old := put(s3.PutObjectInput{Key: aws.String("dir/plain")})
	put(s3.PutObjectInput{Key: aws.String("dir/plain"), ACL: types.ObjectCannedACLPublicRead})
	put(s3.PutObjectInput{Key: aws.String(special), ServerSideEncryption: types.ServerSideEncryptionAes256,
		Tagging: aws.String("a=b")})
	put(s3.PutObjectInput{Key: aws.String("gone")})
	_, err = client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: source, Key: aws.String("gone")})
	must.Succeed(t, err)

	// Only the bucket "lists" allows S3 to write reports into it. The bucket "closed" does not.
	_, err = client.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: aws.String("lists"), Policy: aws.String(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"s3.amazonaws.com"},
		"Action":"s3:PutObject","Resource":"arn:aws:s3:::lists/*","Condition":{
		"ArnLike":{"aws:SourceArn":"arn:aws:s3:::source"},"StringEquals":{"aws:SourceAccount":"` +
			s.alice.ID.String() + `","s3:x-amz-acl":"bucket-owner-full-control"}}}]}`)})
	must.Succeed(t, err)
	configure := func(id, target string, versions types.InventoryIncludedObjectVersions, prefix string,
		fields ...types.InventoryOptionalField) {
		c := &types.InventoryConfiguration{
			Id: &id, IsEnabled: aws.Bool(true), IncludedObjectVersions: versions, OptionalFields: fields,
			Schedule: &types.InventorySchedule{Frequency: types.InventoryFrequencyDaily},
			Destination: &types.InventoryDestination{S3BucketDestination: &types.InventoryS3BucketDestination{
				Bucket: aws.String("arn:aws:s3:::" + target), Format: types.InventoryFormatCsv,
				Prefix:     aws.String("inv"),
				Encryption: &types.InventoryEncryption{SSEKMS: &types.SSEKMS{KeyId: aws.String("finance")}}}},
		}
		if prefix != "" {
			c.Filter = &types.InventoryFilter{Prefix: &prefix}
		}
		_, err := client.PutBucketInventoryConfiguration(ctx, &s3.PutBucketInventoryConfigurationInput{Bucket: source,
			Id: &id, InventoryConfiguration: c})
		must.Succeed(t, err)
	}
	// This rule gives the tagged object an expiration date, which is a column of the report.
	_, err = client.PutBucketLifecycleConfiguration(ctx, &s3.PutBucketLifecycleConfigurationInput{Bucket: source,
		LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
			Status: types.ExpirationStatusEnabled, ID: aws.String("x"),
			Expiration: &types.LifecycleExpiration{Date: aws.Time(time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC))},
			Filter:     &types.LifecycleRuleFilter{Tag: &types.Tag{Key: aws.String("a"), Value: aws.String("b")}}}}}})
	must.Succeed(t, err)
	all := types.InventoryOptionalField("").Values()
	configure("all", "lists", types.InventoryIncludedObjectVersionsAll, "", all...)
	configure("current", "lists", types.InventoryIncludedObjectVersionsCurrent, "dir/")
	configure("refused", "closed", types.InventoryIncludedObjectVersionsCurrent, "")
	// Add so many configurations that they do not fit into the bucket's record.
	for i := range 60 {
		configure(fmt.Sprint("unused", i), "closed", types.InventoryIncludedObjectVersionsCurrent, filled(i, "p", 1024))
	}

	// Choose a length of a day, about four minutes, that divides the time since 1970, so that a day
	// has just begun. If the next day began during the test, its inventory could overwrite a
	// manifest that is being read, because folders are named by the minute.
	now := time.Duration(time.Now().UnixNano())
	day := now / (now / (4 * time.Minute))
	for range 2 {
		s.with(gateway.Options{KMS: s.kms, LifecycleDay: func() time.Duration { return day }}).withJobs()
	}
	// Wait for the inventory "current". The gateway writes it after the inventory "all".
	var current *inventory
	harness.Within(time.Minute).Until(t, "an inventory", func() bool {
		current = s.readInventory(client, "lists", "inv/source/current/")
		return current != nil
	})
	if current.Schema != "Bucket, Key" || current.Target != "arn:aws:s3:::lists" || len(current.rows) != 2 {
		t.Errorf("the inventory of the current objects below dir/ is %+v", current)
	}

	// The report of all versions has four versions and a delete marker. It has five fixed columns,
	// and all optional ones.
	found := s.readInventory(client, "lists", "inv/source/all/")
	if found == nil || len(found.rows) != 5 || len(found.rows[0]) != 5+len(all) {
		t.Fatalf("the inventory of all versions is %+v", found)
	}
	row := func(key, latest string) map[string]string {
		i := slices.IndexFunc(found.rows, func(r map[string]string) bool {
			name, err := url.PathUnescape(r["Key"])
			must.Succeed(t, err)
			return name == key && r["IsLatest"] == latest
		})
		if i < 0 {
			t.Fatalf("no row for %q: %v", key, found.rows)
		}
		return found.rows[i]
	}
	for _, want := range []struct{ key, latest, column, value string }{
		{"dir/plain", "false", "VersionId", old},
		{"dir/plain", "true", "Bucket", "source"},
		{"dir/plain", "true", "Size", "5"},
		{"dir/plain", "true", "ETag", strings.Trim(etagOf("12345"), `"`)},
		{"dir/plain", "true", "StorageClass", "STANDARD"},
		{"dir/plain", "true", "IsMultipartUploaded", "false"},
		{"dir/plain", "true", "EncryptionStatus", "NOT-SSE"},
		{"dir/plain", "true", "ChecksumAlgorithm", "CRC32"},
		{"dir/plain", "true", "ObjectOwner", s.alice.ID.String()},
		{"dir/plain", "true", "LifecycleExpirationDate", ""},
		{special, "true", "LifecycleExpirationDate", "2100-01-01T00:00:00.000Z"},
		{special, "true", "EncryptionStatus", "SSE-S3"},
		{"gone", "true", "IsDeleteMarker", "true"},
		{"gone", "true", "Size", ""},
		{"gone", "false", "IsDeleteMarker", "false"},
	} {
		if got := row(want.key, want.latest)[want.column]; got != want.value {
			t.Errorf("%s of %q is %q, want %q", want.column, want.key, got, want.value)
		}
	}
	list, err := base64.StdEncoding.DecodeString(row("dir/plain", "true")["ObjectAccessControlList"])
	must.Succeed(t, err)
	if !strings.Contains(string(list), `"uri":"http://acs.amazonaws.com/groups/global/AllUsers"`) {
		t.Errorf("the ACL is %s", list)
	}
	closed, err := client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: aws.String("closed")})
	must.Succeed(t, err)
	if len(closed.Contents) != 0 {
		t.Errorf("a bucket that does not allow it got %d objects", len(closed.Contents))
	}
}
