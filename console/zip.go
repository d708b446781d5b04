package console

import (
	"archive/zip"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// zipPart is how much of an object is in memory at a time.
const zipPart = 4 << 20

// downloadFolder sends everything in a folder as a ZIP file, while it reads the objects.
func (v *visit) downloadFolder() error {
	prefix := v.r.URL.Query().Get("prefix")
	pages := awss3.NewListObjectsV2Paginator(v.s3(), &awss3.ListObjectsV2Input{Bucket: aws.String(v.bucket()),
		Prefix: &prefix, EncodingType: types.EncodingTypeUrl})
	page, err := pages.NextPage(v.r.Context())
	if err != nil {
		return err
	}
	folder := strings.TrimSuffix(prefix, "/")
	name := path.Base(folder)
	if folder == "" {
		name = v.bucket()
	}
	v.w.Header().Set("Content-Type", "application/zip")
	v.w.Header().Set("Content-Disposition",
		mime.FormatMediaType("attachment", map[string]string{"filename": name + ".zip"}))
	z := zip.NewWriter(v.w)
	for {
		for i := range page.Contents {
			if err := v.addToZip(z, &page.Contents[i], prefix, name); err != nil {
				v.abortDownload(err)
			}
		}
		if !pages.HasMorePages() {
			break
		}
		if page, err = pages.NextPage(v.r.Context()); err != nil {
			v.abortDownload(err)
		}
	}
	if err := z.Close(); err != nil {
		v.abortDownload(err)
	}
	return nil
}

// abortDownload ends the connection, so that the browser does not take a part for the whole file.
func (v *visit) abortDownload(err error) {
	if v.r.Context().Err() == nil {
		v.Logger.Warn("the download of a folder ended early", "bucket", v.bucket(), "error", err)
	}
	panic(http.ErrAbortHandler)
}

// addToZip adds an object to the ZIP file. Every part is of the same version of it.
func (v *visit) addToZip(z *zip.Writer, o *types.Object, prefix, folder string) error {
	key := decoded(o.Key)
	w, err := z.CreateHeader(&zip.FileHeader{Name: nameInZip(folder + "/" + strings.TrimPrefix(key, prefix)),
		Modified: aws.ToTime(o.LastModified), Method: zip.Store})
	if err != nil {
		return err
	}
	for at, size := int64(0), aws.ToInt64(o.Size); at < size; at += zipPart {
		part, err := v.s3().GetObject(v.r.Context(), &awss3.GetObjectInput{Bucket: aws.String(v.bucket()), Key: &key,
			IfMatch: o.ETag, Range: aws.String(fmt.Sprintf("bytes=%d-%d", at, at+zipPart-1))})
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		n, err := io.Copy(w, part.Body)
		if err = errors.Join(err, part.Body.Close()); err != nil {
			return err
		}
		if n != min(zipPart, size-at) {
			return fmt.Errorf("%s: got %d bytes at %d", key, n, at)
		}
	}
	return nil
}

// nameInZip returns a name that stays in the folder where somebody unpacks it. Keys may have any
// parts, also "..".
func nameInZip(name string) string {
	parts := strings.Split(strings.ReplaceAll(name, `\`, "_"), "/")
	for i, p := range parts {
		if p == ".." || p == "." || p == "" && i < len(parts)-1 {
			parts[i] = "_"
		}
	}
	return strings.Join(parts, "/")
}
