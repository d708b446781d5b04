package miniodrive

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/text/parse"
)

// Leftover is a file or a setting on the drive that an import does not bring over.
type Leftover struct {
	What   string // a path below the drive, or the name of a setting
	Reason string // never contains a secret
}

const unknownFile = "this ostor does not know what it means"

// These lists have the files below SystemDir that are no leftovers: other code reads them, or they
// are MinIO's scratch data. A * stands for any ending.
var (
	knownInSystem = []string{"format.json", "buckets", "config", "multipart", "tmp*", "backend-encrypted", "pool.bin",
		"rebalance.bin", "speedtest", "ilm", ".healing.bin", ".writable-check*"}
	knownInBucket = []string{".metadata.bin", ".usage-cache.bin*", ".metacache", ".replication"}
)

// Leftovers calls found for everything outside of the buckets that is not imported. [Drive.Walk],
// [Version.Losses], [Bucket] and [Drive.Users] report the other losses.
func (d *Drive) Leftovers(ctx context.Context, found func(Leftover)) error {
	// With the option Into, the whole folder is one bucket, so nothing is outside of it.
	if d.options.Into != "" {
		return nil
	}
	top, err := d.Contents()
	if err != nil {
		return err
	}
	isBucket := func(name string) bool {
		_, ok := slices.BinarySearch(top.Buckets, name)
		return ok
	}

	// Search the top of the drive, SystemDir, and the metadata of the buckets. In each call, the
	// last argument says which entries of the directory are expected. All others are reported to
	// "found".
	err = d.others("", "it is in no bucket", found, func(e fs.DirEntry) bool {
		_, isStray := slices.BinarySearch(top.Strays, e.Name())
		return isBucket(e.Name()) || isStray || isOneOf(e.Name(), []string{SystemDir, ".ostor.sys*"})
	})
	if err != nil || d.Format == Folder {
		return err
	}
	err = d.others(SystemDir, unknownFile, found, func(e fs.DirEntry) bool { return isOneOf(e.Name(), knownInSystem) })
	if err != nil {
		return err
	}
	const buckets = SystemDir + "/buckets"
	err = d.others(buckets, "no bucket has this name", found, func(e fs.DirEntry) bool {
		if isBucket(e.Name()) || strings.HasPrefix(e.Name(), ".") { // MinIO's scanner writes the dot files
			return true
		}
		// A directory that is left of a deleted bucket matters only if it has settings.
		return e.IsDir() && !hasSettings(filepath.Join(d.Dir, buckets, e.Name()))
	})
	if err != nil {
		return err
	}
	for _, b := range top.Buckets {
		err := d.otherMetadata(ctx, path.Join(buckets, b), found, func(name string) bool {
			if isOneOf(name, knownInBucket) {
				return true
			}
			return d.Format == FS && slices.ContainsFunc(documents, func(doc document) bool { return doc.file == name })
		})
		if err != nil {
			return err
		}
	}

	// Report unfinished uploads, and the settings of the server.
	if uploads, _ := fs.Glob(os.DirFS(d.Dir), SystemDir+"/multipart/*/*"); len(uploads) > 0 { // the pattern is valid
		found(Leftover{SystemDir + "/multipart", "it has " + parse.FormatCount(len(uploads), "unfinished upload")})
	}
	settings, err := d.configLeftovers()
	for _, l := range settings {
		found(l)
	}
	return err
}

// hasSettings reports whether a directory below SystemDir has the settings of a bucket.
func hasSettings(dir string) bool {
	return exists(dir+"/.metadata.bin") ||
		slices.ContainsFunc(documents, func(doc document) bool { return doc.file != "" && exists(dir+"/"+doc.file) })
}

// otherMetadata calls found for the unknown files in a bucket's directory below SystemDir. In the
// format FS it also descends into the subdirectories, of which there is one for each key and
// folder.
func (d *Drive) otherMetadata(ctx context.Context, dir string, found func(Leftover), isKnown func(string) bool) error {
	// below is the first error in a subdirectory, or that of ctx.
	below := ctx.Err()
	if below != nil {
		return below
	}
	err := d.others(dir, unknownFile, found, func(e fs.DirEntry) bool {
		// An unknown directory in the format FS belongs to a key or folder. Search it instead of
		// reporting it.
		if isKnown(e.Name()) || d.Format != FS || !e.IsDir() {
			return isKnown(e.Name())
		}
		if below == nil {
			below = d.otherMetadata(ctx, path.Join(dir, e.Name()), found, isKeyMetadata)
		}
		return true
	})
	return errors.Join(err, below)
}

// isKeyMetadata reports whether name is the file with the metadata of a key in the format FS.
func isKeyMetadata(name string) bool { return name == "fs.json" }

// others calls found, with the given reason, for each entry of a directory that isKnown rejects.
// dir is relative to the drive, and need not exist.
func (d *Drive) others(dir, reason string, found func(Leftover), isKnown func(fs.DirEntry) bool) error {
	f, err := openDir(filepath.Join(d.Dir, dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if IsUnreadable(classify(err)) {
		found(Leftover{dir, err.Error()})
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	for {
		some, err := f.ReadDir(1024)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		for _, e := range some {
			if !isKnown(e) && !fsbackend.IsClutter(e.Name()) {
				found(Leftover{path.Join(dir, e.Name()), reason})
			}
		}
	}
}
