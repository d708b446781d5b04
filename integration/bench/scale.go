package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"math/rand/v2"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"ostor/daemon"
	"ostor/internal/cluster"
)

// This file prints the table of large buckets: the cost of requests among very many names. A
// million PUTs would take most of the time, so the names are created by calls to the name servers.
// All measured requests use HTTP.

// scale has the state for one run of the table of large buckets.
type scale struct {
	c        config
	cl       *client
	n        int // the number of names in each large bucket
	out      *tabwriter.Writer
	rng      *rand.Rand
	topology cluster.Topology
	close    func() error
}

// newScale connects to the name servers of the started server.
func newScale(c config, cl *client) (s *scale, err error) {
	o := daemon.Defaults()
	o.Log = "warn"
	running, err := daemon.FindRunning(o, c.dir)
	if err != nil {
		return nil, err
	}
	return &scale{c: c, cl: cl, n: c.names, out: tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight),
		rng: rand.New(rand.NewPCG(1, 2)), topology: running.Topology, close: running.Close}, nil
}

// runScale prints the table of large buckets, with one part for each shape of bucket that -only
// selects.
func runScale(c config, cl *client) error {
	s, err := newScale(c, cl)
	if err != nil {
		return err
	}
	defer func() { _ = s.close() }()
	fmt.Fprintf(s.out, "%d names\trequest\tops\tp50 ms\tp99 ms\tCPU µs/op\tsteps/op\tpread/op\tKiB/op\tRSS "+
		"MiB\tnames/s\t\n", s.n)
	for _, part := range []struct {
		name string
		run  func() error
	}{{"flat", s.flat}, {"tree", s.tree}, {"prefixes", s.prefixes}, {"markers", s.markers}, {"versions", s.versions},
		{"deleted", s.deleted}, {"parts", s.parts}, {"expired", s.expired}} {
		if !wanted(c.only, part.name) {
			continue
		}
		if err := part.run(); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
		if err := s.out.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// flat measures a bucket with all names in one directory, and so on one name server.
func (s *scale) flat() error {
	const versioned = false
	b, err := s.fill("flat", versioned, func(i int) string { return fmt.Sprintf("logs/%08d", i) })
	if err != nil {
		return err
	}

	// Each row has a title, the number of listings to measure, and a function that returns their
	// query.
	return errors.Join(
		s.listAll(b, "list-type=2", "all, 1000 a page"),
		s.row(b, "delimiter", 300, func(int) string { return "delimiter=%2F&list-type=2" }),
		s.row(b, "delimiter after a name in it", 300, func(int) string {
			return "delimiter=%2F&list-type=2&start-after=" + url.QueryEscape(fmt.Sprintf("logs/%08d", s.rng.IntN(s.n)))
		}),
		s.row(b, "versions, delimiter", 300, func(int) string { return "delimiter=%2F&versions=" }),
		s.row(b, "page of 1000 anywhere", 300, func(int) string {
			return "list-type=2&start-after=" + url.QueryEscape(fmt.Sprintf("logs/%08d", s.rng.IntN(s.n)))
		}),
	)
}

// tree measures a bucket with directories of 1000 names each, which are spread over all name
// servers.
func (s *scale) tree() error {
	const versioned = false
	b, err := s.fill("tree", versioned, func(i int) string { return fmt.Sprintf("d%05d/%04d", i/1000, i%1000) })
	if err != nil {
		return err
	}

	// Each row has a title, the number of listings to measure, and a function that returns their
	// query.
	return errors.Join(
		s.listAll(b, "list-type=2", "all, 1000 a page"),
		s.row(b, "delimiter", 50, func(int) string { return "delimiter=%2F&list-type=2" }),
		s.row(b, "versions, delimiter", 50, func(int) string { return "delimiter=%2F&versions=" }),
		s.row(b, "one directory", 100, func(int) string {
			return fmt.Sprintf("delimiter=%%2F&list-type=2&prefix=d%05d%%2F", s.rng.IntN(max(1, s.n/1000)))
		}),
	)
}

// prefixes measures the most expensive listing with a delimiter: each name has its own common
// prefix.
func (s *scale) prefixes() error {
	const versioned = false
	b, err := s.fill("prefixes", versioned, func(i int) string { return fmt.Sprintf("p%08d/x", i) })
	if err != nil {
		return err
	}

	const listings = 200
	return errors.Join(
		s.listAll(b, "delimiter=%2F&list-type=2", "all prefixes, 1000 a page"),
		s.row(b, "1000 prefixes anywhere", listings, func(int) string {
			return "delimiter=%2F&list-type=2&start-after=" + url.QueryEscape(fmt.Sprintf("p%08d/", s.rng.IntN(s.n)))
		}),
	)
}

// markers measures a versioned bucket in which all names but the last have a delete marker.
func (s *scale) markers() error {
	const noQuery = ""
	const versioned = true
	b, err := s.bucket("markers", versioned)
	if err != nil {
		return err
	}

	// In a versioned bucket, deleting a key that does not exist creates a delete marker.
	err = s.each("markers", "delete markers", s.n, func(i int) error {
		key := fmt.Sprintf("m/%08d", i)
		ns, err := s.topology.KeysFor(b.ID, key)
		if err != nil {
			return err
		}
		_, err = ns.DeleteEntry(context.Background(),
			cluster.DeleteEntryRequest{LookupRequest: cluster.LookupRequest{Bucket: b.ID, Key: key},
				Versioning: b.Versioning, Owner: b.Owner, Modified: time.Now()})
		return err
	})
	if err != nil {
		return err
	}
	// Add the only real object, whose key sorts after all markers.
	if _, err := s.cl.do(context.Background(), "PUT", "/markers/z", noQuery, nil, io.Discard); err != nil {
		return err
	}

	// Each row has a title, the number of listings to measure, and a function that returns their
	// query.
	return errors.Join(
		s.row(b, "the one object behind them", 10, func(int) string { return "list-type=2" }),
		s.row(b, "delimiter", 10, func(int) string { return "delimiter=%2F&list-type=2" }),
		s.row(b, "versions, delimiter", 100, func(int) string { return "delimiter=%2F&versions=" }),
		s.row(b, "versions, anywhere", 100, func(int) string {
			return "key-marker=" + url.QueryEscape(fmt.Sprintf("m/%08d", s.rng.IntN(s.n))) + "&versions="
		}),
	)
}

// versions measures one name with very many versions.
func (s *scale) versions() error {
	const versioned = true
	b, err := s.bucket("versions", versioned)
	if err != nil {
		return err
	}
	ids := make([]cluster.VersionID, s.n)
	err = s.each("versions", "create", s.n, func(i int) error {
		e, err := s.create(b, "k")
		ids[i] = e.Version
		return err
	})
	if err != nil {
		return err
	}
	anyVersion := func() string { return ids[s.rng.IntN(s.n)].String() }
	// one measures n requests with this method for the key. query returns the query of each.
	one := func(what, method string, n int, query func(i int) string) error {
		return s.measure("versions", what, n, func(i int) (int64, error) {
			return s.cl.do(context.Background(), method, "/versions/k", query(i), nil, io.Discard)
		})
	}
	none := func(int) string { return "" }
	return errors.Join(
		one("GET current", "GET", 1000, none),
		one("HEAD of a version", "HEAD", 1000, func(int) string { return "versionId=" + anyVersion() }),
		one("PUT", "PUT", 500, none),
		one("DELETE of a version", "DELETE", 500, func(int) string { return "versionId=" + anyVersion() }),
		s.row(b, "versions from anywhere", 200,
			func(int) string { return "key-marker=k&version-id-marker=" + anyVersion() + "&versions=" }),
		s.row(b, "list", 200, func(int) string { return "list-type=2" }),
		// Delete the newest version first. Each deletion then makes an older version the current
		// one.
		s.measure("versions", "DELETE of the current version", 2000, func(int) (int64, error) {
			ns, err := s.topology.KeysFor(b.ID, "k")
			if err != nil {
				return 0, err
			}
			e, err := ns.Lookup(context.Background(), cluster.LookupRequest{Bucket: b.ID, Key: "k"})
			if err != nil {
				return 0, err
			}
			return s.cl.do(context.Background(), "DELETE", "/versions/k", "versionId="+e.Version.String(), nil,
				io.Discard)
		}),
		one("GET current after that", "GET", 200, none),
		s.row(b, "versions after that", 50, func(int) string { return "versions=" }),
	)
}

// deleted empties a bucket as clients do: it lists a page, deletes it with DeleteObjects, and
// starts again.
func (s *scale) deleted() error {
	n := s.n / 5 // this measurement uses only a fifth of the names
	const versioned = false
	b, err := s.fillN("deleted", versioned, n, func(i int) string { return fmt.Sprintf("x/%08d", i) })
	if err != nil {
		return err
	}

	// list reads the first page of the bucket into names. It ignores its argument.
	var names []string
	list := func(int) (int64, error) {
		var page bytes.Buffer
		got, err := s.cl.do(context.Background(), "GET", "/deleted", "list-type=2", nil, &page)
		names = elements(page.Bytes(), "Key")
		return got, err
	}
	// Listings and deletions alternate, so each is timed by itself.
	var lists, deletes []time.Duration
	begin := time.Now()
	before, err := sample(s.c)
	if err != nil {
		return err
	}
	for removed := 0; ; removed += len(names) {
		t := time.Now()
		if _, err := list(0); err != nil {
			return err
		}
		lists = append(lists, time.Since(t))
		if len(names) == 0 {
			if removed != n {
				return fmt.Errorf("%d names were listed and deleted, want %d", removed, n)
			}
			break
		}
		body := []byte("<Delete><Quiet>true</Quiet>")
		for _, k := range names {
			body = fmt.Appendf(body, "<Object><Key>%s</Key></Object>", k)
		}
		t = time.Now()
		if _, err := s.cl.do(context.Background(), "POST", "/deleted", "delete=", append(body, "</Delete>"...),
			io.Discard); err != nil {
			return err
		}
		deletes = append(deletes, time.Since(t))
	}
	after, err := sample(s.c)
	if err != nil {
		return err
	}

	// The server's counters can't be split between the two kinds of request, so the row of the
	// deletions shows the whole cost.
	const noBytes, noNames = 0, 0
	s.print("deleted", "list from the beginning", lists, time.Since(begin), counters{}, counters{}, noBytes, noNames)
	s.print("deleted", "DeleteObjects of 1000", deletes, time.Since(begin), before, after, noBytes, n)
	const listings = 50
	return s.row(b, "delimiter, all deleted", listings, func(int) string { return "delimiter=%2F&list-type=2" })
}

// parts measures a multipart upload with the most parts that S3 allows. All parts link to the bytes
// of one object of 5 MiB, because real parts would need 50 GB.
func (s *scale) parts() error {
	const versioned = false
	b, err := s.bucket("parts", versioned)
	if err != nil {
		return err
	}

	// Upload the object that all parts will share, and look its entry up.
	ctx := context.Background()
	const noQuery = ""
	if _, err := s.cl.do(ctx, "PUT", "/parts/one", noQuery, make([]byte, cluster.MinPartBytes),
		io.Discard); err != nil {
		return err
	}
	ns, err := s.topology.KeysFor(b.ID, "one")
	if err != nil {
		return err
	}
	one, err := ns.Lookup(ctx, cluster.LookupRequest{Bucket: b.ID, Key: "one"})
	if err != nil {
		return err
	}

	// Begin the upload, and record its parts directly in the name server.
	var reply bytes.Buffer
	if _, err := s.cl.do(ctx, "POST", "/parts/whole", "uploads=", nil, &reply); err != nil {
		return err
	}
	ids := elements(reply.Bytes(), "UploadId")
	if len(ids) != 1 {
		return fmt.Errorf("no upload id in %s", reply.Bytes())
	}
	id, err := cluster.ParseUploadID(ids[0])
	if err != nil {
		return err
	}
	const n = cluster.MaxParts
	err = s.measure("parts", "record a part", n, func(i int) (int64, error) {
		if err := ns.Guard(ctx, cluster.Guard{Bucket: b.ID, Key: "whole", Content: one.Content,
			Timeout: time.Minute}); err != nil {
			return 0, err
		}
		return 0, ns.PutPart(ctx, b.ID, "whole", id, cluster.Part{Number: int32(i + 1), Size: one.Size,
			Content: one.Content, ETag: one.ETag, Checksum: one.Checksum, Modified: time.Now()})
	})
	if err != nil {
		return err
	}

	// Measure the S3 requests for the upload, and for the completed object.
	complete := []byte("<CompleteMultipartUpload>")
	for i := range n {
		complete = fmt.Appendf(complete, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, one.ETag)
	}
	complete = append(complete, "</CompleteMultipartUpload>"...)
	// do measures n requests with this method and body for the key of the upload.
	do := func(what string, n int, method string, query func() string, body []byte) error {
		return s.measure("parts", what, n, func(int) (int64, error) {
			return s.cl.do(ctx, method, "/parts/whole", query(), body, io.Discard)
		})
	}
	upload := func() string { return "uploadId=" + ids[0] }
	anyPage := func() string { return fmt.Sprintf("part-number-marker=%d&uploadId=%s", s.rng.IntN(n), ids[0]) }
	anyPart := func() string { return fmt.Sprintf("partNumber=%d", 1+s.rng.IntN(n)) }
	return errors.Join(
		do("ListParts anywhere", 100, "GET", anyPage, nil),
		do("complete", 1, "POST", upload, complete),
		do("complete again", 5, "POST", upload, complete),
		do("HEAD of a part", 300, "HEAD", anyPart, nil),
		do("GET of a part of 5 MiB", 30, "GET", anyPart, nil),
	)
}

// bucket creates a bucket and returns its record.
func (s *scale) bucket(name string, versioned bool) (cluster.Bucket, error) {
	ctx := context.Background()
	const noQuery = ""
	if _, err := s.cl.do(ctx, "PUT", "/"+name, noQuery, nil, io.Discard); err != nil {
		return cluster.Bucket{}, err
	}
	if versioned {
		if _, err := s.cl.do(ctx, "PUT", "/"+name, "versioning=",
			[]byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
			io.Discard); err != nil {
			return cluster.Bucket{}, err
		}
	}
	ns, err := s.topology.NameServerOfBucket(name)
	if err != nil {
		return cluster.Bucket{}, err
	}
	return ns.GetBucket(ctx, name)
}

// fill creates a bucket with s.n empty objects.
func (s *scale) fill(bucket string, versioned bool, key func(i int) string) (cluster.Bucket, error) {
	return s.fillN(bucket, versioned, s.n, key)
}

// fillN creates a bucket with n empty objects, whose keys the function key returns. It prints what
// their creation has cost.
func (s *scale) fillN(bucket string, versioned bool, n int, key func(i int) string) (cluster.Bucket, error) {
	b, err := s.bucket(bucket, versioned)
	if err != nil {
		return b, err
	}
	return b, s.each(bucket, "create", n, func(i int) error {
		_, err := s.create(b, key(i))
		return err
	})
}

// create creates an empty object with a direct call to its name server.
func (s *scale) create(b cluster.Bucket, key string) (cluster.Entry, error) {
	ns, err := s.topology.KeysFor(b.ID, key)
	if err != nil {
		return cluster.Entry{}, err
	}
	return ns.CreateEntry(context.Background(), emptyObject(b, key))
}

// emptyObject returns the request to a name server that creates an empty object.
func emptyObject(b cluster.Bucket, key string) cluster.CreateEntryRequest {
	return cluster.CreateEntryRequest{Bucket: b.ID, Versioning: b.Versioning,
		Entry: cluster.Entry{Key: key, Modified: time.Now(), Owner: b.Owner,
			ETag:    "d41d8cd98f00b204e9800998ecf8427e", // the MD5 of no bytes
			Headers: []cluster.Header{{Name: "content-type", Value: "binary/octet-stream"}}}}
}

// each calls f for all numbers below n from many goroutines, so that the name servers can commit
// many changes with one sync. It prints the cost as a row with the title what.
func (s *scale) each(bucket, what string, n int, f func(i int) error) error {
	before, err := sample(s.c)
	if err != nil {
		return err
	}
	begin := time.Now()
	const workers = 256
	if err := parallel(workers, n, f); err != nil {
		return err
	}
	after, err := sample(s.c)
	if err != nil {
		return err
	}
	// The calls are not timed one by one, so print gets a slice of n zero latencies. It takes the
	// number of calls from the length of that slice, and shows no latency.
	const received = 0
	s.print(bucket, what, make([]time.Duration, n), time.Since(begin), before, after, received, n)
	return nil
}

// parallel calls f for all numbers below n, on the given number of goroutines. Each goroutine stops
// at its first error, and parallel returns these errors.
func parallel(workers, n int, f func(i int) error) error {
	var next atomic.Int64
	errs := make([]error, workers)
	var work sync.WaitGroup
	for w := range workers {
		work.Go(func() {
			// The goroutines share the counter next, from which each takes the next number,
			// beginning with 0.
			for i := int(next.Add(1) - 1); i < n && errs[w] == nil; i = int(next.Add(1) - 1) {
				errs[w] = f(i)
			}
		})
	}
	work.Wait()
	return errors.Join(errs...)
}

// row measures n listings of a bucket.
func (s *scale) row(b cluster.Bucket, what string, n int, query func(i int) string) error {
	return s.measure(b.Name, what, n, func(i int) (int64, error) {
		return s.cl.do(context.Background(), "GET", "/"+b.Name, query(i), nil, io.Discard)
	})
}

// measure calls f n times, one after the other, and prints the cost. f returns the bytes that it
// has received.
func (s *scale) measure(bucket, what string, n int, f func(i int) (int64, error)) error {
	before, err := sample(s.c)
	if err != nil {
		return err
	}
	begin := time.Now()
	var received int64
	latency := make([]time.Duration, n)
	for i := range latency {
		t := time.Now()
		got, err := f(i)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		latency[i] = time.Since(t)
		received += got
	}
	after, err := sample(s.c)
	if err != nil {
		return err
	}
	const noNames = 0 // the row shows no rate of names
	s.print(bucket, what, latency, time.Since(begin), before, after, received, noNames)
	return nil
}

// listAll lists a whole bucket with a query, and prints the cost per page. It fails unless the
// listing has s.n keys or common prefixes.
func (s *scale) listAll(b cluster.Bucket, query, what string) error {
	before, err := sample(s.c)
	if err != nil {
		return err
	}
	begin := time.Now()
	var latency []time.Duration
	var received int64
	names := 0
	for token := ""; ; {
		q := query
		if token != "" {
			q = "continuation-token=" + url.QueryEscape(token) + "&" + query
		}
		var page bytes.Buffer
		t := time.Now()
		got, err := s.cl.do(context.Background(), "GET", "/"+b.Name, q, nil, &page)
		if err != nil {
			return err
		}
		latency = append(latency, time.Since(t))
		received += got
		names += bytes.Count(page.Bytes(), []byte("<Key>")) + bytes.Count(page.Bytes(), []byte("<CommonPrefixes>"))
		next := elements(page.Bytes(), "NextContinuationToken")
		if len(next) == 0 {
			break
		}
		token = next[0]
	}
	after, err := sample(s.c)
	if err != nil {
		return err
	}
	if names != s.n {
		return fmt.Errorf("%s: %d names are listed, want %d", what, names, s.n)
	}
	s.print(b.Name, what, latency, time.Since(begin), before, after, received, names)
	return nil
}

// elements returns the text of all XML elements with this name.
func elements(b []byte, name string) (all []string) {
	for {
		_, rest, ok := bytes.Cut(b, []byte("<"+name+">"))
		if !ok {
			return all
		}
		v, after, _ := bytes.Cut(rest, []byte("<"))
		all = append(all, html.UnescapeString(string(v)))
		b = after
	}
}

// print prints one row of the table. latency has a value for each request. before and after are the
// server's counters, received is the bytes of all replies, and names is how many names were
// handled. The row shows dashes for the latency if all its values are zero, and for the cost if
// after is empty.
func (s *scale) print(bucket, what string, latency []time.Duration, elapsed time.Duration, before, after counters,
	received int64, names int) {
	n := float64(max(len(latency), 1))
	// at formats a quantile of the latency in milliseconds.
	at := func(q float64) string {
		// The quantile 1 is the maximum.
		if quantile(latency, 1) == 0 {
			return "-"
		}
		return fmt.Sprintf("%.2f", float64(quantile(latency, q).Microseconds())/1000)
	}
	rate := ""
	if names > 0 {
		rate = fmt.Sprintf("%.0f", float64(names)/elapsed.Seconds())
	}
	cost := fmt.Sprintf("%.0f\t%.0f\t%.2f\t%.1f\t%d", float64((after.cpu-before.cpu).Microseconds())/n,
		(after.steps-before.steps)/n, (after.preads-before.preads)/n, float64(received)/n/1024, after.rss>>20)
	if after == (counters{}) {
		cost = strings.Repeat("-\t", 4) + "-"
	}
	fmt.Fprintf(s.out, "%s\t%s\t%d\t%s\t%s\t%s\t%s\t\n", bucket, what, len(latency), at(.5), at(.99), cost, rate)
}
