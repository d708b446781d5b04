//go:build linux

// Command floor moves bytes between HTTP and a mount, and does nothing else. It shows what a large
// PUT or GET costs at least. It checks no signature, computes no checksum, and keeps its names in
// memory until it stops. It syncs the bytes of a PUT before it replies.
//
// It uses the methods that were the cheapest on ceph-fuse:
//
//   - All writes go through the mount's cache, with one sync at the end.
//   - A large object has its own file, and is read in order. So none of the mount's read-ahead is
//     wasted.
//   - Smaller objects are appended to open files, which saves calls to the metadata server. They
//     are read with O_DIRECT, which reads nothing ahead.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"sync"
	"syscall"

	"ostor/fsbackend"
)

const (
	pieceBytes   = 1 << 20 // the size of each read and write
	ownFileBytes = 4 << 20 // an object of at least this size gets a file of its own
	sharedFiles  = 16      // the number of files to which smaller objects are appended
)

func main() {
	dir := flag.String("dir", "", "the `directory` for the objects")
	listen := flag.String("listen", "", "the `address` to serve")
	cert := flag.String("https-cert", "", "serve HTTPS with this certificate `file`")
	key := flag.String("https-key", "", "the `file` with its key")
	version := flag.Bool("version", false, "print the version of Go")
	flag.Parse()
	if *version {
		fmt.Println(runtime.Version())
		return
	}
	if err := run(*dir, *listen, *cert, *key); err != nil {
		log.Fatal(err)
	}
}

// run serves HTTP, or HTTPS if there is a certificate, until a signal arrives. It then saves the
// names of the objects.
func run(dir, listen, cert, key string) error {
	s, err := open(dir)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	server := &http.Server{Addr: listen, Handler: s}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	if cert == "" {
		err = server.ListenAndServe()
	} else {
		err = server.ListenAndServeTLS(cert, key)
	}
	if !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return s.saveNames()
}

type store struct {
	dir     string
	writers chan *os.File       // the shared files that are free; a PUT takes one out while it writes
	readers map[string]*os.File // the shared files by name, opened with O_DIRECT

	mu    sync.Mutex
	names map[string]location
}

// location says where the bytes of an object are.
type location struct {
	File         string
	Offset, Size int64
}

// open opens the shared files in dir for appending and for reading, and loads the names that an
// earlier run has saved.
func open(dir string) (*store, error) {
	s := &store{dir: dir, writers: make(chan *os.File, sharedFiles), readers: map[string]*os.File{},
		names: map[string]location{}}
	for i := range sharedFiles {
		f, err := os.OpenFile(fmt.Sprint(dir, "/shared", i), os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return nil, err
		}
		if _, err := f.Seek(0, io.SeekEnd); err != nil {
			return nil, err
		}
		s.writers <- f
		// The files for reading use O_DIRECT, which bypasses the page cache.
		s.readers[f.Name()], err = os.OpenFile(f.Name(), os.O_RDONLY|syscall.O_DIRECT, 0)
		if err != nil {
			return nil, err
		}
	}
	names, err := os.ReadFile(dir + "/names")
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	return s, json.Unmarshal(names, &s.names)
}

func (s *store) saveNames() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	names, err := json.Marshal(s.names)
	if err != nil {
		return err
	}
	return os.WriteFile(s.dir+"/names", names, 0o600)
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var err error
	if r.Method == http.MethodPut {
		err = s.put(r.URL.Path, r.Body, r.ContentLength)
	} else {
		err = s.get(r.URL.Path, w)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// put writes an object and syncs it. A small object is appended to a shared file, and a large one
// gets a new file.
func (s *store) put(name string, body io.Reader, size int64) (err error) {
	var f *os.File
	if size < ownFileBytes {
		// Take a shared file that no other PUT uses, and give it back at the end.
		f = <-s.writers
		defer func() { s.writers <- f }()
	} else {
		f, err = os.CreateTemp(s.dir, "own")
		if err != nil {
			return err
		}
		defer f.Close()
	}
	offset, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	if err := copyPieces(f, body, size); err != nil {
		return err
	}
	if err := syscall.Fdatasync(int(f.Fd())); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names[name] = location{f.Name(), offset, size}
	return nil
}

// get sends the bytes of an object.
func (s *store) get(name string, w http.ResponseWriter) (err error) {
	s.mu.Lock()
	at := s.names[name]
	s.mu.Unlock()
	f := s.readers[at.File]
	if f == nil {
		// The object has a file of its own, which is not kept open.
		f, err = os.Open(at.File)
		if err != nil {
			return err
		}
		defer f.Close()
	}
	w.Header().Set("Content-Length", strconv.FormatInt(at.Size, 10))
	return copyPieces(w, io.NewSectionReader(f, at.Offset, at.Size), at.Size)
}

var buffers = sync.Pool{New: func() any { return new(fsbackend.AlignedBuffer(pieceBytes)) }}

// copyPieces is like io.CopyN, but fills its buffer completely before each write.
func copyPieces(w io.Writer, r io.Reader, size int64) error {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	for ; size > 0; size -= pieceBytes {
		b := (*buf)[:min(size, pieceBytes)]
		if _, err := io.ReadFull(r, b); err != nil {
			return err
		}
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	return nil
}
