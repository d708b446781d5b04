package apply

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/internal/fault"
	"ostor/internal/iam/declared"
	"ostor/internal/text/parse"
	"ostor/internal/text/yamldoc"
)

// File is a checked file, with the secrets and policies of the files and variables that it names.
type File struct {
	name     string
	accounts []declared.Account
}

// maxAccountBytes is the largest size of an account as JSON. It leaves room in the request's body
// for the fields DryRun and CreateFirstUser.
const maxAccountBytes = admin.MaxBodyBytes - 100

// Read reads a file in YAML or JSON, or stdin for the name "-". The error has a line for each
// mistake.
func Read(name string, stdin io.Reader) (*File, error) {
	r := reader{Reader: &yamldoc.Reader{}, dir: filepath.Dir(name)}
	// Replace each ${NAME} in a value before the value is parsed.
	r.Text = func(text string) (string, error) { return r.expand(text, asItIs) }
	text, err := parse.ReadInput(name, stdin, parse.DeclarationsLimit)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "")
	}
	if name == "-" {
		name = parse.Stdin
	}
	// Await lets the process exit even if the read of a secret's or a policy's file hangs.
	return parse.Await(name, func() (*File, error) { return r.read(name, parse.Text(text)) })
}

// reader parses one file of declarations, and collects its mistakes.
type reader struct {
	*yamldoc.Reader
	dir      string // the directory of the file, where relative paths begin
	included int64  // how many bytes have been read from other files and from variables
}

type fields = yamldoc.Fields

// read parses and checks the text of a file. name stands for the file in errors.
func (r *reader) read(name string, text []byte) (*File, error) {
	root, err := yamldoc.Parse(text)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "%s", name)
	}
	f := &File{name: name}
	if root != nil {
		f.accounts = r.file(root)
	}
	// The checks of the whole file need complete accounts, so skip them after a mistake.
	if r.Mistakes() == 0 {
		r.Note(f.check()...)
	}
	if err := r.Err(name); err != nil {
		return nil, err
	}
	return f, nil
}

// check returns the mistakes that show only after parsing: an empty file, an account that is too
// large for a request, and whatever package declared refuses.
func (f *File) check() []error {
	if len(f.accounts) == 0 {
		return []error{errors.New("it declares nothing; write a line such as buckets: [photos]")}
	}
	for _, a := range f.accounts {
		// Marshal cannot fail, because the account's policies are valid JSON.
		body, _ := json.Marshal(a)
		if len(body) > maxAccountBytes {
			return []error{fmt.Errorf("line %d: the account needs more than %s as JSON; split it into several files",
				// The first user's account is not an item of a list, and so has no line of its own.
				max(a.Line, 1), parse.FormatSize(admin.MaxBodyBytes))}
		}
	}
	return declared.Check(f.accounts...)
}

// file reads the top level of the file. The top level declares the account of the first user, and
// its field customers declares the other accounts.
func (r *reader) file(n *yaml.Node) (accounts []declared.Account) {
	var first declared.Account
	r.Object(n, r.account(&first), fields{"customers": list(r, &accounts, r.customer)})
	// Leave out the first user's account if the file declares only customers.
	if reflect.ValueOf(first).IsZero() {
		return accounts
	}
	return append([]declared.Account{first}, accounts...)
}

// customer reads an item of the list customers, which declares an account other than the first
// user's.
func (r *reader) customer(n *yaml.Node) (a declared.Account) {
	a.Line = n.Line
	before := r.Mistakes()
	r.Object(n, r.account(&a), fields{"email": value(r, &a.Email, word), "quota": optional(r, &a.Quota, quota)})
	// Do not report a missing email after another mistake in this item, which may be the cause.
	if a.Email == "" && r.Mistakes() == before {
		r.Fail(n.Line, "a customer needs an email")
	}
	return a
}

// account returns the readers of the fields that every account has. They store their values in a.
func (r *reader) account(a *declared.Account) fields {
	return fields{"buckets": list(r, &a.Buckets, r.bucket), "policies": list(r, &a.Policies, r.policy),
		"groups": list(r, &a.Groups, r.group), "users": list(r, &a.Users, r.user),
		"ownerKeys": list(r, &a.OwnerKeys, r.key)}
}

// bucket reads a bucket, which is written as a plain name or as a mapping with a name and options.
func (r *reader) bucket(n *yaml.Node) (b declared.Bucket) {
	b.Line = n.Line
	if n.Kind == yaml.ScalarNode {
		b.Name = r.name(n)
		return b
	}
	r.Object(n, fields{"name": value(r, &b.Name, word), "versioning": optional(r, &b.Versioning, parse.Bool),
		"quota": optional(r, &b.Quota, quota)})
	return b
}

// policy reads a named policy.
func (r *reader) policy(n *yaml.Node) (p declared.Policy) {
	r.Object(n, r.entry(n, &p.Entry, "name"), r.document(&p.Policy))
	return p
}

// group reads a group with its rights.
func (r *reader) group(n *yaml.Node) (g declared.Group) {
	r.Object(n, r.entry(n, &g.Entry, "name"), r.rights(&g.Rights))
	return g
}

// user reads a user with its rights, groups and keys.
func (r *reader) user(n *yaml.Node) (u declared.User) {
	r.Object(n, r.entry(n, &u.Entry, "name"), r.rights(&u.Rights), fields{"groups": list(r, &u.Groups, r.name),
		"disabled": optional(r, &u.Disabled, parse.Bool), "keys": list(r, &u.Keys, r.key)})
	return u
}

// entry returns the readers of the fields that users, groups, policies and keys have in common.
// They store their values in e. nameField is the field that has the name.
func (r *reader) entry(n *yaml.Node, e *declared.Entry, nameField string) fields {
	e.Line = n.Line
	return fields{nameField: value(r, &e.Name, word), "delete": value(r, &e.Delete, parse.Bool),
		"adopt": value(r, &e.Adopt, parse.Bool)}
}

// rights returns the readers of the fields that give permissions to a user or a group.
func (r *reader) rights(to *declared.Rights) fields {
	all := fields{"read": list(r, &to.Read, r.folder), "readWrite": list(r, &to.ReadWrite, r.folder),
		"policies": list(r, &to.Policies, r.name)}
	maps.Copy(all, r.document(&to.Policy))
	return all
}

// name reads a scalar as a name, and records a mistake if it has an unfilled placeholder.
func (r *reader) name(n *yaml.Node) (name string) {
	value(r, &name, word)(n)
	return name
}

// folder reads a scalar of the form BUCKET or BUCKET/FOLDER.
func (r *reader) folder(n *yaml.Node) (name string) {
	value(r, &name, folder)(n)
	return name
}

// list returns the reader of a field that is a list. It reads each element with item.
func list[T any](r *reader, to *[]T, item func(*yaml.Node) T) func(*yaml.Node) {
	return yamldoc.List(r.Reader, to, item)
}

// value returns the reader of a scalar field. It parses the text with read, and stores the result
// in *to.
func value[T any](r *reader, to *T, read func(string) (T, error)) func(*yaml.Node) {
	return yamldoc.Value(r.Reader, to, read)
}

// optional is like value, for a pointer that stays nil if the file does not have the field.
func optional[T any](r *reader, to **T, read func(string) (T, error)) func(*yaml.Node) {
	return func(n *yaml.Node) {
		*to = new(T)
		value(r, *to, read)(n)
	}
}

// path resolves the name of a secret's or a policy's file, relative to the directory of the file
// that names it. It fails once the included files and variables exceed maxIncludedBytes.
func (r *reader) path(name string) (string, error) {
	if err := r.include(name); err != nil {
		return "", err
	}
	name, err := parse.Path(name)
	if err != nil || filepath.IsAbs(name) || r.dir == "." {
		return name, err
	}
	// Do not use filepath.Join, which would resolve .. without following symbolic links.
	return r.dir + string(filepath.Separator) + name, nil
}

// quota parses a quota in bytes. It requires a unit, because a bare number is ambiguous: it means
// GB for set-quotas, and bytes for the API.
func quota(text string) (int64, error) {
	if limits.IsNoLimit(text) {
		return 0, nil
	}
	if n, err := parse.Decimal(text); err == nil && n != 0 {
		return 0, fmt.Errorf("%q has no unit; write a size such as 10GB, or 0 for no limit", text)
	}
	return parse.Size(text, parse.Byte)
}

// expiry parses the time at which a key expires, or "never". It accepts no duration, because each
// run of apply would then move the expiry.
func expiry(text string) (time.Time, error) {
	if strings.EqualFold(text, "never") {
		return time.Time{}, nil
	}
	return parse.Time(text)
}
