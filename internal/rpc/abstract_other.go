//go:build !linux

package rpc

import (
	"context"
	"errors"
	"net"
)

// Only Linux has sockets without a file.

func listenAbstract(context.Context, string) (net.Listener, error) { return nil, errors.ErrUnsupported }

func dialAbstract(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
