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

// move is the state of a rename or a move. The page holds it, and posts it back until the work is
// done. The state needs no protection against changes, because every step runs with the user's own
// rights.
type move struct {
	Bucket, Prefix     string // the folder that the user has open
	Keys               selection
	ToBucket, ToFolder string
	// the new name when one key is renamed; "" = all keys keep their names
	Name  string
	Reset bool // the user accepts that the copies lose the owner and the ACL of the originals

	Done uint // the number of selected keys that the move has finished with

	// If the next key is a folder, After and Token say where its listing continues: behind a key,
	// or at a continuation token of S3. Token has priority.
	After, Token string

	Large *partCopy // the unfinished multipart copy of the next object, if there is one

	// Total is the number of objects to move, or 0 if there are too many to count. Moved counts the
	// objects that were moved, and Stayed those that could not be moved.
	Total, Moved, Stayed int64
	Reasons              []field // the first keys that could not be moved, each with the reason
}

// movingPage shows the progress of a move, or what it has left undone.
type movingPage struct {
	*move
	State   string   // the encoded move, for the next request; "" = the move has ended
	Failure *problem // the error that has ended the move early
}

const (
	// A request starts no further copy after stepTime, or after stepCopies objects and parts.
	stepTime   = time.Second
	stepCopies = 200
	maxReasons = 20
)

// moveObjects begins or continues a move. One request does about a second of work, and the page of
// progress then posts the state back.
func (req *request) moveObjects() error {
	m, err := req.readMove()
	if err != nil {
		return err
	}
	// Go on if the browser disconnects. Otherwise the move could stop between the copy of an object
	// and its deletion.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(req.r.Context()), time.Hour)
	defer cancel()
	step := &mover{request: req, move: m, until: req.Clock().Add(stepTime)}
	err = step.run(ctx)
	// No further request will come after an error or a disconnect, so abort a multipart copy.
	if err != nil || req.r.Context().Err() != nil {
		step.dropParts(ctx)
	}
	// A copy can take longer than the server's write deadline, so extend the deadline. That fails
	// only if there is no connection.
	_ = http.NewResponseController(req.w).SetWriteDeadline(time.Now().Add(stallTime))
	return req.showMove(m, err)
}

// showMove answers one request of a move: with the progress, with the result, or with the failure.
func (req *request) showMove(m *move, failure error) error {
	p := movingPage{move: m}
	// While the first request has moved nothing, show errors in the dialog, where the user can
	// correct the form.
	inDialog := !req.r.PostForm.Has("state") && m.Moved == 0
	switch {
	case failure != nil && inDialog:
		return failure
	case failure != nil:
		p.Failure = problemOf(failure)
		if p.Failure.Status >= http.StatusInternalServerError {
			req.Logger.Error("console: a move ended early", "bucket", m.Bucket, logkey.Error, failure)
		}
	// The page keeps the state of an unfinished move, and posts it back for the next step.
	case !m.finished():
		state, err := json.Marshal(m)
		if err != nil {
			return err
		}
		p.State = base64.RawURLEncoding.EncodeToString(state)
	// The move is finished. m.Stayed counts the objects that could not be moved.
	case m.Stayed == 0:
		return req.done(bucketURL(m.ToBucket, "", "prefix", m.ToFolder), plural(m.Moved, "object")+" "+m.verb()+".")
	// The one entry of m.Reasons has the key that stayed as its name, and the reason as its value.
	case m.Stayed == 1 && inDialog:
		return &problem{http.StatusConflict, s3.Shown(m.Reasons[0].Name) + " was not " + m.verb(), m.Reasons[0].Value}
	}
	return req.showWork("moving", "Moving", p)
}

// suggestBuckets sends the user's first buckets, which the move dialog suggests as destinations.
func (req *request) suggestBuckets() error {
	const anyPrefix, firstPage = "", ""
	own, _ := req.ownBuckets(anyPrefix, firstPage) // without suggestions, the user types the name
	return req.fragment("moving", "suggestions", own.Buckets)
}

// readMove returns a new move from the dialog's form, or the state that the progress page has
// posted back.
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
	renames := m.Name != ""
	return m, m.check(renames)
}

// newMove returns the move that the dialog's form describes. Without a destination bucket, the keys
// stay in their bucket.
func newMove(bucket string, form url.Values) *move {
	m := &move{Bucket: bucket, Prefix: form.Get("prefix"), Name: form.Get("name"), ToFolder: form.Get("folder"),
		ToBucket: cmp.Or(strings.TrimSpace(form.Get("bucket")), bucket), Keys: newSelection(form["key"]),
		Reset: form.Get("resets") != ""}
	// Tidy up a folder that the user has typed. If the keys stay in their folder, leave its name
	// alone, because an existing folder may have any name.
	if len(m.Keys) > 0 && !m.keepsFolder() {
		m.ToFolder = strings.Trim(m.ToFolder, "/ ")
		if m.ToFolder != "" {
			m.ToFolder += "/"
		}
	}
	return m
}

// check refuses a move that cannot be what the user means. renames says whether the move gives its
// key a new name.
func (m *move) check(renames bool) error {
	isBadName := strings.TrimSpace(m.Name) == "" || isDots(m.Name) || strings.Contains(m.Name, "/")
	keys, err := json.Marshal(m.Keys)
	switch {
	case err != nil:
		return err
	case len(m.Keys) == 0:
		return errNoSelection
	// The browser posts the selected keys back with each step, so they must fit into a request.
	case len(keys) > selectionInput.bytes/2:
		return invalid("Too much is selected", "Select fewer objects, or move their folder.")
	case renames && len(m.Keys) > 1:
		return invalid("Several objects cannot get one name", "Select one object or folder to rename it.")
	case renames && isBadName:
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
		case m.ToBucket != m.Bucket: // the conflicts below arise only within one bucket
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

// keepsFolder reports whether the destination folder has the name of the folder that holds the
// first selected key.
func (m *move) keepsFolder() bool { return m.ToFolder == folderOf(m.Keys[0]) }

func (m *move) finished() bool { return m.Done >= uint(len(m.Keys)) }

// verb returns the word for this move in messages.
func (m *move) verb() string {
	if m.ToBucket == m.Bucket && m.keepsFolder() {
		return "renamed"
	}
	return "moved"
}

// countObjects sets the total for the progress bar. It leaves it 0 if counting would take more than
// maxRead objects or folderRows listings.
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

// mover does the part of a move that fits into one request. until is when it must pause, and copies
// counts the objects and parts that it has worked on.
type mover struct {
	*request
	*move
	until  time.Time
	copies int
}

// errPaused says that this request has done its part of the move. The next request continues at the
// same position.
var errPaused = errors.New("console: the move is paused")

// run moves the selected keys in order, until all are done or the request must pause.
func (m *mover) run(ctx context.Context) error {
	for !m.finished() {
		key := m.Keys[m.Done]
		moveKey := m.moveAndCount
		if isFolder(key) {
			moveKey = m.moveFolder
		}
		err := moveKey(ctx, key, m.destination(key))
		if errors.Is(err, errPaused) {
			return nil
		}
		if err != nil {
			return err
		}
		m.Done++
		m.After = ""
		m.Token = ""
	}
	return nil
}

// mustPause reports whether this request has done its part of the move, or the browser has
// disconnected.
func (m *mover) mustPause() bool {
	if m.r.Context().Err() != nil || m.copies >= stepCopies {
		return true
	}
	// The time limit applies only after the first copy, so that every request makes progress.
	return m.copies > 0 && m.Clock().After(m.until)
}

// moveFolder moves the next objects of a folder. It returns errPaused if the folder has more.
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
		// Continue with the token, because an empty page does not advance m.After.
		m.Token = page.Next
		return errPaused
	}
	// A multipart copy is still open here only if somebody has deleted its source between two
	// requests. Abort it.
	m.dropParts(ctx)
	m.copies++ // listing an empty folder counts as work too
	return nil
}

// moveAndCount moves an object and counts it. If this object cannot be moved, it records the reason
// and returns nil, so that the move goes on.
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
