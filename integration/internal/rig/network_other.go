//go:build !linux

package rig

import "errors"

// InNetworkOf fails, because only Linux has network namespaces.
func InNetworkOf(int, func() error) error { return errors.ErrUnsupported }
