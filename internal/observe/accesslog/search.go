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

// budget limits the work for one page of a search on one host, in bytes. A page also ends after
// pageTime.
type budget struct {
	read   int // bytes read from the files
	parsed int // bytes of the lines that are parsed, because they contain the words of the query
	found  int // bytes of the lines that match; this limit is divided among all hosts
}

var (
	operatorBudget = budget{read: 256 << 20, parsed: 64 << 20, found: 4 << 20}
	customerBudget = budget{read: 16 << 20, parsed: 256 << 10, found: 48 << 10}
)

const (
	pageTime  = 500 * time.Millisecond
	blockSize = 4 * maxLine
	// disorder is how far the lines of a log may be out of order. Another gateway may write an
	// older line up to this long after a newer one.
	disorder = 5 * time.Second
)

// Search returns the next page of the requests in a log that match a question. It reads from the
// newest line to the oldest, and begins at the cursor of the query.
func Search(ctx context.Context, log requests.LogFile, q *requests.Question) (requests.Answer, error) {
	from, hasMore := q.Query.Cursor.In(log.Name)
	if !hasMore { // earlier pages have reached the end of this log
		return requests.Answer{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, pageTime)
	defer cancel()
	s := newSearch(log, q)
	parts, err := openParts(log.Path, s.block)
	defer func() {
		for _, p := range parts {
			_ = p.Close() // the file was only read, so an error does not matter
		}
	}()
	if err != nil {
		return requests.Answer{}, err
	}
	next, err := s.walk(ctx, parts, from)
	if err != nil {
		return requests.Answer{}, err
	}
	slices.Reverse(s.found) // an answer has the oldest request first
	reach := requests.LogReach{Name: log.Name, Host: log.Host, Since: s.reach(parts).UTC(), Lost: s.lost}
	return requests.Answer{Requests: s.found, Cursor: requests.CursorOf(log.Name, next),
		Logs: []requests.LogReach{reach}}, nil
}

// search is the state of the search for one page.
type search struct {
	*requests.Selector
	question *requests.Question
	host     string
	words    [][][]byte // a matching line contains at least one word from each of these lists
	left     budget     // what remains of the page's budget
	block    []byte
	line     line

	found      []requests.Request // the requests that match, the newest first
	lost       int64              // how many lines the log has lost, as far as the search has seen
	oldest     time.Time          // the earliest time in the lines that were read
	sawKeyless bool               // the search has reached the lines of a release that did not log access keys
	isDone     bool               // no older line can match
}

// newSearch prepares the search for one page. An operator gets a larger budget than a customer.
func newSearch(log requests.LogFile, q *requests.Question) *search {
	s := &search{Selector: requests.NewSelector(q), question: q, host: log.Host, left: customerBudget,
		block: make([]byte, blockSize), oldest: time.Now()}
	if q.Scope.Operator {
		s.left = operatorBudget
	}
	s.left.found /= max(q.Hosts, 1)

	// Collect the words that a matching line must contain, so that other lines can be skipped
	// without parsing them.
	for _, list := range s.Words() {
		if slices.ContainsFunc(list, func(word string) bool { return demandsOf(word)&needsEscape != 0 }) {
			// The log stores such a word with escapes, so a plain search would miss it. Do not
			// filter by the list that has this word.
			continue
		}
		var words [][]byte
		for _, word := range list {
			words = append(words, []byte(word))
		}
		s.words = append(s.words, words)
	}
	return s
}

// walk searches the files of a log, which come with the newest first. It reads backwards from a
// position, or from the end if from is zero. It returns where the next page begins, or the zero
// position if there is none.
func (s *search) walk(ctx context.Context, parts []part, from requests.Position) (none requests.Position, _ error) {
	// Skip what earlier pages have searched: the newer files, and the end of the cursor's file.
	if from != none {
		i := slices.IndexFunc(parts, func(p part) bool { return p.id == from.File })
		if i < 0 { // a rotation has removed the cursor's file, and all older ones with it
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
			// End the page if it is full, has read as many bytes as it may, or has run out of time.
			if s.isFull() || s.left.read <= 0 || ctx.Err() != nil {
				return requests.Position{File: p.id, Offset: end}, nil //nolint:nilerr // the page ends early
			}
		}
	}
	return none, nil
}

// isFull reports whether the page has as many requests as the query wants, or has used up its
// budget for parsed or for matching lines.
func (s *search) isFull() bool {
	return s.left.parsed <= 0 || s.left.found <= 0 || len(s.found) >= s.question.Query.Most()
}

// readBlock searches the whole lines in the block of a file that ends at the offset end, newest
// first. It returns the offset at which the next block must end, or 0 if the file is finished.
func (s *search) readBlock(p part, end int64) (int64, error) {
	begin := max(end-blockSize, 0)
	n, err := p.ReadAt(s.block[:end-begin], begin)
	if err != nil && !errors.Is(err, io.EOF) { // somebody may have truncated the file
		return 0, err
	}
	// Charge the block to the number of bytes that this page of the search may still read.
	s.left.read -= blockSize

	// Keep only whole lines: drop the incomplete line at the end, and the line that may have begun
	// before the block.
	lines := s.block[:bytes.LastIndexByte(s.block[:n], '\n')+1]
	if begin > 0 {
		cut := bytes.IndexByte(lines, '\n') + 1
		if cut == len(lines) { // the block has no whole line, so the file is damaged here
			// Go on before the block, and move back by at least maxLine, so that the search makes
			// progress.
			return min(begin+int64(cut), end-maxLine), nil
		}
		lines = lines[cut:]
		begin += int64(cut)
	}
	if len(lines) == 0 {
		return 0, nil
	}

	// isOld says that the block is older than the query's time range. isUsual says that it seems to
	// have only requests with access keys. Skip such a usual block if it lacks the words of the
	// query.
	isOld, isUsual := s.survey(lines)
	if isUsual && !s.hasWords(lines) {
		lines = nil
	}

	// Go through the lines from the last to the first.
	for len(lines) > 0 && !s.isFull() && !s.isDone {
		at := bytes.LastIndexByte(lines[:len(lines)-1], '\n') + 1
		text := lines[at : len(lines)-1]
		// Lines that report lost lines or have no access key are needed even if they lack the words
		// of the query, because they tell how complete the log is.
		if s.hasWords(text) || (!isUsual && isUnusual(text)) {
			s.take(text)
		}
		lines = lines[:at]
	}

	// Once a block is older than the query's time range, so are all blocks before it.
	if isOld && len(lines) == 0 {
		s.isDone = true
	}
	return begin + int64(len(lines)), nil
}

// survey parses the first and the last line of a block. isOld reports that both are older than the
// time range of the query. isUsual reports that the block seems to have only ordinary lines:
// requests with access keys.
func (s *search) survey(lines []byte) (isOld, isUsual bool) {
	// The block ends with a newline. first and last are its outer lines, without their newlines.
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
		s.noteOldest(s.line.end)
		isOld = isOld && s.line.end.Add(disorder).Before(s.question.Query.Since)
	}
	return isOld, isUsual
}

var lostPattern, keyPattern = []byte(lostMessage), []byte(accessKeyField)

// isUnusual reports whether a line may report lost lines, or has no access key.
func isUnusual(text []byte) bool {
	return bytes.Contains(text, lostPattern) || !bytes.Contains(text, keyPattern)
}

// hasWords reports whether text contains the words that a match requires. This quick test lets the
// search skip most lines, and most blocks, without parsing them.
func (s *search) hasWords(text []byte) bool {
	// The text must contain at least one word from each list.
	for _, list := range s.words {
		if !slices.ContainsFunc(list, func(word []byte) bool { return bytes.Contains(text, word) }) {
			return false
		}
	}
	return true
}

// take parses a line, and adds it to the page if it matches the question. It also notes lines that
// report lost lines, or that have no access key.
func (s *search) take(text []byte) {
	// s.left is what remains of the page's budget, in bytes. It has one limit for the lines that
	// are parsed, and one for the lines that match.
	s.left.parsed -= len(text)
	l := &s.line
	switch l.read(string(text)) {
	case otherLine: // a damaged or unknown line is skipped
	case keylessLine:
		// The older lines come from a release that did not log access keys, so the search ends
		// here.
		s.oldest = l.end
		s.sawKeyless = true
		s.isDone = true
	case lostLine:
		if !l.end.Before(s.question.Query.Since) {
			s.lost += l.lost
		}
	case requestLine:
		s.noteOldest(l.end)
		// Skip a request to another volume, a request that only watches others, and a request that
		// does not match the question.
		if uint64(l.volume) != s.question.Volume || s.isNoise(l) || !s.Select(&l.Request, s.host) {
			return
		}
		s.found = append(s.found, l.Request)
		s.left.found -= len(text)
		// A search for one request id is over once that request is found.
		s.isDone = strings.EqualFold(l.ID, s.question.Query.ID)
	}
}

// isNoise reports whether a line is of a request that streams events or requests, and the query
// does not ask for it explicitly. Such lines are left out. Otherwise ostor trace would show mostly
// its own requests, and every long stream would look slow.
func (s *search) isNoise(l *line) bool { return l.Watches && !s.IsAskedFor(&l.Request) }

// noteOldest lowers s.oldest to t, if t is earlier.
func (s *search) noteOldest(t time.Time) {
	if t.Before(s.oldest) {
		s.oldest = t
	}
}

// reach returns how far back the log goes, as far as this page can tell.
func (s *search) reach(parts []part) time.Time {
	// Older lines have no access keys, and cannot be searched. So the log reaches only this far.
	if s.sawKeyless {
		return s.oldest
	}

	// Use the first line of the oldest file whose start time is known.
	for _, p := range slices.Backward(parts) {
		if !p.begin.IsZero() {
			s.noteOldest(p.begin)
			break
		}
	}
	return s.oldest
}
