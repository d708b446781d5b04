package toolbox

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/policy"
	"github.com/spf13/pflag"

	"ostor/cmd/internal/serve"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/text/escape"
)

// mcRun is a command line of mc, with its flags.
type mcRun struct {
	insecure, withLock, withVersioning bool
	recursive, overwrite               bool
	region, attr, tags, class          string
}

// mcCommands are the commands of mc that the start scripts of containers use. The first words of a
// command line select one.
var mcCommands = []struct {
	words, arguments string
	least, most      int
	run              func(r *mcRun, ctx context.Context, args []string) error
}{
	{"alias set", "ALIAS URL ACCESSKEY SECRETKEY", 4, 4, (*mcRun).setAlias},
	// A fifth argument names the API, and is ignored.
	{"config host add", "ALIAS URL ACCESSKEY SECRETKEY", 4, 5, (*mcRun).setAlias},
	{"anonymous set", "none|download|upload|public ALIAS/BUCKET[/PREFIX]", 2, 2, (*mcRun).setAnonymous},
	{"policy set", "none|download|upload|public ALIAS/BUCKET[/PREFIX]", 2, 2, (*mcRun).setAnonymous},
	{"mb", "ALIAS/BUCKET|DIR...", 1, math.MaxInt, (*mcRun).makeBuckets},
	{"cp", "[-r] FILE... ALIAS/BUCKET[/KEY]", 2, math.MaxInt, (*mcRun).copy},
	{"mirror", "[--overwrite] DIR ALIAS/BUCKET[/FOLDER]", 2, 2, (*mcRun).mirror},
	{"ready", "ALIAS", 1, 1, (*mcRun).ready},
}

// mc is a small substitute for MinIO's client. It parses the flags, and runs the matching entry of
// mcCommands.
func mc(ctx context.Context, args []string) error {
	var r mcRun
	flags := pflag.NewFlagSet("mc", pflag.ContinueOnError)
	flags.BoolVar(&r.insecure, "insecure", false, "accept any certificate")
	flags.BoolVarP(&r.withLock, "with-lock", "l", false, "mb: with object lock")
	flags.BoolVar(&r.withVersioning, "with-versioning", false, "mb: with versioning")
	flags.StringVar(&r.region, "region", "", "mb: its region")
	flags.BoolVarP(&r.recursive, "recursive", "r", false, "cp: copy directories")
	flags.BoolVar(&r.overwrite, "overwrite", false, "mirror: replace objects that differ")
	flags.StringVar(&r.attr, "attr", "", "cp, mirror: headers and metadata, as NAME=VALUE;NAME=VALUE")
	flags.StringVar(&r.tags, "tags", "", "cp: tags, as NAME=VALUE&NAME=VALUE")
	flags.StringVar(&r.class, "storage-class", "", "cp, mirror: the storage class")
	flags.StringVar(&r.class, "sc", "", "the same")
	// Accept and ignore these flags of the real mc. The map gives each one's short form.
	idle := map[string]string{"ignore-existing": "p", "quiet": "q", "no-color": "", "cluster-read": "",
		"preserve": "a", "disable-multipart": "", "md5": "", "continue": "c", "retry": "", "disable-pager": "",
		"json": ""}
	for name, short := range idle {
		flags.BoolP(name, short, false, "has no effect")
	}
	for _, name := range []string{"api", "path", "max-workers"} {
		flags.String(name, "", "has no effect")
	}
	flags.FuncP("config-dir", "C", "where the aliases are", func(dir string) error {
		return os.Setenv("MC_CONFIG_DIR", dir)
	})
	if err := flags.Parse(args); err != nil {
		return notInSubstitute(escape.Line(err.Error()))
	}
	// Find the command whose words begin the arguments, and check how many arguments follow them.
	for _, c := range mcCommands {
		words := strings.Fields(c.words)
		if flags.NArg() < len(words) || !slices.Equal(flags.Args()[:len(words)], words) {
			continue
		}
		args = flags.Args()[len(words):]
		if len(args) < c.least || len(args) > c.most {
			return usage("mc " + c.words + " " + c.arguments)
		}
		return c.run(&r, ctx, args)
	}
	return notInSubstitute("unknown command")
}

// notInSubstitute returns the error for something that only the real mc can do.
func notInSubstitute(what string) error {
	return fault.New(fault.NotSupported, "%s: this is not MinIO's client, and knows only alias set, mb, anonymous "+
		"set, ready, and uploads with cp and mirror: run other commands in a container with the real mc", what)
}

// ready waits until a server can serve. The name "local" means the server in this container,
// whatever its port, unless an alias has that name.
func (r *mcRun) ready(ctx context.Context, args []string) error {
	name := strings.TrimSuffix(args[0], "/")
	check := serve.Health
	if a, err := findAlias(name); err == nil {
		check = func(ctx context.Context) error {
			line := []string{"--fail", "--output", os.DevNull, fmt.Sprint("--insecure=", r.insecure)}
			return curl(ctx, append(line, strings.TrimSuffix(a.URL, "/")+"/minio/health/cluster"))
		}
	} else if name != "local" {
		return err
	}
	for {
		err := check(ctx)
		if err == nil {
			return say("The cluster '%s' is ready", name)
		}
		fmt.Fprintln(os.Stderr, "mc:", err)
		if err := pause.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

// makeBuckets is mc mb. It creates a bucket for each argument with an alias, and a directory for
// any other.
func (r *mcRun) makeBuckets(ctx context.Context, args []string) error {
	for _, target := range args {
		create := r.makeBucket
		if !hasAlias(target) {
			create = makeDirectory
		}
		if err := create(ctx, target); err != nil {
			return err
		}
		if err := say("Bucket created successfully `%s`.", target); err != nil {
			return err
		}
	}
	return nil
}

// makeDirectory is mc mb for a path without an alias. ostor server turns the directory into a
// bucket if it lies directly in the directory that is served.
func makeDirectory(_ context.Context, dir string) error { return os.MkdirAll(dir, 0o777) }

// makeBucket creates the bucket of ALIAS/BUCKET[/FOLDER], with versioning and the folder if they
// are asked for. A bucket that the caller already owns is no error.
func (r *mcRun) makeBucket(ctx context.Context, target string) error {
	s, bucket, folder, err := r.open(target)
	if err != nil {
		return err
	}
	create := s3client.Request{Method: http.MethodPut, Bucket: bucket, Header: http.Header{}}
	if r.withLock {
		create.Header.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
	}
	if _, err := s.send(ctx, create); err != nil && !s3client.HasCode(err, "BucketAlreadyOwnedByYou") {
		return err
	}
	var more []s3client.Request
	if r.withVersioning {
		more = append(more, s3client.Request{Method: http.MethodPut, Bucket: bucket, Query: "versioning",
			Data: []byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")})
	}
	folder = strings.TrimSuffix(folder, "/")
	if folder != "" {
		more = append(more, s3client.Request{Method: http.MethodPut, Bucket: bucket, Key: folder + "/"})
	}
	for _, q := range more {
		if _, err := s.send(ctx, q); err != nil {
			return err
		}
	}
	return nil
}

var anonymousAccess = map[string]policy.BucketPolicy{"none": policy.BucketPolicyNone,
	"private": policy.BucketPolicyNone, "download": policy.BucketPolicyReadOnly,
	"upload": policy.BucketPolicyWriteOnly, "public": policy.BucketPolicyReadWrite}

// setAnonymous is mc anonymous set. It changes the policy of a bucket with the same library as the
// real mc. args has the kind of access and the target.
func (r *mcRun) setAnonymous(ctx context.Context, args []string) error {
	access, ok := anonymousAccess[args[0]]
	if !ok {
		return usage("mc anonymous set none|download|upload|public ALIAS/BUCKET[/PREFIX]")
	}
	// For a local directory, the real mc only changes the file mode, which has no effect on a
	// bucket.
	if st, err := os.Stat(args[1]); err == nil && st.IsDir() && !hasAlias(args[1]) {
		return say("`%s` is a directory, so its bucket stays as it is. Name the bucket as ALIAS/BUCKET.", args[1])
	}
	s, bucket, prefix, err := r.open(args[1])
	if err != nil {
		return err
	}

	// Read the present policy, or begin with an empty one.
	q := s3client.Request{Method: http.MethodGet, Bucket: bucket, Query: "policy"}
	p := policy.BucketAccessPolicy{}
	doc, err := s.send(ctx, q)
	if s3client.HasCode(err, "NoSuchBucketPolicy") {
		doc = []byte(`{"Version":"2012-10-17"}`)
		err = nil
	}
	if err != nil {
		return err
	}
	d := json.NewDecoder(strings.NewReader(string(doc)))
	// Refuse unknown fields, because they would be missing from the policy that is written back.
	d.DisallowUnknownFields()
	if err := d.Decode(&p); err != nil {
		return fault.Wrap(fault.NotSupported, err, "the bucket has a policy that this command cannot change")
	}

	// Write the changed policy back, or delete it if no statement is left.
	p.Statements = policy.SetPolicy(p.Statements, access, bucket, strings.TrimSuffix(prefix, "*"))
	q.Method = http.MethodDelete
	if len(p.Statements) > 0 {
		q.Method = http.MethodPut
		q.Data, err = json.Marshal(p)
		if err != nil {
			return err
		}
	}
	if _, err := s.send(ctx, q); err != nil {
		return err
	}
	return say("Access permission for `%s` is set to `%s`", args[1], args[0])
}

// open splits ALIAS/BUCKET/PREFIX, and returns a client for the server of that alias.
func (r *mcRun) open(target string) (s *server, bucket, prefix string, err error) {
	name, path, _ := strings.Cut(target, "/")
	a, err := findAlias(name)
	if err != nil {
		return nil, "", "", err
	}
	bucket, prefix, _ = strings.Cut(path, "/")
	if bucket == "" {
		return nil, "", "", fault.New(fault.Invalid, "%q names no bucket", target)
	}
	s, err = r.connect(a)
	return s, bucket, prefix, err
}

// say prints a line to stdout, with control characters escaped.
func say(format string, args ...any) error {
	_, err := fmt.Fprintln(os.Stdout, escape.Sprintf(format, args...))
	return err
}
