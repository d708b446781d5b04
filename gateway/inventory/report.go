package inventory

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"ostor/internal/cluster"
)

// fileBytes is the size of a compressed file after which the next one begins. Each file is in
// memory while it is written.
const fileBytes = 16 << 20

// Writer stores the objects of an inventory.
type Writer interface {
	// Put stores a file of the inventory of the bucket "source" in the destination bucket that the
	// configuration c names. It returns an error when the policy of that bucket does not allow it.
	Put(ctx context.Context, source *cluster.Bucket, c *Configuration, key, contentType string, body []byte) error
}

// Lister reads the objects of a bucket.
type Lister interface {
	// Objects returns the next page of the objects with a prefix, in order. The page follows the
	// entry "after", or is the first if that is nil. If "all" is set, the page includes old
	// versions and delete markers. At the end the page is empty.
	Objects(ctx context.Context, bucket cluster.BucketID, prefix string, after *cluster.Entry, all bool) (
		[]*cluster.Entry, error)
	// Expires returns when a lifecycle rule removes a current object, the zero time for never.
	Expires(ctx context.Context, b *cluster.Bucket, e *cluster.Entry) (time.Time, error)
}

// report is one inventory that is being written.
type report struct {
	source  *cluster.Bucket
	config  *Configuration
	columns []column
	folder  string // the prefix of this inventory's keys in the target bucket
	from    Lister
	to      Writer
	limit   int // the size at which a new file begins; fileBytes except in tests

	buffer bytes.Buffer
	rows   *gzip.Writer
	files  []file
}

// file is a finished file, as the manifest names it.
type file struct {
	Key  string `json:"key"`
	Size int    `json:"size"`
	MD5  string `json:"MD5checksum"`
}

// manifest is the document manifest.json, with which every inventory ends.
type manifest struct {
	Source  string `json:"sourceBucket"`
	Target  string `json:"destinationBucket"`
	Version string `json:"version"`
	Created string `json:"creationTimestamp"`
	Format  string `json:"fileFormat"`
	Schema  string `json:"fileSchema"`
	Files   []file `json:"files"`
}

// newReport begins the inventory of the bucket source, with the columns that c asks for.
func newReport(source *cluster.Bucket, c *Configuration, from Lister, to Writer) *report {
	r := &report{source: source, config: c, from: from, to: to, limit: fileBytes,
		folder: source.Name + "/" + c.ID + "/"}
	if p := c.Destination.Prefix; p != "" {
		r.folder = strings.TrimSuffix(p, "/") + "/" + r.folder
	}
	// Leave out the optional columns that c does not ask for. Leave out the columns about versions
	// too, unless the inventory lists all versions.
	for _, f := range columns {
		if f.optional && !slices.Contains(c.Fields, f.name) {
			continue
		}
		if f.versions && c.Versions != allVersions {
			continue
		}
		r.columns = append(r.columns, f)
	}
	r.rows = gzip.NewWriter(&r.buffer)
	return r
}

// add adds a CSV row for each object, and stores the current file once it is large enough.
func (r *report) add(ctx context.Context, objects []*cluster.Entry) error {
	var line []byte
	for _, e := range objects {
		about := row{bucket: r.source.Name, Entry: e}
		if e.Latest && !e.DeleteMarker && slices.Contains(r.config.Fields, expirationDate) {
			var err error
			about.expires, err = r.from.Expires(ctx, r.source, e)
			if err != nil {
				// Wrapping errPass ends the pass, so that the next pass tries this bucket again.
				return fmt.Errorf("%w: %w", errPass, err)
			}
		}
		line = line[:0]
		for i := range r.columns {
			if i > 0 {
				line = append(line, ',')
			}
			line = append(line, '"')
			line = append(line, r.columns[i].value(&about)...) // no value has a quote or a line break
			line = append(line, '"')
		}
		if _, err := r.rows.Write(append(line, '\n')); err != nil {
			return err
		}
	}
	if r.buffer.Len() < r.limit {
		return nil
	}
	return r.endFile(ctx)
}

// endFile stores the rows since the last file as a new file, whose name looks like a UUID.
func (r *report) endFile(ctx context.Context) error {
	if err := r.rows.Close(); err != nil {
		return err
	}
	body := r.buffer.Bytes()
	id := cluster.NewObjectID()
	f := file{Key: fmt.Sprintf("%sdata/%x-%x-%x-%x-%x.csv.gz", r.folder, id[:4], id[4:6], id[6:8], id[8:10], id[10:]),
		Size: len(body), MD5: sum(body)}
	if err := r.to.Put(ctx, r.source, r.config, f.Key, "application/x-gzip", body); err != nil {
		return err
	}
	r.files = append(r.files, f)
	r.buffer.Reset()
	r.rows.Reset(&r.buffer)
	return nil
}

// end stores the last file and the manifest. The manifest's checksum is stored last, and shows
// readers that the inventory is complete.
func (r *report) end(ctx context.Context, now time.Time) error {
	if err := r.endFile(ctx); err != nil {
		return err
	}
	names := make([]string, len(r.columns))
	for i := range r.columns {
		names[i] = r.columns[i].name
	}
	var links strings.Builder // the content of symlink.txt, from which Apache Hive learns the files
	for i := range r.files {
		fmt.Fprintf(&links, "s3://%s/%s\n", r.config.Target(), r.files[i].Key)
	}
	const manifestVersion = "2016-11-30"
	text, err := json.MarshalIndent(manifest{r.source.Name, r.config.Destination.Bucket, manifestVersion,
		fmt.Sprint(now.UnixMilli()), r.config.Destination.Format, strings.Join(names, ", "), r.files}, "", "  ")
	if err != nil {
		return err
	}
	folder := r.folder + now.UTC().Format("2006-01-02T15-04Z/")
	for _, o := range []struct{ key, contentType, body string }{
		{r.folder + now.UTC().Format("hive/dt=2006-01-02-15-04/symlink.txt"), "text/plain", links.String()},
		{folder + "manifest.json", "application/json", string(text)},
		{folder + "manifest.checksum", "text/plain", sum(text)},
	} {
		if err := r.to.Put(ctx, r.source, r.config, o.key, o.contentType, []byte(o.body)); err != nil {
			return err
		}
	}
	return nil
}

// sum returns the MD5 of b in hexadecimal.
func sum(b []byte) string {
	s := md5.Sum(b)
	return hex.EncodeToString(s[:])
}
