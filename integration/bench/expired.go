package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
)

// expired measures requests of a client while a lifecycle rule deletes all names of another bucket.
func (s *scale) expired() error {
	const noQuery = ""
	const versioned = false
	b, err := s.fill("expired", versioned, func(i int) string { return fmt.Sprintf("logs/%08d", i) })
	if err != nil {
		return err
	}
	if _, err := s.bucket("busy", versioned); err != nil {
		return err
	}
	fsys, err := fsbackend.NewOS(s.c.dir)
	if err != nil {
		return err
	}
	// Lifecycle rules are applied once a day, so shorten the day to a second.
	day := discovery.Setting{Key: discovery.SettingLifecycleDay, Value: "1"}
	if _, err := discovery.PutSettings(fsys, day); err != nil {
		return err
	}

	// Measure the client's requests to the other bucket before anything expires.
	ctx := context.Background()
	body := make([]byte, 4096)
	request := func(i int) (int64, error) {
		path := fmt.Sprintf("/busy/%d", (i/2)%1000) // each GET reads the object of the PUT before it
		if i%2 == 0 {
			return s.cl.do(ctx, "PUT", path, noQuery, body, io.Discard)
		}
		return s.cl.do(ctx, "GET", path, noQuery, nil, io.Discard)
	}
	if err := s.measure("busy", "PUT and GET of 4 KiB, before", 10_000, request); err != nil {
		return err
	}

	// Add a rule by which all names have expired, and measure the same requests until the names are
	// gone.
	rule := "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><Expiration>" +
		"<Date>2020-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>"
	if _, err := s.cl.do(ctx, "PUT", "/expired", "lifecycle=", []byte(rule), io.Discard); err != nil {
		return err
	}
	before, err := sample(s.c)
	if err != nil {
		return err
	}
	begin := time.Now()
	var latency []time.Duration
	for i := 0; ; i++ {
		t := time.Now()
		if _, err := request(i); err != nil {
			return err
		}
		latency = append(latency, time.Since(t))
		if i%1000 != 0 {
			continue
		}
		// After every 1,000 requests, look for the last name. The rule deletes the names in order,
		// so it is done when that one is gone.
		left, err := s.cl.listAll(ctx, "/"+b.Name, fmt.Sprintf("logs/%08d", s.n-1))
		if err != nil {
			return err
		}
		if left == 0 {
			break
		}
	}
	after, err := sample(s.c)
	if err != nil {
		return err
	}
	const received = 0 // the bytes of the replies are not counted
	s.print("busy", "the same, while all names expire", latency, time.Since(begin), before, after, received, s.n)
	return nil
}
