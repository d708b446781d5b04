package toolbox

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/text/mediatype"
)

// upload is a run of cp or mirror.
type upload struct {
	*server
	alias, bucket, key string
	isFolder           bool // the destination key ends with a slash, or has objects below it
	header             http.Header

	// onlyChanges means that a file is uploaded only if its object is missing or differs, as in the
	// command "mirror".
	onlyChanges bool
	overwrite   bool // replace objects that differ from their files; used only with onlyChanges
	files       int  // how many files were found
}

// copy uploads files, and with --recursive directories. It continues with the next source after an
// error.
func (r *mcRun) copy(ctx context.Context, args []string) error {
	sources := args[:len(args)-1]
	target := args[len(args)-1]
	u, err := r.newUpload(ctx, sources, target)
	if err != nil {
		return err
	}
	if len(sources) > 1 && !u.isFolder {
		return fault.New(fault.Invalid, "several sources need a folder as target: end %q with a slash", target)
	}
	for _, source := range sources {
		key := u.key
		// As in rsync, DIR/ stands for the content of the directory, so its name is not added to
		// the key.
		isIntoFolder := u.isFolder || r.recursive
		if isIntoFolder && !strings.HasSuffix(source, "/") {
			abs, _ := filepath.Abs(source)
			key += "/" + filepath.Base(abs)
		}
		switch st, statErr := os.Stat(source); {
		case statErr != nil:
			err = errors.Join(err, statErr)
		case st.Mode().IsRegular():
			err = errors.Join(err, u.file(ctx, source, key))
		case !st.IsDir():
			err = errors.Join(err, fault.New(fault.Invalid, "%q is not a regular file", source))
		case r.recursive:
			err = errors.Join(err, u.tree(ctx, source, key))
		default:
			err = errors.Join(err, fault.New(fault.Invalid, "%q is a directory: add --recursive", source))
		}
	}
	if err == nil && u.files == 0 {
		return fault.New(fault.NotFound, "there are no files in %q", sources[0])
	}
	return err
}

// mirror uploads the files of a directory that the target lacks.
func (r *mcRun) mirror(ctx context.Context, args []string) error {
	u, err := r.newUpload(ctx, args[:1], args[1])
	if err != nil {
		return err
	}
	u.onlyChanges = true
	u.overwrite = r.overwrite
	return u.tree(ctx, args[0], u.key)
}

// newUpload prepares the upload of local sources to ALIAS/BUCKET[/KEY], and finds out whether that
// key is a folder.
func (r *mcRun) newUpload(ctx context.Context, sources []string, target string) (u *upload, err error) {
	if slices.ContainsFunc(sources, hasAlias) {
		return nil, notInSubstitute("a source is on a server")
	}
	u = &upload{header: r.uploadHeader()}
	u.alias, _, _ = strings.Cut(target, "/")
	u.server, u.bucket, u.key, err = r.open(target)
	if err != nil {
		return nil, err
	}
	// List the key to learn whether it is a folder. This request also waits for the server and
	// finds its region, before any file is sent.
	query := url.Values{"list-type": {"2"}, "max-keys": {"1"}, "prefix": {u.key + "/"}}
	list, err := u.send(ctx, s3client.Request{Method: http.MethodGet, Bucket: u.bucket, Query: query.Encode()})
	if err != nil && !s3client.HasCode(err, "AccessDenied") {
		return nil, err
	}
	u.isFolder = u.key == "" || strings.HasSuffix(u.key, "/") || strings.Contains(string(list), "<Contents>")
	return u, nil
}

// attribute is one NAME=VALUE of --attr. Quotes keep a semicolon in the value.
var attribute = regexp.MustCompile(`([^=;]+)=(?:'([^']*)'|"([^"]*)"|([^;]*))`)

var plainHeaders = []string{"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language",
	"Content-Type", "Expires"}

// uploadHeader returns the headers for --attr, --tags and --storage-class. A name in --attr that is
// no known header becomes user metadata.
func (r *mcRun) uploadHeader() http.Header {
	h := http.Header{}
	for _, m := range attribute.FindAllStringSubmatch(r.attr, -1) {
		name := http.CanonicalHeaderKey(strings.TrimSpace(m[1]))
		if !slices.Contains(plainHeaders, name) && !strings.HasPrefix(name, "X-Amz-") {
			name = "X-Amz-Meta-" + name
		}
		// The value is in one of three groups: in single quotes, in double quotes, or without
		// quotes.
		h.Set(name, m[2]+m[3]+m[4])
	}
	for name, value := range map[string]string{"X-Amz-Tagging": r.tags, "X-Amz-Storage-Class": r.class} {
		if value != "" {
			h.Set(name, value)
		}
	}
	return h
}

// tree uploads the regular files below dir. Like mc, it follows symbolic links to files, but not to
// directories.
func (u *upload) tree(ctx context.Context, dir, folder string) error {
	// The slash makes WalkDir follow dir if it is a symbolic link, and fail if it is a file.
	dir += "/"
	return filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		// Skip all that is not a regular file. Only an error of the walk itself is returned.
		if st, statErr := os.Stat(name); err != nil || statErr != nil || !st.Mode().IsRegular() {
			return err
		}
		below, err := filepath.Rel(dir, name)
		if err != nil {
			return err
		}
		return u.file(ctx, name, folder+"/"+below)
	})
}

// file uploads a regular file in one request. The content type follows from the file's name, and
// not from the key.
func (u *upload) file(ctx context.Context, name, key string) error {
	u.files++
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	sum := md5.New()
	size, err := io.Copy(sum, f)
	if err != nil {
		return err
	}

	// For mirror, skip an object that has the same MD5, or that must not be overwritten. The key is
	// cleaned as a path, and has no leading slash.
	q := s3client.Request{Method: http.MethodHead, Bucket: u.bucket, Key: path.Clean("/" + key)[1:]}
	target := u.alias + q.Path()
	if u.onlyChanges {
		reply, err := u.do(ctx, q)
		if err != nil && !s3client.HasStatus(err, http.StatusNotFound) {
			return err
		}
		if err == nil {
			_ = reply.Body.Close() // The reply to HEAD has no body.
			if s3.TrimETag(reply.Header.Get("ETag")) == hex.EncodeToString(sum.Sum(nil)) {
				return nil
			}
			if !u.overwrite {
				return say("`%s` exists. Use `--overwrite` to replace it.", target)
			}
		}
	}
	// Upload the file. Computing the MD5 has read f to its end, but send reads the body from offset
	// 0.
	q.Method = http.MethodPut
	q.Body = f
	q.Size = size
	q.Header = u.header.Clone()
	q.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum.Sum(nil)))
	if q.Header.Get("Content-Type") == "" {
		q.Header.Set("Content-Type", mediatype.ByName(name))
	}
	if _, err := u.send(ctx, q); err != nil {
		return err
	}
	return say("`%s` -> `%s`", name, target)
}
