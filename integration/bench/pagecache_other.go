//go:build !linux

package main

import "errors"

func dropCachedPages(string) error { return errors.New("dropping cached pages needs Linux") }
