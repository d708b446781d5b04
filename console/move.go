package console

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/observe/logkey"
	"ostor/internal/s3client/s3api"
)

// move is the state of a rename or a move. Like a deletion it is in the page, which sends it back
// until the work is done. It needs no protection: every step has only the user's rights.
type move struct {
	Bucket, Prefix     string // the folder that the user has open
	Keys               selection
	ToBucket, ToFolder string
	Name               string // the new name of a single key; "" = names stay
	Reset              bool   // copies need not keep the owner and the ACL

	Done         uint      // how many of Keys are finished
	After, Token string    // the position in the next one, if it is a folder. Token wins
	Large        *partCopy // of the object at that position

	Total, Moved, Stayed int64   // objects; Total 0 = too many to count
	Reasons              []field // the first keys that stayed, and why
}

// movingPage shows the progress of a move, or what it has left undone.
type movingPage struct {
	*move
	State   string   // for the next request; "" = the move has ended
	Failure *problem // that has ended it early
}

const (
	// A request starts no further copy after stepTime, or after stepCopies objects and parts.
	stepTime   = time.Second
	stepCopies = 200
	maxReasons = 20
)

// moveObjects begins or continues a move.
func (req *request) moveObjects() error {
	m, err := req.readMove()
	if err != nil {
		return err
	}
	// A user who leaves must not interrupt an object between its copy and its deletion.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(req.r.Context()), time.Hour)
	defer cancel()
	step := &mover{request: req, move: m, until: req.Clock().Add(stepTime)}
	err = step.run(ctx)
	if err != nil || req.r.Context().Err() != nil {
		step.dropParts(ctx)
	}
	// A copy can outlast the server's deadline. This fails only without a connection.
	_ = http.NewResponseController(req.w).SetWriteDeadline(time.Now().Add(stallTime))
	return req.showMove(m, err)
}

func (req *request) showMove(m *move, failure error) error {
	p := movingPage{move: m}
	inDialog := !req.r.PostForm.Has("state") && m.Moved == 0 // the user can correct the form
	switch {
	case failure != nil && inDialog:
		return failure
	case failure != nil:
		p.Failure = problemOf(failure)
		if p.Failure.Status >= http.StatusInternalServerError {
			req.Logger.Error("console: a move ended early", "bucket", m.Bucket, logkey.Error, failure)
		}
	case !m.finished():
		state, err := json.Marshal(m)
		if err != nil {
			return err
		}
		p.State = base64.RawURLEncoding.EncodeToString(state)
	case m.Stayed == 0:
		return req.done(bucketURL(m.ToBucket, "", "prefix", m.ToFolder), plural(m.Moved, "object")+" "+m.verb()+".")
	case m.Stayed == 1 && inDialog:
		return &problem{http.StatusConflict, s3.Shown(m.Reasons[0].Name) + " was not " + m.verb(), m.Reasons[0].Value}
	}
	return req.showWork("moving", "Moving", p)
}

// suggestBuckets sends the user's first buckets to the dialog.
func (req *request) suggestBuckets() error {
	own, _ := req.ownBuckets("", "") // without suggestions, the user types the name
	return req.fragment("moving", "suggestions", own.Buckets)
}

func (req *request) readMove() (*move, error) {
	if err := req.readFormWithin(selectionInput); err != nil {
		return nil, err
	}
	if !req.r.PostForm.Has("state") {
		m := newMove(req.bucket(), req.r.PostForm)
		if err := m.check(req.r.PostForm.Has("name")); err != nil {
			return nil, err
		}
		return m, req.countObjects(m)
	}
	m := &move{}
	state, err := base64.RawURLEncoding.DecodeString(req.r.PostForm.Get("state"))
	if err != nil || json.Unmarshal(state, m) != nil || m.Bucket != req.bucket() {
		return nil, errOldPage
	}
	return m, m.check(m.Name != "")
}

func newMove(bucket string, form url.Values) *move {
	m := &move{Bucket: bucket, Prefix: form.Get("prefix"), Name: form.Get("name"), ToFolder: form.Get("folder"),
		ToBucket: cmp.Or(strings.TrimSpace(form.Get("bucket")), bucket), Keys: newSelection(form["key"]),
		Reset: form.Get("resets") != ""}
	if len(m.Keys) > 0 && !m.keepsFolder() { // an existing folder may have any name
		m.ToFolder = strings.Trim(m.ToFolder, "/ ")
		if m.ToFolder != "" {
			m.ToFolder += "/"
		}
	}
	return m
}

// check refuses a move that cannot be what the user means.
func (m *move) check(renames bool) error {
	keys, err := json.Marshal(m.Keys)
	switch {
	case err != nil:
		return err
	case len(m.Keys) == 0:
		return errNoSelection
	case len(keys) > selectionInput.bytes/2: // the state must fit into the next request
		return invalid("Too much is selected", "Select fewer objects, or move their folder.")
	case renames && len(m.Keys) > 1:
		return invalid("Several objects cannot get one name", "Select one object or folder to rename it.")
	case renames && (strings.TrimSpace(m.Name) == "" || isDots(m.Name) || strings.Contains(m.Name, "/")):
		return invalid("The name is not valid", "It cannot be empty, “.” or “..”, or contain a slash.")
	case s3.CheckExistingBucketName(m.ToBucket) != nil:
		return invalid(titles["InvalidBucketName"], "Type only the bucket's name. The folder has its own field.")
	case !m.keepsFolder() && slices.ContainsFunc(strings.Split(m.ToFolder, "/"), isDots):
		return invalid("The folder is not valid", "Type its whole path in the bucket, without “.” and “..”.")
	}
	for _, key := range m.Keys {
		switch to := m.destination(key); {
		case s3.CheckKey(to) != nil:
			return invalid("The name is not valid", string(errLongName))
		case m.ToBucket != m.Bucket:
		case to == key:
			return invalid(s3.Shown(key)+" is already there", "Choose another name, folder or bucket.")
		case isFolder(key) && strings.HasPrefix(to, key):
			return invalid("A folder cannot be moved into itself", "Choose a folder outside of "+s3.Shown(key)+".")
		}
	}
	return nil
}

// destination returns the new key of a selected object or folder.
func (m *move) destination(key string) string {
	switch {
	case m.Name == "":
		return m.ToFolder + key[len(folderOf(key)):]
	case isFolder(key):
		return m.ToFolder + m.Name + "/"
	}
	return m.ToFolder + m.Name
}

func (m *move) keepsFolder() bool { return m.ToFolder == folderOf(m.Keys[0]) }

func (m *move) finished() bool { return m.Done >= uint(len(m.Keys)) }

func (m *move) verb() string {
	if m.ToBucket == m.Bucket && m.keepsFolder() {
		return "renamed"
	}
	return "moved"
}

// countObjects sets the total for the progress bar, unless that is too much work.
func (req *request) countObjects(m *move) error {
	var total, listings int
	for _, key := range m.Keys {
		if !isFolder(key) {
			total++
			continue
		}
		for l := (listing{prefix: key, deep: true}); !l.done; listings++ {
			if total >= maxRead || listings >= folderRows {
				return nil
			}
			found, err := l.next(req, listPage)
			if err != nil {
				return err
			}
			total += len(found)
		}
	}
	m.Total = int64(total)
	return nil
}

// mover does one request's share of a move.
type mover struct {
	*request
	*move
	until  time.Time
	copies int
}

// errPaused says that the next request continues at the same position.
var errPaused = errors.New("console: the move is paused")

func (m *mover) run(ctx context.Context) error {
	for !m.finished() {
		key := m.Keys[m.Done]
		moveKey := m.moveAndCount
		if isFolder(key) {
			moveKey = m.moveFolder
		}
		if err := moveKey(ctx, key, m.destination(key)); errors.Is(err, errPaused) {
			return nil
		} else if err != nil {
			return err
		}
		m.Done++
		m.After = ""
		m.Token = ""
	}
	return nil
}

// mustPause reports whether the request has done its share. Each request makes some progress.
func (m *mover) mustPause() bool {
	return m.r.Context().Err() != nil || m.copies >= stepCopies || m.copies > 0 && m.Clock().After(m.until)
}

func (m *mover) moveFolder(ctx context.Context, folder, to string) error {
	if m.mustPause() {
		return errPaused
	}
	page, err := m.s3().ListObjects(ctx, m.Bucket,
		s3api.KeyRange{Prefix: folder, After: m.After, Token: m.Token, Limit: stepCopies})
	if err != nil {
		return err
	}
	for _, listed := range page.Keys {
		key := string(listed)
		if err := m.moveAndCount(ctx, key, to+key[len(folder):]); err != nil {
			return err
		}
		m.After = key
		m.Token = ""
	}
	if page.IsTruncated {
		m.Token = page.Next // the page may have been empty
		return errPaused
	}
	m.dropParts(ctx) // of an object that somebody deleted between two requests
	m.copies++       // empty folders are work too
	return nil
}

// moveAndCount moves an object, or notes why it stays.
func (m *mover) moveAndCount(ctx context.Context, key, to string) error {
	if m.mustPause() {
		return errPaused
	}
	err := m.moveObject(ctx, key, to)
	m.copies++
	if err == nil {
		m.Moved++
		return nil
	}
	reason, stays := errors.AsType[staysError](err)
	if !stays {
		return err
	}
	m.dropParts(ctx)
	m.Stayed++
	if len(m.Reasons) < maxReasons {
		m.Reasons = append(m.Reasons, field{key, string(reason)})
	}
	return nil
}
