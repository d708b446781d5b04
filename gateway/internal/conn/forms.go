package conn

import (
	"container/list"
	"net/http"
	"sync"
	"time"
)

// formTimeout is the time for the fields of a form. They are like the headers of a PUT.
const formTimeout = headerTimeout

// Forms bounds the requests whose sender is still unknown, because the signature is among the
// fields in their body. All fields must arrive within formTimeout. When Limit forms are being read,
// one more cuts off the form that started first. Normal clients send all fields at once.
type Forms struct {
	Limit int

	mu    sync.Mutex
	forms list.List // of *queuedForm, the oldest first
}

// Read calls read, which reads the fields of the request that w answers. cut reports that the form
// was cut off to make room for another one.
func (q *Forms) Read(w http.ResponseWriter, read func() error) (cut bool, err error) {
	place := q.enter(http.NewResponseController(w))
	err = read()
	return q.leave(place), err
}

// Len returns how many forms are being read.
func (q *Forms) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.forms.Len()
}

type queuedForm struct {
	conn *http.ResponseController
	cut  bool // to make room for another form
}

func (q *Forms) enter(conn *http.ResponseController) *list.Element {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.forms.Len() >= q.Limit {
		oldest := q.forms.Remove(q.forms.Front()).(*queuedForm)
		oldest.cut = true
		_ = oldest.conn.SetReadDeadline(time.Unix(1, 0)) // ends its read; fails only without a connection
	}
	_ = conn.SetReadDeadline(time.Now().Add(formTimeout)) // as above
	return q.forms.PushBack(&queuedForm{conn: conn})
}

// leave removes a form from the queue, and reports whether it was cut off. After that, the deadline
// of its connection is not changed any more.
func (q *Forms) leave(place *list.Element) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	form := place.Value.(*queuedForm)
	if !form.cut {
		q.forms.Remove(place)
	}
	return form.cut
}
