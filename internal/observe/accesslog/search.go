package accesslog

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"ostor/internal/observe/requests"
)

// budget is what one page may cost on one host, in bytes of lines. A page also ends after pageTime.
type budget struct {
	read   int // from the files
	parsed int // lines that have the words of the query
	found  int // lines that fit; all hosts share this part
}

var (
	operatorBudget = budget{read: 256 << 20, parsed: 64 << 20, found: 4 << 20}
	customerBudget = budget{read: 16 << 20, parsed: 256 << 10, found: 48 << 10}
)

const (
	pageTime  = 500 * time.Millisecond
	blockSize = 4 * maxLine
	// disorder is how much later than a line an older one may be written, by another gateway.
	disorder = 5 * time.Second
)

// Search returns the next page of the requests in a log that fit a question. It goes from the
// newest line to the oldest, and begins at the cursor of the query.
func Search(ctx context.Context, log requests.LogFile, q *requests.Question) (requests.Answer, error) {
	from, isOpen := q.Query.Cursor.In(log.Name)
	if !isOpen {
		return requests.Answer{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, pageTime)
	defer cancel()
	s := newSearch(log, q)
	parts, err := openParts(log.Path, s.block)
	defer func() {
		for _, p := range parts {
			_ = p.Close() // it was only read
		}
	}()
	if err != nil {
		return requests.Answer{}, err
	}
	next, err := s.walk(ctx, parts, from)
	if err != nil {
		return requests.Answer{}, err
	}
	slices.Reverse(s.found)
	return requests.Answer{Requests: s.found, Cursor: requests.CursorOf(log.Name, next),
		Logs: []requests.LogReach{{Name: log.Name, Host: log.Host, Since: s.reach(parts).UTC(), Lost: s.lost}}}, nil
}

// search is the work on one page.
type search struct {
	*requests.Selector
	question *requests.Question
	host     string
	words    [][][]byte // a line that fits has one word of each list
	left     budget
	block    []byte
	line     line

	found      []requests.Request // the newest first
	lost       int64
	oldest     time.Time // the earliest time in the lines that were read
	sawKeyless bool      // older lines name no access keys
	isDone     bool      // no older line can fit
}

func newSearch(log requests.LogFile, q *requests.Question) *search {
	s := &search{Selector: requests.NewSelector(q), question: q, host: log.Host, left: customerBudget,
		block: make([]byte, blockSize), oldest: time.Now()}
	if q.Scope.Operator {
		s.left = operatorBudget
	}
	s.left.found /= max(q.Hosts, 1)
	for _, list := range s.Words() {
		if slices.ContainsFunc(list, func(word string) bool { return demandsOf(word)&needsEscape != 0 }) {
			continue // the file has another spelling
		}
		var words [][]byte
		for _, word := range list {
			words = append(words, []byte(word))
		}
		s.words = append(s.words, words)
	}
	return s
}

// walk reads the parts backwards from a position. It returns where the next page begins, or the
// zero position if there is none.
func (s *search) walk(ctx context.Context, parts []part, from requests.Position) (none requests.Position, _ error) {
	if from != none {
		i := slices.IndexFunc(parts, func(p part) bool { return p.id == from.File })
		if i < 0 { // that part was removed, and so were all older ones
			return none, nil
		}
		parts = slices.Clone(parts[i:])
		parts[0].size = min(parts[0].size, from.Offset)
	}
	for _, p := range parts {
		for end := p.size; end > 0; {
			var err error
			end, err = s.readBlock(p, end)
			if err != nil || s.isDone {
				return none, err
			}
			if s.isFull() || s.left.read <= 0 || ctx.Err() != nil {
				return requests.Position{File: p.id, Offset: end}, nil //nolint:nilerr // the page ends early
			}
		}
	}
	return none, nil
}

func (s *search) isFull() bool {
	return s.left.parsed <= 0 || s.left.found <= 0 || len(s.found) >= s.question.Query.Most()
}

// readBlock looks at the whole lines in the block that ends at an offset. It returns the offset
// before which it has not looked.
func (s *search) readBlock(p part, end int64) (int64, error) {
	begin := max(end-blockSize, 0)
	n, err := p.ReadAt(s.block[:end-begin], begin)
	if err != nil && !errors.Is(err, io.EOF) { // somebody may have truncated the file
		return 0, err
	}
	s.left.read -= blockSize
	lines := s.block[:bytes.LastIndexByte(s.block[:n], '\n')+1]
	if begin > 0 {
		cut := bytes.IndexByte(lines, '\n') + 1
		if cut == len(lines) { // it has no whole line, so this is damage
			return min(begin+int64(cut), end-maxLine), nil
		}
		lines = lines[cut:]
		begin += int64(cut)
	}
	if len(lines) == 0 {
		return 0, nil
	}
	isOld, isUsual := s.survey(lines)
	if isUsual && !s.hasWords(lines) {
		lines = nil
	}
	for len(lines) > 0 && !s.isFull() && !s.isDone {
		at := bytes.LastIndexByte(lines[:len(lines)-1], '\n') + 1
		text := lines[at : len(lines)-1]
		if s.hasWords(text) || !isUsual && isUnusual(text) {
			s.take(text)
		}
		lines = lines[:at]
	}
	s.isDone = s.isDone || isOld && len(lines) == 0
	return begin + int64(len(lines)), nil
}

// survey reads the first and the last line of a block. isOld says that both are older than the
// query. isUsual says that the block seems to have only requests with access keys.
func (s *search) survey(lines []byte) (isOld, isUsual bool) {
	first := lines[:bytes.IndexByte(lines, '\n')]
	last := lines[bytes.LastIndexByte(lines[:len(lines)-1], '\n')+1 : len(lines)-1]
	isOld = true
	isUsual = !bytes.Contains(lines, lostPattern)
	for _, text := range [][]byte{first, last} {
		s.left.parsed -= len(text)
		if s.line.read(string(text)) != requestLine {
			isOld = false
			isUsual = false
			continue
		}
		s.notice(s.line.end)
		isOld = isOld && s.line.end.Add(disorder).Before(s.question.Query.Since)
	}
	return isOld, isUsual
}

var lostPattern, keyPattern = []byte(lostMessage), []byte(accessKeyField)

func isUnusual(text []byte) bool {
	return bytes.Contains(text, lostPattern) || !bytes.Contains(text, keyPattern)
}

// hasWords is a quick test that lets the search pass over most lines, and over most blocks.
func (s *search) hasWords(text []byte) bool {
	for _, list := range s.words {
		if !slices.ContainsFunc(list, func(word []byte) bool { return bytes.Contains(text, word) }) {
			return false
		}
	}
	return true
}

// take adds a line to the page if it fits the question.
func (s *search) take(text []byte) {
	s.left.parsed -= len(text)
	l := &s.line
	switch l.read(string(text)) {
	case otherLine:
	case keylessLine:
		s.oldest = l.end
		s.sawKeyless = true
		s.isDone = true
	case lostLine:
		if !l.end.Before(s.question.Query.Since) {
			s.lost += l.lost
		}
	case requestLine:
		s.notice(l.end)
		if uint64(l.volume) != s.question.Volume || s.isNoise(l) || !s.Select(&l.Request, s.host) {
			return
		}
		s.found = append(s.found, l.Request)
		s.left.found -= len(text)
		s.isDone = strings.EqualFold(l.ID, s.question.Query.ID)
	}
}

// isNoise reports whether a line is of a watcher, and the query does not ask for that. The trace
// would otherwise be full of its own requests, and every long watch would look slow.
func (s *search) isNoise(l *line) bool { return l.Watches && !s.IsAskedFor(&l.Request) }

func (s *search) notice(t time.Time) {
	if t.Before(s.oldest) {
		s.oldest = t
	}
}

// reach returns the time since which the log has the requests, as far as this page can tell.
func (s *search) reach(parts []part) time.Time {
	if s.sawKeyless {
		return s.oldest
	}
	for _, p := range slices.Backward(parts) {
		if !p.begin.IsZero() {
			s.notice(p.begin)
			break
		}
	}
	return s.oldest
}
